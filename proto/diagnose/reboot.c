/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/reboot.h"

#include <assert.h>
#include <string.h>

#include "proto/base/number.h"

#define TURN_PREFIX  "reboot "
#define START_MS     300000 /* a reboot begins within this time, and within half of the timeout */
#define BOOT_MS      600000 /* what a longer timeout has beyond this is for the drain, which may wait for a job */

void reboot_set_deadlines(struct reboot_request *r, int64_t now_ms, int64_t timeout_ms)
{
	if (timeout_ms > START_MS + BOOT_MS)
		r->start_by_ms = now_ms + timeout_ms - BOOT_MS;
	else
		r->start_by_ms = now_ms + (timeout_ms / 2 < START_MS ? timeout_ms / 2 : START_MS);
	r->ready_by_ms = now_ms + timeout_ms;
}

json_t *reboot_encode_request(const struct reboot_request *r)
{
	return json_pack("{s:s, s:s, s:b, s:I, s:I, s:o*}", "action", "reboot", "boot_id", r->boot_id, "drained",
		r->was_drained, "start_by_ms", (json_int_t)r->start_by_ms, "ready_by_ms", (json_int_t)r->ready_by_ms,
		"force", r->is_forced ? json_true() : NULL);
}

bool reboot_decode_request(json_t *json, struct reboot_request *ret)
{
	json_int_t start_by_ms, ready_by_ms;
	const char *action, *boot_id;
	int was_drained, is_forced = 0;

	if (json_unpack(json, "{s:s, s:s, s:b, s:I, s:I, s?b !}", "action", &action, "boot_id", &boot_id, "drained",
		    &was_drained, "start_by_ms", &start_by_ms, "ready_by_ms", &ready_by_ms, "force", &is_forced) != 0)
		return false;
	if (strcmp(action, "reboot") != 0)
		return false;
	if (start_by_ms < 0 || ready_by_ms < start_by_ms)
		return false;
	*ret = (struct reboot_request){boot_id, was_drained != 0, start_by_ms, ready_by_ms, is_forced != 0};
	return true;
}

struct reboot_reply reboot_decode_reply(const json_t *json, bool is_check)
{
	struct view_error error;
	struct view_reader r = view_open(json, &error);
	struct reboot_reply reply = {0};

	if (!view_read_flag(&r, "ok", VIEW_OPTIONAL)) {
		reply.failure = view_read_text(&r, "reason", VIEW_REQUIRED);
	} else if (is_check) {
		reply.boot_id = view_read_text(&r, "boot_id", VIEW_REQUIRED);
		reply.is_drained = view_read_flag(&r, "drained", VIEW_REQUIRED);
		reply.is_holder = view_read_flag(&r, "holder", VIEW_REQUIRED);
		reply.is_forced = view_read_flag(&r, "force", VIEW_OPTIONAL);
	}
	return view_check(&r) ? (struct reboot_reply){.failure = "its reply is invalid"} : reply;
}

enum reboot_action reboot_choose_action(
	const struct reboot_request *r, const char *boot_id, bool is_first_attempt, int64_t now_ms)
{
	assert(boot_id[0]);
	if (strcmp(r->boot_id, boot_id) != 0)
		return is_first_attempt ? REBOOT_CONFIRM : REBOOT_RESUME;
	return now_ms < r->start_by_ms ? REBOOT_BEGIN : REBOOT_TOO_LATE;
}

/* ---- the turn ---- */

json_t *reboot_encode_turn(const char *peer_id, int64_t until_ms)
{
	return json_sprintf(TURN_PREFIX "%lld %s", (long long)until_ms, peer_id);
}

enum reboot_turn reboot_assess_turn(const char *value, const char *self_id, int64_t now_ms, const char **ret_owner)
{
	struct bytes rest = bytes_str(value);
	uint64_t until_ms;

	if (!bytes_starts(rest, BYTES_LIT(TURN_PREFIX)))
		return REBOOT_TURN_FREE;
	rest = bytes_from(rest, strlen(TURN_PREFIX));
	if (!number_take(&rest, INT64_MAX, &until_ms))
		return REBOOT_TURN_FREE;
	if (!bytes_starts(rest, BYTES_LIT(" ")))
		return REBOOT_TURN_FREE;
	*ret_owner = (const char *)rest.at + 1;
	if (strcmp(*ret_owner, self_id) == 0)
		return REBOOT_TURN_OURS;
	return now_ms < (int64_t)until_ms ? REBOOT_TURN_TAKEN : REBOOT_TURN_EXPIRED;
}

/* ---- services ---- */

/* Returns NULL for a primary, or a standby that follows it as the service requires. */
static const char *explain_copy(const struct reboot_service *s, const struct view_copy *copy)
{
	if (copy->role == PG_STATUS_PRIMARY)
		return NULL;
	if (copy->role != PG_STATUS_STANDBY)
		return "PostgreSQL is not running";
	if (copy->has_problem[PG_PROBLEM_NOT_STREAMING])
		return "this copy does not stream from the primary";
	if (s->synchronous > 0 && !copy->is_synchronous)
		return "this copy is not a synchronous standby yet";
	return NULL;
}

/* A drained node and a copy with --no-promote never become a ready standby. */
static bool is_candidate_ready(const struct reboot_service *s, bool is_drained)
{
	const struct view_candidate *self = s->view->self;

	if (self->state == REPORT_RUNNING || self->state == REPORT_STANDBY)
		return true;
	if (self->state != REPORT_NOT_READY)
		return false;
	if (s->no_promote)
		return self->copy.is_known;
	return is_drained && self->is_ready_but_drained;
}

const char *reboot_explain_unready(const struct reboot_service *s, bool is_drained)
{
	const struct view_candidate *self = s->view->self;

	assert(self);
	if (s->view->is_stopped)
		return NULL;
	if (self->state == REPORT_STOPPED)
		return "its supervisor is not running";
	if (!is_candidate_ready(s, is_drained))
		return self->reason ? self->reason : "this server is not a ready standby";
	if (is_drained && s->view->candidate_count == 1)
		return NULL;
	if (s->view->state != REGISTRY_STATE_RUNNING)
		return "it is not running";
	if (s->view->is_without_quorum)
		return "it is running without quorum";
	return self->copy.is_known ? explain_copy(s, &self->copy) : NULL;
}

bool reboot_find_inhibitor(const json_t *reply, struct reboot_inhibitor *ret)
{
	const json_t *locks = json_array_get(json_object_get(reply, "data"), 0);

	for (size_t i = 0; i < json_array_size(locks); i++) {
		const char *what, *who, *why, *mode;
		json_int_t uid, pid;

		if (json_unpack(json_array_get(locks, i), "[ssssII]", &what, &who, &why, &mode, &uid, &pid))
			continue;
		if (!strstr(what, "shutdown"))
			continue;
		/* Programs hold a delay lock for as long as they run, and release it when the shutdown begins. */
		if (bytes_starts(bytes_str(mode), bytes_str("delay")))
			continue;
		*ret = (struct reboot_inhibitor){.who = who, .why = why, .uid = uid, .pid = pid};
		return true;
	}
	return false;
}

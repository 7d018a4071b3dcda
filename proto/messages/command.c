/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/command.h"

#include <assert.h>
#include <limits.h>
#include <string.h>

#define RESERVED_PREFIX "p2pos."

/* A result is accepted in each of these states, because a handler can outlive the daemon, and because a client need
 * not announce the start. A start is accepted too, because the daemon may not have noticed an interruption yet. */
#define WHILE_UNFINISHED                                                                                               \
	[COMMAND_ON_TAKE] = COMMAND_RUNNING, [COMMAND_ON_START] = COMMAND_RUNNING,                                     \
	[COMMAND_ON_SUCCESS] = COMMAND_DONE, [COMMAND_ON_FAILURE] = COMMAND_RETRYING,                                  \
	[COMMAND_ON_LAST_FAILURE] = COMMAND_FAILED, [COMMAND_ON_REJECT] = COMMAND_REJECTED,                            \
	[COMMAND_ON_READ] = COMMAND_DONE

/* An event without an entry is refused. No entry leads back to COMMAND_WAITING, so a command that can be withdrawn
 * has never run. An interrupted command may still run, so only a result confirms that it has stopped. */
static const enum command_state transitions[COMMAND_STATE_COUNT][COMMAND_EVENT_COUNT] = {
	[COMMAND_WAITING] = {WHILE_UNFINISHED, [COMMAND_ON_WITHDRAW] = COMMAND_WITHDRAWN,
		[COMMAND_ON_STOP] = COMMAND_WITHDRAWN},
	[COMMAND_RUNNING] = {WHILE_UNFINISHED, [COMMAND_ON_INTERRUPT] = COMMAND_INTERRUPTED,
		[COMMAND_ON_STOP] = COMMAND_STOPPING},
	[COMMAND_INTERRUPTED] = {WHILE_UNFINISHED, [COMMAND_ON_STOP] = COMMAND_STOPPING},
	[COMMAND_RETRYING] = {WHILE_UNFINISHED, [COMMAND_ON_STOP] = COMMAND_STOPPED},
	[COMMAND_FAILED] = {[COMMAND_ON_REVIVE] = COMMAND_RETRYING},
	[COMMAND_REJECTED] = {[COMMAND_ON_REVIVE] = COMMAND_RETRYING},
	[COMMAND_STOPPING] = {[COMMAND_ON_SUCCESS] = COMMAND_DONE, [COMMAND_ON_FAILURE] = COMMAND_STOPPED,
		[COMMAND_ON_LAST_FAILURE] = COMMAND_STOPPED},
};

static const char *const names[COMMAND_STATE_COUNT] = {
	[COMMAND_UNKNOWN] = "unknown",
	[COMMAND_WAITING] = "waiting",
	[COMMAND_RUNNING] = "running",
	[COMMAND_INTERRUPTED] = "interrupted",
	[COMMAND_RETRYING] = "retrying",
	[COMMAND_DONE] = "done",
	[COMMAND_FAILED] = "failed",
	[COMMAND_REJECTED] = "rejected",
	[COMMAND_WITHDRAWN] = "withdrawn",
	[COMMAND_STOPPING] = "stopping",
	[COMMAND_STOPPED] = "stopped",
};

bool command_is_topic(struct bytes topic)
{
	return topic.len > 0 && !bytes_starts(topic, BYTES_LIT(RESERVED_PREFIX));
}

static bool is_result(enum command_event event)
{
	return event == COMMAND_ON_SUCCESS || event == COMMAND_ON_FAILURE || event == COMMAND_ON_LAST_FAILURE;
}

bool command_apply(struct command_status *s, enum command_event event)
{
	enum command_state next;

	assert(s->state < COMMAND_STATE_COUNT && event < COMMAND_EVENT_COUNT);
	next = transitions[s->state][event];
	if (next == COMMAND_UNKNOWN)
		return false;
	s->state = next;
	if (event == COMMAND_ON_START && s->attempts < INT_MAX)
		s->attempts++;
	if (is_result(event) && s->attempts == 0)
		s->attempts = 1; /* the client did not announce the start */
	return true;
}

bool command_is_final(enum command_state state)
{
	return state != COMMAND_UNKNOWN && transitions[state][COMMAND_ON_START] == COMMAND_UNKNOWN;
}

bool command_is_settled(enum command_state state)
{
	return command_is_final(state) && state != COMMAND_FAILED && state != COMMAND_REJECTED &&
	       state != COMMAND_STOPPING;
}

static bool is_dated_ahead(int64_t ms, int64_t cluster_ms)
{
	return cluster_ms > 0 && ms - cluster_ms > COMMAND_AHEAD_MS;
}

struct command_stamp command_make_stamp(int64_t number, const struct message *m, int64_t arrived_ms, int64_t cluster_ms)
{
	struct command_stamp s = {number, m->created_ms, m->created_ms, m->from, arrived_ms};

	if (is_dated_ahead(m->created_ms, cluster_ms))
		s.sent_ms = arrived_ms < cluster_ms ? arrived_ms : cluster_ms;
	return s;
}

bool command_is_older(const struct command_stamp *c, const struct command_stamp *newest, int64_t cluster_ms)
{
	if (c->number == newest->number)
		return false;
	if (c->number < newest->number && c->sent_ms <= newest->created_ms)
		return true; /* it has arrived first too */
	if (is_dated_ahead(c->created_ms, cluster_ms) && c->created_ms < newest->created_ms)
		return true; /* both are dated ahead, probably by the same clock */
	if (is_dated_ahead(newest->sent_ms, cluster_ms))
		return false; /* that was not known when it started */
	return c->created_ms < newest->sent_ms;
}

static bool has_overlapped(const struct command_stamp *c, const struct command_stamp *newest)
{
	if (peer_id_is_none(&newest->from))
		return false;
	if (!peer_id_eq(&c->from, &newest->from))
		return false;
	if (c->number < newest->number)
		return false;
	if (c->arrived_ms < newest->arrived_ms || c->arrived_ms - newest->arrived_ms > COMMAND_OVERLAP_MS)
		return false;
	return newest->created_ms - c->created_ms <= COMMAND_OVERLAP_MS;
}

bool command_is_late(const struct command_stamp *c, const struct command_stamp *newest, int64_t cluster_ms)
{
	return command_is_older(c, newest, cluster_ms) && !has_overlapped(c, newest);
}

bool command_parse_late_policy(const char *name, enum command_late_policy *ret)
{
	if (strcmp(name, "run") == 0)
		*ret = COMMAND_LATE_RUN;
	else if (strcmp(name, "reject") == 0)
		*ret = COMMAND_LATE_REJECT;
	else if (strcmp(name, "by-name") == 0)
		*ret = COMMAND_LATE_BY_NAME;
	else
		return false;
	return true;
}

enum command_verdict command_check_start(const struct command_facts *f)
{
	assert(f->state != COMMAND_UNKNOWN);
	if (command_is_final(f->state))
		return COMMAND_FINISHED;
	if (f->is_node_stopping)
		return COMMAND_NODE_STOPPING;
	if (f->is_expiry_unknown)
		return COMMAND_AWAITS_CLOCK;
	if (f->now_ms >= f->expires_ms)
		return COMMAND_EXPIRED;
	if (f->is_late && f->late_policy != COMMAND_LATE_RUN)
		return COMMAND_SUPERSEDED;
	switch (f->transfer) {
	case COMMAND_TRANSFER_NONE:
	case COMMAND_TRANSFER_ENDED: break;
	case COMMAND_TRANSFER_ACTIVE: return COMMAND_AWAITS_FILE;
	case COMMAND_TRANSFER_SENDER_OFFLINE: return COMMAND_AWAITS_SENDER;
	case COMMAND_TRANSFER_SENDER_REMOVED: return COMMAND_FILE_LOST;
	}
	if (f->round == COMMAND_ROUND_NONE)
		return COMMAND_MUST_CATCH_UP;
	if (f->needs_admin && !f->is_signed_by_admin)
		return COMMAND_NO_ADMIN;
	if (f->needs_member && !f->is_from_member)
		return COMMAND_WRONG_SENDER;
	if (!f->needs_admin)
		return COMMAND_MAY_START;
	if (f->may_lack_quorum)
		return COMMAND_MAY_START;
	return f->round == COMMAND_ROUND_CONFIRMED ? COMMAND_MAY_START : COMMAND_AWAITS_QUORUM;
}

bool command_is_failure(enum command_state state)
{
	return state == COMMAND_FAILED || state == COMMAND_REJECTED;
}

struct command_status command_merge(struct command_status known, struct command_status reported)
{
	if (reported.state == COMMAND_UNKNOWN)
		return known;
	if (command_is_settled(known.state))
		return known;
	if (command_is_final(reported.state))
		return reported;
	return command_is_final(known.state) ? known : reported;
}

const char *command_state_name(enum command_state state)
{
	return names[state];
}

enum command_state command_parse_state(struct bytes name)
{
	for (size_t i = 0; i < COMMAND_STATE_COUNT; i++)
		if (bytes_eq(name, bytes_str(names[i])))
			return (enum command_state)i;
	return COMMAND_UNKNOWN;
}

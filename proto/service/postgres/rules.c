/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/rules.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"

#define RECORD_FORMAT 1
#define TIMELINE_MAX  (INT32_MAX - 1)
#define HEX_DIGITS    "0123456789ABCDEF"
#define BLANKS        " \t\r\n\f\v"
/* A recorded position can lie inside a WAL record that a crash left incomplete, and replay stops before that record.
 * PostgreSQL flushes and sends a part of a record only up to the end of a page, so that position is aligned. */
#define PAGE_MIN_BYTES    1024
#define TORN_RECORD_BYTES (UINT64_C(1) << 20)
/* More than a checkpoint record and a page header. */
#define CHECKPOINT_BYTES 256

/* ---- names and positions ---- */

struct pg_name pg_name_of_peer(const char *peer_id)
{
	struct pg_name name = {PG_NAME_PREFIX};
	size_t at = strlen(PG_NAME_PREFIX), len = strlen(peer_id), room = PG_NAME_SIZE - 1 - at;

	for (const char *p = peer_id + (len > room ? len - room : 0); *p; p++) {
		char c = *p >= 'A' && *p <= 'Z' ? (char)(*p - 'A' + 'a') : *p;

		name.text[at++] = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ? c : '_';
	}
	return name;
}

static bool is_same(const struct pg_name *a, const struct pg_name *b)
{
	return strcmp(a->text, b->text) == 0;
}

bool pg_set_has(const struct pg_set *s, const char *name)
{
	for (size_t i = 0; i < s->count; i++)
		if (strcmp(s->at[i].text, name) == 0)
			return true;
	return false;
}

static bool add_name(struct pg_set *s, const struct pg_name *name)
{
	if (pg_set_has(s, name->text))
		return true;
	if (s->count == PG_STANDBYS_MAX)
		return false;
	s->at[s->count++] = *name;
	return true;
}

bool pg_lsn_parse(const char *text, uint64_t *ret)
{
	static const char digits[] = HEX_DIGITS;
	size_t high = strspn(text, digits), low = text[high] == '/' ? strspn(text + high + 1, digits) : 0;

	if (high < 1 || high > 8 || low < 1 || low > 8 || text[high + 1 + low])
		return false;
	*ret = (uint64_t)strtoull(text, NULL, 16) << 32 | strtoull(text + high + 1, NULL, 16);
	return true;
}

const char *pg_lsn_print(uint64_t lsn, char to[PG_LSN_SIZE])
{
	(void)snprintf(to, PG_LSN_SIZE, "%" PRIX32 "/%" PRIX32, (uint32_t)(lsn >> 32), (uint32_t)lsn);
	return to;
}

/* ---- the stored value ---- */

bool pg_is_alone(const struct pg_record *r)
{
	return pg_set_has(&r->standbys, r->primary.text);
}

void pg_record_encode(struct buf *out, const struct pg_record *r)
{
	char fork[PG_LSN_SIZE], position[PG_LSN_SIZE];

	(void)buf_printf(out,
		"{\"postgres\":%d,\"primary\":\"%s\",\"system\":\"%" PRIu64 "\",\"port\":%" PRIu32
		",\"timeline\":%" PRIu32 ",\"parent\":%" PRIu32
		",\"fork\":\"%s\",\"position\":\"%s\",\"stopped\":%s,\"quorum\":%" PRIu32 ",\"standbys\":[",
		RECORD_FORMAT, r->primary.text, r->system, r->port, r->timeline, r->parent, pg_lsn_print(r->fork, fork),
		pg_lsn_print(r->position, position), r->is_stopped ? "true" : "false", r->quorum);
	for (size_t i = 0; i < r->standbys.count; i++)
		(void)buf_printf(out, "%s\"%s\"", i ? "," : "", r->standbys.at[i].text);
	(void)buf_put_str(out, r->has_slots ? "],\"slots\":true" : "]");
	if (r->unarchived[0])
		(void)buf_printf(out, ",\"unarchived\":\"%s\"", r->unarchived);
	(void)buf_put_u8(out, '}');
}

/* Names end up in configuration files, so nothing but their own alphabet is accepted. */
static bool decode_name(const char *text, struct pg_name *ret)
{
	size_t len = text ? strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_") : 0;

	if (len == 0 || len >= PG_NAME_SIZE || text[len])
		return false;
	(void)snprintf(ret->text, sizeof(ret->text), "%s", text);
	return true;
}

int pg_record_decode(struct bytes text, struct pg_record *ret)
{
	json_t *json = json_loadb(text.len ? (const char *)text.at : "", text.len, JSON_REJECT_DUPLICATES, NULL),
	       *names;
	json_int_t format, port, timeline, parent, quorum;
	const char *primary, *system, *fork, *position, *unarchived;
	struct pg_record r = {0};
	int is_stopped, err = P2P_ERR_INVALID;

	if (!json ||
		json_unpack(json, "{s:I,s:s,s:s,s:I,s:I,s:I,s:s,s:s,s:b,s:I,s:o}", "postgres", &format, "primary",
			&primary, "system", &system, "port", &port, "timeline", &timeline, "parent", &parent, "fork",
			&fork, "position", &position, "stopped", &is_stopped, "quorum", &quorum, "standbys", &names))
		goto out;
	if (format != RECORD_FORMAT || port < 1 || port > UINT16_MAX || parent < 0 || parent >= timeline ||
		timeline > TIMELINE_MAX || quorum < 0 || quorum > PG_STANDBYS_MAX || !json_is_array(names) ||
		!system[0] || system[strspn(system, "0123456789")] || !decode_name(primary, &r.primary) ||
		!pg_lsn_parse(fork, &r.fork) || !pg_lsn_parse(position, &r.position))
		goto out;
	for (size_t i = 0; i < json_array_size(names); i++) {
		struct pg_name name;

		if (!decode_name(json_string_value(json_array_get(names, i)), &name) ||
			pg_set_has(&r.standbys, name.text) || !add_name(&r.standbys, &name))
			goto out;
	}
	unarchived = json_string_value(json_object_get(json, "unarchived"));
	if (unarchived && (strlen(unarchived) != PG_SEGMENT_SIZE - 1 || unarchived[strspn(unarchived, HEX_DIGITS)]))
		goto out;
	if (unarchived)
		memcpy(r.unarchived, unarchived, PG_SEGMENT_SIZE);
	r.has_slots = json_is_true(json_object_get(json, "slots"));
	r.system = strtoull(system, NULL, 10);
	r.port = (uint32_t)port;
	r.timeline = (uint32_t)timeline;
	r.parent = (uint32_t)parent;
	r.is_stopped = is_stopped;
	r.quorum = (uint32_t)quorum;
	*ret = r;
	err = 0;
out:
	json_decref(json);
	return err;
}

/* ---- candidates ---- */

__attribute__((format(printf, 2, 3))) static bool refuse(struct pg_reason *ret, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(ret->text, sizeof(ret->text), fmt, args);
	va_end(args);
	return false;
}

bool pg_is_recorded_primary(const struct pg_record *r, const struct pg_copy *c)
{
	return r && c->was_primary && (!c->is_replaced || r->is_stopped) && is_same(&c->name, &r->primary);
}

/* Rule 6. After a clean shutdown, the position alone shows whether a copy has every commit. */
static bool may_lack_own_commits(const struct pg_record *r, const struct pg_copy *c)
{
	return !r->is_stopped && pg_set_has(&r->standbys, c->name.text) &&
	       (c->is_replaced || (c->catch_up.timeline == r->timeline && c->position < c->catch_up.position));
}

bool pg_is_eligible(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag, struct pg_reason *ret_why)
{
	uint64_t lag;

	if (c->is_forced || (!r && c->is_writable))
		return true;
	if (!r)
		return refuse(ret_why, "no primary is recorded yet; start the service on the current primary");
	if (c->system != r->system)
		return refuse(ret_why, "this is another database than the primary's: the system identifiers differ");
	if (c->is_writable)
		return refuse(ret_why, "this copy is not a standby, and the service already has a recorded primary");
	lag = r->position > c->position ? r->position - c->position : 0;
	if (is_same(&c->name, &r->primary)) {
		bool may_be_torn = !r->is_stopped && r->position % PAGE_MIN_BYTES == 0;

		/* It must not even answer an election, in which its name would stand for every commit. */
		if (!pg_is_recorded_primary(r, c))
			return refuse(ret_why, "this copy has replaced the last primary's, and may lack its commits");
		/* The promotion was recorded, but did not happen. */
		if (c->timeline == r->parent && r->position == r->fork && lag == 0)
			return true;
		/* It was rolled back to a snapshot, or is still replaying its WAL. */
		if (c->timeline >= r->timeline && lag > 0 && !may_be_torn)
			return refuse(ret_why, "this copy lacks %" PRIu64 " bytes that it wrote as the primary", lag);
		/* The position at which it was adopted can lie inside a record too. */
		if (c->timeline >= r->timeline && (c->position >= r->fork || r->parent == 0) && lag <= TORN_RECORD_BYTES)
			return true;
	}
	if (c->timeline != r->timeline)
		return refuse(ret_why,
			"this copy is on timeline %" PRIu32 ", and the last primary on timeline %" PRIu32, c->timeline,
			r->timeline);
	if (may_lack_own_commits(r, c))
		return refuse(ret_why, "this copy has replaced a synchronous standby's, and may lack its commits");
	if (pg_is_alone(r) && !r->is_stopped)
		return refuse(ret_why, "the last primary committed without a standby, and this copy has not caught up");
	if (lag > max_lag)
		return refuse(ret_why,
			"this copy is %" PRIu64 " bytes behind the last primary, and --max-lag is %" PRIu64, lag,
			max_lag);
	if (c->position < r->fork)
		return refuse(ret_why, "this copy has not received any WAL of the last primary yet");
	if (r->is_stopped && lag > 0)
		return refuse(
			ret_why, "this copy lacks the last %" PRIu64 " bytes of a primary that shut down cleanly", lag);
	if (r->is_stopped && c->position - r->position > CHECKPOINT_BYTES)
		return refuse(ret_why, PG_RUNS_OUTSIDE);
	return true;
}

bool pg_is_ready(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag, struct pg_reason *ret_why)
{
	return (r && !r->is_stopped && !c->is_writable && c->system == r->system && c->timeline == r->timeline &&
		       !pg_is_alone(r) && pg_set_has(&r->standbys, c->name.text) && !may_lack_own_commits(r, c)) ||
	       pg_is_eligible(r, c, max_lag, ret_why);
}

int64_t pg_rank(const struct pg_copy *c)
{
	if (c->is_forced)
		return PG_RANK_FORCED;
	return c->position < (uint64_t)PG_RANK_FORCED ? (int64_t)c->position : PG_RANK_FORCED - 1;
}

enum pg_verdict pg_judge_election(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag,
	const struct pg_answer *answers, size_t count, struct pg_reason *ret_why)
{
	bool has_everything;
	size_t answered;

	if (!pg_is_eligible(r, c, max_lag, ret_why))
		return PG_REFUSE;
	/* No standby has a commit that the recorded primary lacks. */
	if (!r || c->is_forced || pg_is_recorded_primary(r, c))
		return PG_PROMOTE;
	has_everything = r->is_stopped;
	answered = pg_set_has(&r->standbys, c->name.text);
	for (size_t i = 0; i < count; i++) {
		bool is_recorded = pg_set_has(&r->standbys, answers[i].name.text);

		if (answers[i].rank > pg_rank(c)) {
			if (answers[i].is_failing && !is_recorded)
				continue;
			(void)refuse(ret_why, "the standby %s has more WAL than this copy", answers[i].name.text);
			return PG_REFUSE;
		}
		has_everything |= is_same(&answers[i].name, &r->primary);
		answered += is_recorded;
	}
	if (r->quorum == 0 || has_everything || answered + r->quorum > r->standbys.count)
		return PG_PROMOTE;
	(void)refuse(ret_why,
		"%zu of the %zu synchronous standbys answered, and %zu are needed to be sure that no commit is lost",
		answered, r->standbys.count, r->standbys.count - r->quorum + 1);
	return PG_NEED_ANSWERS;
}

const struct pg_answer *pg_find_donor(
	const struct pg_record *r, const struct pg_copy *c, const struct pg_answer *answers, size_t count)
{
	const struct pg_answer *best = NULL;

	if (!r || c->system != r->system || c->timeline != r->timeline || is_same(&c->name, &r->primary))
		return NULL;
	for (size_t i = 0; i < count; i++)
		if (!best || answers[i].rank > best->rank || (answers[i].rank == best->rank && !answers[i].is_failing))
			best = &answers[i];
	return best && best->is_failing && best->rank > pg_rank(c) && best->rank != PG_RANK_FORCED ? best : NULL;
}

struct pg_record pg_record_promotion(const struct pg_record *r, const struct pg_copy *c, uint32_t port, uint32_t quorum)
{
	uint32_t used = r && r->system == c->system && r->timeline > c->timeline ? r->timeline : c->timeline;

	return (struct pg_record){.primary = c->name,
		.system = c->system,
		.port = port,
		.timeline = used + 1,
		.parent = c->timeline,
		.fork = c->position,
		.position = c->position,
		.quorum = quorum};
}

bool pg_may_have_diverged(const struct pg_record *r, const struct pg_copy *c)
{
	return c->timeline < r->timeline && (c->timeline != r->parent || c->position > r->fork);
}

/* ---- the primary ---- */

/* A standby that has diverged reports a flush position on its own timeline, and can be "streaming" for a moment at the
 * end of the old one. It must never acknowledge, so it has to have been sent WAL from beyond the fork. */
static bool is_following(const struct pg_record *r, const struct pg_sender *s)
{
	return s->is_streaming && (r->parent == 0 || s->sent > r->fork) && !is_same(&s->name, &r->primary);
}

/* The highest position that `quorum` members of the set have flushed; 0 if there is none. */
static uint64_t quorum_position(const struct pg_set *set, const struct pg_record *r, const struct pg_observation *o)
{
	uint64_t best = 0;

	for (size_t i = 0; i < o->count; i++) {
		struct pg_set reached = {0};

		for (size_t k = 0; k < o->count; k++) {
			const struct pg_sender *s = &o->senders[k];

			if (is_following(r, s) && pg_set_has(set, s->name.text) && s->flushed >= o->senders[i].flushed)
				(void)add_name(&reached, &s->name);
		}
		if (reached.count >= r->quorum && o->senders[i].flushed > best)
			best = o->senders[i].flushed;
	}
	return best;
}

static void forget_inactive(struct pg_sync *s, struct pg_record *r, const struct pg_observation *o)
{
	if (s->barrier == 0) {
		if (!o->has_setting)
			return;
		for (size_t i = 0; i < o->count; i++)
			if (o->senders[i].can_acknowledge && !pg_set_has(&s->active, o->senders[i].name.text))
				return;
		s->barrier = o->flushed;
	}
	if (quorum_position(&s->active, r, o) >= s->barrier)
		r->standbys = s->active;
}

/* Returns whether any standby works. */
static bool choose_active(struct pg_sync *s, struct pg_record *r, const struct pg_observation *o, uint64_t max_lag)
{
	struct pg_set healthy = {0};

	for (size_t i = 0; i < o->count; i++) {
		const struct pg_sender *x = &o->senders[i];
		/* A standby that lags is admitted only while commits would otherwise block. */
		bool is_useful = pg_set_has(&s->active, x->name.text) || (s->active.count < r->quorum && !s->is_waived) ||
				 x->flushed >= o->flushed || o->flushed - x->flushed <= max_lag;

		if (is_following(r, x) && x->can_answer && is_useful && add_name(&r->standbys, &x->name)) {
			(void)add_name(&s->active, &x->name);
			(void)add_name(&healthy, &x->name);
		}
	}
	if (healthy.count < s->active.count && healthy.count >= r->quorum) {
		s->active = healthy;
		s->barrier = 0;
	}
	return healthy.count > 0;
}

void pg_sync_step(struct pg_sync *s, struct pg_record *r, const struct pg_observation *o, uint64_t max_lag)
{
	uint64_t position = r->quorum && !pg_is_alone(r) ? quorum_position(&r->standbys, r, o) : o->flushed;

	if (position > r->position)
		r->position = position;
	if (r->quorum == 0)
		return;
	if (s->active.count < r->standbys.count && !s->is_waived)
		forget_inactive(s, r, o);
	if (choose_active(s, r, o, max_lag)) {
		s->alone_at_ms = 0;
		s->is_waived = false;
	} else if (s->alone_at_ms == 0) {
		s->alone_at_ms = o->now_ms + PG_ALONE_MS;
	} else if (o->may_be_alone && o->now_ms >= s->alone_at_ms) {
		*s = (struct pg_sync){.is_waived = true};
		r->standbys = (struct pg_set){{r->primary}, 1};
	}
}

void pg_sync_print(struct buf *out, const struct pg_sync *s, uint32_t quorum)
{
	if (s->is_waived)
		return;
	(void)buf_printf(out, "ANY %" PRIu32 " (%s", quorum, s->active.count ? "" : PG_NAME_PREFIX "none");
	for (size_t i = 0; i < s->active.count; i++)
		(void)buf_printf(out, "%s%s", i ? "," : "", s->active.at[i].text);
	(void)buf_put_u8(out, ')');
}

/* ---- primary_conninfo ---- */

/* The end of the value at `p`, by the rules of libpq; NULL if a quote or an escape is left open. */
static const char *skip_value(const char *p)
{
	bool is_quoted = *p == '\'';

	for (p += is_quoted; *p && (is_quoted ? *p != '\'' : !strchr(BLANKS, *p)); p++)
		if (*p == '\\' && !*++p)
			return NULL;
	return !is_quoted ? p : *p ? p + 1 : NULL;
}

static bool is_replaced(const char *key, size_t len)
{
	static const char *const keys[] = {"host", "hostaddr", "port", "application_name"};

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		if (strlen(keys[i]) == len && strncmp(keys[i], key, len) == 0)
			return true;
	return false;
}

static void unquote_value(struct buf *out, const char *value, const char *end)
{
	bool is_quoted = *value == '\'';

	buf_reset(out);
	for (const char *p = value + is_quoted; p < end - is_quoted; p++) {
		p += *p == '\\';
		(void)buf_put_u8(out, (uint8_t)*p);
	}
}

int pg_conninfo_redirect(
	struct buf *out, struct buf *password, const char *conninfo, const char *host, uint32_t port, const char *name)
{
	size_t before = out->len;

	for (const char *p = conninfo + strspn(conninfo, BLANKS); *p; p += strspn(p, BLANKS)) {
		const char *key = p, *value;
		size_t len = strspn(key, "abcdefghijklmnopqrstuvwxyz_");

		p += len + strspn(p + len, BLANKS);
		value = len && *p == '=' ? p + 1 + strspn(p + 1, BLANKS) : NULL;
		p = value ? skip_value(value) : NULL;
		if (!p) {
			buf_truncate(out, before);
			return P2P_ERR_INVALID;
		}
		if (password && len == strlen("password") && strncmp(key, "password", len) == 0)
			unquote_value(password, value, p);
		else if (p > value && !is_replaced(key, len))
			(void)buf_printf(out, "%.*s=%.*s ", (int)len, key, (int)(p - value), value);
	}
	return buf_printf(out, "host=%s port=%" PRIu32 " application_name=%s", host, port, name);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Describes live and recorded events in short sentences, with names in place of peer ids. */
#include <stdio.h>
#include <string.h>

#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "cli/ui/top.h"
#include "proto/base/rfc3339.h"
#include "proto/diagnose/causes.h"
#include "proto/p2pos/history.h"
#include "proto/p2pos/short_id.h"
#include "proto/service/report.h"

#define ID_CHARS_MIN 46 /* the shortest peer id in base58 */

const char *top_name(const json_t *member, char *to)
{
	const char *name = json_string_value(json_object_get(member, "name"));
	const char *id = out_text(member, "peer_id");

	if (name && *name)
		(void)snprintf(to, TOP_ID_SIZE, "%s", name);
	else if (!short_id_text(id, to))
		(void)snprintf(to, TOP_ID_SIZE, "%s", id);
	return to;
}

const char *top_age(const struct top *t, const char *time, char *to)
{
	wall_t at;
	int64_t ms;
	char *second;

	if (!time || rfc3339_parse(bytes_str(time), &at))
		return "-";
	ms = wall_diff_ms(t->now, at);
	out_span(ms < 0 ? 0 : ms / 1000, to);
	second = strchr(to, ' ');
	second = second ? strchr(second + 1, ' ') : NULL;
	if (second)
		*second = '\0';
	return to;
}

const char *top_format_event_time(const struct top *t, const json_t *e, char to[TOP_EVENT_TIME_SIZE])
{
	static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
	const char *text = json_string_value(json_object_get(e, "at"));
	wall_t at;
	int month;

	text = text ? text : out_text(e, "time");
	if (rfc3339_parse(bytes_str(text), &at))
		return "-";
	month = (text[5] - '0') * 10 + text[6] - '0';
	if (wall_diff_ms(t->now, at) < INT64_C(86400000))
		(void)snprintf(to, TOP_EVENT_TIME_SIZE, "%.8s", text + 11);
	else
		(void)snprintf(to, TOP_EVENT_TIME_SIZE, "%.3s %.2s", months + (size_t)(month - 1) * 3, text + 8);
	return to;
}

/* Returns the name of the member with this id. For a non-member it returns the abbreviated id. */
static const char *name_peer(const struct top *t, const char *id, char *to)
{
	const json_t *m;
	size_t i;

	json_array_foreach(json_object_get(t->status, "members"), i, m)
		if (strcmp(out_text(m, "peer_id"), id) == 0)
			return top_name(m, to);
	m = json_object_get(t->status, "node");
	if (strcmp(out_text(m, "peer_id"), id) == 0)
		return top_name(m, to);
	return short_id_text(id, to) ? to : id;
}

/* Names the subject of an event. The daemon also supplies the names of non-members. */
static const char *name_subject(const struct top *t, const json_t *e, char *to)
{
	return json_is_string(json_object_get(e, "name")) ? top_name(e, to) : name_peer(t, out_text(e, "peer_id"), to);
}

static bool is_peer_id(const char *text, size_t len)
{
	return len >= ID_CHARS_MIN && len < TOP_ID_SIZE &&
	       (strncmp(text, "12D3KooW", 8) == 0 || strncmp(text, "Qm", 2) == 0);
}

/* The daemon writes "web2 (12D3KooW…)" if it knows the name, and replacing the id would repeat that name. In that case
 * this removes the opening bracket from `out` and returns true. `behind` is the text after the id. */
static bool drop_redundant_id(struct buf *out, const char *name, const char *behind)
{
	size_t len = strlen(name), from;

	if (*behind != ')' || out->len < len + 2)
		return false;
	from = out->len - len - 2;
	if (memcmp(out->data + from, name, len) != 0 || memcmp(out->data + from + len, " (", 2) != 0)
		return false;
	buf_truncate(out, from + len);
	return true;
}

/* `blank` replaces each underscore outside peer ids, to make reason codes readable. */
static void put_text(const struct top *t, const char *text, char blank, struct buf *out)
{
	static const char base58[] = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

	while (text && *text) {
		size_t len = strspn(text, base58);
		char id[TOP_ID_SIZE], name[TOP_ID_SIZE];
		const char *who;

		if (is_peer_id(text, len)) {
			(void)snprintf(id, sizeof(id), "%.*s", (int)len, text);
			if (blank == ' ' && out->len && out->data[out->len - 1] == ':')
				(void)buf_put_u8(out, ' '); /* "silence:12D3…" */
			who = name_peer(t, id, name);
			if (drop_redundant_id(out, who, text + len))
				len++;
			else
				(void)buf_put_str(out, who);
		} else if (len) {
			(void)buf_put(out, bytes_of(text, len));
		} else {
			(void)buf_put_u8(out, (uint8_t)(*text == '_' ? blank : *text));
			len = 1;
		}
		text += len;
	}
}

void top_put_sentence(const struct top *t, const char *text, struct buf *out)
{
	put_text(t, text, '_', out);
}

void top_put_reason(const struct top *t, const char *reason, struct buf *out)
{
	put_text(t, reason, ' ', out);
}

static void put_reason(const struct top *t, const json_t *e, struct buf *out)
{
	const char *reason = json_string_value(json_object_get(e, "reason"));

	if (!reason || !*reason)
		return;
	(void)buf_put_str(out, ": ");
	put_text(t, reason, ' ', out);
}

/* ---- event kinds ---- */

/* The node that recorded an event. */
static const char *name_recorder(const struct top *t, const json_t *e, char *to)
{
	const json_t *node = json_object_get(e, "node");

	node = node ? node : json_object_get(t->status, "node");
	return node ? top_name(node, to) : "this node";
}

/* The gap of a service includes its start on the new holder, during which the lease has a holder. */
static void put_move(const struct top *t, const json_t *e, const char *from, const char *to, struct buf *out)
{
	bool is_service = json_object_get(e, "service") || strcmp(out_text(e, "what"), "service_moved") == 0;
	const char *kind = is_service ? "of downtime" : "without a holder";
	const json_t *gap = json_object_get(e, "gap_ms");
	char old[TOP_ID_SIZE], new[TOP_ID_SIZE], span[32];
	enum report_cause cause = REPORT_CAUSE_NONE;

	from = name_peer(t, from, old);
	(void)buf_printf(out, " moved from %s to %s", from, name_peer(t, to, new));
	if (report_cause_parse(out_text(e, "cause"), &cause) && cause != REPORT_CAUSE_NONE)
		(void)buf_printf(out, ": %s %s", from, report_cause_text(cause));
	else if (strcmp(out_text(e, "cause"), "released") == 0)
		(void)buf_printf(out, ": %s released it", from);
	else if (strcmp(out_text(e, "cause"), "expired") == 0)
		(void)buf_printf(out, ": it expired on %s", from);
	if (json_is_integer(gap) && cause == REPORT_CAUSE_OUTAGE)
		(void)buf_printf(out, ", up to %s %s", out_span(json_integer_value(gap) / 1000 + 1, span), kind);
	else if (json_is_integer(gap) && json_integer_value(gap) < 100)
		(void)buf_printf(out, ", %lld ms %s", out_number(e, "gap_ms"), kind);
	else if (json_is_integer(gap))
		(void)buf_printf(out, ", %.1f s %s", json_number_value(gap) / 1000, kind);
}

/* `node` is the server that the cause is about. */
static void put_outage(const json_t *e, const char *node, struct buf *out)
{
	enum report_cause cause = REPORT_CAUSE_NONE;

	(void)buf_put_str(out, " is down");
	if (report_cause_parse(out_text(e, "cause"), &cause) && cause != REPORT_CAUSE_NONE)
		(void)buf_printf(out, ": %s %s", node, report_cause_text(cause));
}

static void put_outage_end(const json_t *e, const char *holder, struct buf *out)
{
	char span[32];

	if (strcmp(out_text(e, "cause"), "stopped") == 0)
		(void)buf_put_str(out, " was stopped by an operator");
	else
		(void)buf_printf(out, " is running again on %s", holder);
	if (json_is_integer(json_object_get(e, "gap_ms")))
		(void)buf_printf(out, " after %s of downtime", out_span(out_number(e, "gap_ms") / 1000, span));
}

/* A live event has neither the amount nor the server. */
static void put_loss(const json_t *e, const char *server, struct buf *out)
{
	long long commits = out_number(e, "commits"), bytes = out_number(e, "wal_bytes");

	if (commits)
		(void)buf_printf(
			out, " discarded at least %lld commit%s on %s", commits, commits == 1 ? "" : "s", server);
	else if (bytes)
		(void)buf_printf(out, " discarded at least %lld bytes of WAL on %s", bytes, server);
	else
		(void)buf_put_str(out, " discarded commits");
}

/* A change of a service, or of the holder of a lease. The history and live events name its fields differently. */
static void put_change(const struct top *t, const json_t *e, const char *what, struct buf *out)
{
	bool is_live = json_object_get(e, "subject") == NULL;
	const char *to = out_text(e, json_object_get(e, "to") ? "to" : "peer_id");
	char name[TOP_ID_SIZE];

	(void)buf_put_str(out, out_text(e, !is_live ? "subject" : json_object_get(e, "lease") ? "lease" : "service"));
	if (strcmp(what, "moved") == 0)
		put_move(t, e, out_text(e, is_live ? "from" : "previous"), to, out);
	else if (strcmp(what, "started") == 0)
		(void)buf_printf(out, " started on %s", name_peer(t, to, name));
	else if (strcmp(what, "no_holder") == 0)
		(void)buf_put_str(out, " has no holder");
	else if (strcmp(what, "down") == 0)
		put_outage(e, name_peer(t, to, name), out);
	else if (strcmp(what, "up") == 0)
		put_outage_end(e, name_peer(t, to, name), out);
	else if (strcmp(what, "no_standby") == 0)
		(void)buf_printf(out, " has lost its last standby, and can run only on %s", name_peer(t, to, name));
	else if (strcmp(what, "discarded") == 0)
		put_loss(e, name_peer(t, to, name), out);
	else
		(void)buf_printf(out, " was %s", what);
}

/* In the history, `lease` also contains the reason of a refusal. */
static void put_lease(const struct top *t, const json_t *e, const char *lease, const char *what, struct buf *out)
{
	bool is_live = json_object_get(e, "lease") != NULL;
	const char *peer = is_live ? json_string_value(json_object_get(e, "peer_id")) : NULL;
	const char *why = is_live ? json_string_value(json_object_get(e, "reason")) : NULL;
	char name[TOP_ID_SIZE], other[TOP_ID_SIZE];
	const char *self = name_recorder(t, e, name);

	if (strcmp(what, "moved") == 0 || strcmp(what, "no_holder") == 0) {
		(void)buf_put_str(out, "lease ");
		put_change(t, e, what, out);
	} else if (strcmp(what, "taken") == 0)
		(void)buf_printf(out, "%s acquired lease %s", self, lease);
	else if (strcmp(what, "lost") == 0)
		(void)buf_printf(out, "%s lost lease %s", self, lease);
	else if (strcmp(what, "extended") == 0)
		(void)buf_printf(out, "%s extended lease %s for a restart", self, lease);
	else if (strcmp(what, "given") == 0)
		(void)buf_printf(out, "%s released lease %s", self, lease);
	else if (strcmp(what, "refused") == 0 && peer)
		(void)buf_printf(
			out, "%s is waiting for lease %s: %s holds it", self, lease, name_peer(t, peer, other));
	else if (strcmp(what, "refused") == 0) {
		(void)buf_printf(out, "%s is waiting for lease ", self);
		top_put_sentence(t, lease, out);
		(void)buf_printf(out, "%s%s", why ? ": " : "", why ? why : "");
	} else if (strcmp(what, "wanted") == 0)
		(void)buf_printf(out, "%s was asked to release lease %s%s%s", self, lease, peer ? " to " : "",
			peer ? name_peer(t, peer, other) : "");
	else if (strcmp(what, "vacant") == 0 && why)
		(void)buf_printf(out, "lease %s has no known holder: %s", lease, why);
	else if (strcmp(what, "vacancy_ended") == 0)
		(void)buf_printf(out, "lease %s has a holder again, or is no longer wanted", lease);
	else if (strcmp(what, "unavailable") == 0 && why)
		(void)buf_printf(out, "leases are unavailable: %s", why);
	else if (strcmp(what, "available") == 0)
		(void)buf_put_str(out, "leases are available again");
	else
		(void)buf_printf(out, "lease %s: %s", lease, what);
}

static void put_run(const struct top *t, const json_t *e, struct buf *out)
{
	char name[TOP_ID_SIZE], span[32];
	const char *job = out_text(e, "subject"), *who = name_subject(t, e, name);

	(void)out_span(out_number(e, "duration_ms") / 1000, span);
	if (!json_is_integer(json_object_get(e, "exit_code")))
		(void)buf_printf(out, "job %s started on %s, which recorded no result", job, who);
	else if (out_number(e, "exit_code"))
		(void)buf_printf(out, "job %s failed on %s with exit code %lld after %s", job, who,
			out_number(e, "exit_code"), span);
	else
		(void)buf_printf(out, "job %s succeeded on %s after %s", job, who, span);
}

static void put_problem(const struct top *t, const json_t *e, const char *who, bool has_ended, struct buf *out)
{
	(void)buf_printf(out, "%s %sreports: ", who, has_ended ? "no longer " : "");
	top_put_sentence(t, out_text(e, json_object_get(e, "text") ? "text" : "reason"), out);
}

static void put_presence(const struct top *t, const json_t *e, const char *what, struct buf *out)
{
	const char *reason = json_string_value(json_object_get(e, "reason"));
	const json_t *outage = json_object_get(e, "outage");
	char name[TOP_ID_SIZE], span[32];
	const char *who = name_subject(t, e, name);

	if (strncmp(what, "service_", 8) == 0)
		put_change(t, e, what + 8, out);
	else if (strcmp(what, "job_run") == 0 && json_object_get(e, "subject"))
		put_run(t, e, out);
	else if (strncmp(what, "problem", 7) == 0)
		put_problem(t, e, who, strcmp(what, "problem_ended") == 0, out);
	else if (strncmp(what, "lease_", 6) == 0)
		put_lease(t, e, out_text(e, "reason"), what + 6, out);
	else if (strcmp(what, "up") == 0 || strcmp(what, "online") == 0)
		(void)buf_printf(out, "%s came online", who);
	else if (strcmp(what, "down") == 0 || strcmp(what, "offline") == 0)
		(void)buf_printf(out, "%s went offline%s%s", who, reason ? ": " : "",
			reason ? cause_describe_loss_code(reason) : "");
	else if (strcmp(what, "addr_change") == 0)
		(void)buf_printf(out, "%s has a new address: %s", who, out_text(e, "address"));
	else if (outage)
		(void)buf_printf(out, "%s started after a total outage of up to %s: %lld servers lost power or crashed",
			who, out_span(out_number(outage, "ms") / 1000 + 1, span), out_number(outage, "servers"));
	else if (history_read_down_ms(reason))
		(void)buf_printf(out, "%s started after a power cut or crash, and was down for up to %s", who,
			out_span(history_read_down_ms(reason) / 1000 + 1, span));
	else if (strcmp(what, "started") == 0 && reason)
		(void)buf_printf(out, "%s started %s", who,
			strcmp(reason, HISTORY_FIRST_START) == 0 ? "for the first time" : reason);
	else if (strcmp(what, "stopped") == 0 && reason)
		(void)buf_printf(out, "%s stopped (%s)", who, reason);
	else if (strcmp(what, "clock_jump") == 0)
		(void)buf_printf(out, "the clock of %s was stepped by %s", who, out_text(e, "reason"));
	else if (strcmp(what, "drained") == 0 || strcmp(what, "undrained") == 0)
		(void)buf_printf(out, "%s was %s by an operator", who, what);
	else {
		(void)buf_printf(out, "%s ", who);
		put_text(t, what, ' ', out);
		put_reason(t, e, out);
	}
}

static void put_snapshot(const struct top *t, const json_t *e, struct buf *out)
{
	long long members = out_number(e, "members");

	if (strcmp(out_text(e, "action"), "applied") == 0)
		(void)buf_printf(out, "a new membership snapshot has %lld member%s", members, members == 1 ? "" : "s");
	else if (strcmp(out_text(e, "action"), "evidence") == 0)
		(void)buf_put_str(out, "a conflicting membership snapshot was kept as evidence");
	else {
		(void)buf_printf(out, "a membership snapshot was %s", out_text(e, "action"));
		put_reason(t, e, out);
	}
}

static void put_state(const struct top *t, const json_t *e, struct buf *out)
{
	const char *to = out_text(e, "to");
	char name[TOP_ID_SIZE], online[ROLES_TEXT_SIZE];

	(void)buf_put_str(out, name_recorder(t, e, name));
	if (strcmp(to, "unconfigured") == 0) {
		(void)buf_put_str(out, " is not a member");
		put_reason(t, e, out);
		return;
	}
	(void)buf_printf(out, " %s: %s",
		strcmp(to, "healthy") == 0                     ? "has quorum"
		: strcmp(out_text(e, "from"), "healthy") == 0 ? "lost quorum"
							       : "has no quorum",
		roles_describe_online(e, "servers", online));
}

bool top_put_event(const struct top *t, const json_t *e, struct buf *out)
{
	const char *kind = json_string_value(json_object_get(e, "kind"));
	char name[TOP_ID_SIZE];

	kind = kind ? kind : out_text(e, "type");
	if (strcmp(kind, "presence") == 0)
		put_presence(t, e, out_text(e, "what"), out);
	else if (strcmp(kind, "member") == 0)
		put_presence(t, e, out_text(e, "state"), out);
	else if (strcmp(kind, "snapshot") == 0 || strcmp(kind, "membership") == 0)
		put_snapshot(t, e, out);
	else if (strcmp(kind, "lease") == 0)
		put_lease(t, e, out_text(e, "lease"), out_text(e, "action"), out);
	else if (strcmp(kind, "service") == 0)
		put_change(t, e, out_text(e, "action"), out);
	else if (strcmp(kind, "job") == 0)
		put_run(t, e, out);
	else if (strcmp(kind, "pending") == 0)
		(void)buf_printf(out, "%s requests to join", name_subject(t, e, name));
	else if (strcmp(kind, "alert") == 0)
		top_put_sentence(t, out_text(e, "text"), out);
	else if (strcmp(kind, "state") == 0)
		put_state(t, e, out);
	else
		return false; /* connection events are omitted; the member rows show their result */
	return true;
}

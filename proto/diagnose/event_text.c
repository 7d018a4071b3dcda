/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/event_text.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/quantity.h"
#include "proto/diagnose/causes.h"
#include "proto/p2pos/history.h"
#include "proto/p2pos/short_id.h"
#include "proto/service/report.h"

#define ID_CHARS_MIN 46 /* the shortest peer id in base58 */
#define KEY_SIZE     16 /* of the name of a placeholder */

/* The first row applies whose key fits the event, and for whose placeholders the event has values. A placeholder is
 * the name of a field, or is explained in put_value(). find_key() derives the key; NULL fits every event. */
static const struct {
	const char *key, *text;
} sentences[] = {
	{"up", "{peer} came online"},
	{"down", "{peer} went offline: {loss}"},
	{"down", "{peer} went offline"},
	{"addr_change", "{peer} has a new address: {address}"},
	{"started", "{peer} started after a total outage of up to {outage}"},
	{"started", "{peer} started after a power cut or crash, and was down for up to {downtime}"},
	{"started", "{peer} started {reason}"},
	{"first_start", "{peer} started for the first time"},
	{"stopped", "{peer} stopped ({reason})"},
	{"clock_jump", "the clock of {peer} was stepped by {reason}"},
	{"operation", "{author} on {peer} requested {operation}{why}"},
	{"operation_failed", "the request for {operation} by {author} on {peer} has failed"},
	{"drained", "{peer} was drained by {author}{why}"},
	{"drained", "{peer} was drained by an operator"},
	{"undrained", "{peer} was undrained by {author}{why}"},
	{"undrained", "{peer} was undrained by an operator"},
	{"pending", "{peer} requests to join"},
	{"alert", "{text}"},
	{"problem", "{peer} reports: {text}"},
	{"problem", "{peer} reports: {reason}"},
	{"problem_ended", "{peer} no longer reports: {text}"},
	{"problem_ended", "{peer} no longer reports: {reason}"},

	{"state_healthy", "{self} has quorum: {online}"},
	{"state_quorum_lost", "{self} lost quorum: {online}"},
	{"state_no_quorum", "{self} has no quorum: {online}"},
	{"state_unconfigured", "{self} is not a member: {code}"},
	{"state_unconfigured", "{self} is not a member"},
	{"snapshot_applied", "a new membership snapshot has {members}, signed by {author}"},
	{"snapshot_applied", "a new membership snapshot has {members}"},
	{"snapshot_evidence", "a conflicting membership snapshot was kept as evidence"},
	{"snapshot_other", "a membership snapshot was {action}: {code}"},
	{"snapshot_other", "a membership snapshot was {action}"},

	{"lease_taken", "{self} acquired lease {lease}"},
	{"lease_lost", "{self} lost lease {lease}"},
	{"lease_extended", "{self} extended lease {lease} for a restart"},
	{"lease_finished", "{self} finished the command under lease {lease}"},
	{"lease_given", "{self} released lease {lease}"},
	{"lease_refused", "{self} is waiting for lease {subject}: {peer} holds it"},
	{"lease_refused", "{self} is waiting for lease {subject}: {reason}"},
	{"lease_refused", "{self} is waiting for lease {subject}"},
	{"lease_refused", "{self} is waiting for lease {reason}"}, /* a row has the name and the cause in one text */
	{"lease_wanted", "{self} was asked to release lease {subject} to {peer}"},
	{"lease_wanted", "{self} was asked to release lease {subject}"},
	{"lease_moved", "lease {subject} moved from {previous} to {peer}{move}"},
	{"lease_no_holder", "lease {subject} has no holder"},
	{"lease_vacant", "lease {subject} has no known holder: {reason}"},
	{"lease_vacancy_ended", "lease {subject} has a holder again, or is no longer wanted"},
	{"lease_unavailable", "leases are unavailable: {reason}"},
	{"lease_available", "leases are available again"},

	{"service_started", "{subject} started on {peer}"},
	{"service_moved", "{subject} moved from {previous} to {peer}{move}"},
	{"service_moved", "{subject} moved to {peer}"},
	{"holder_failed", "{subject} failed on {peer}: {text}"},
	{"service_no_holder", "{subject} has no holder"},
	{"service_down", "{subject} is down: {peer} {cause}"},
	{"service_down", "{subject} is down"},
	{"service_up", "{subject} is running again on {peer} after {gap_ms} of downtime"},
	{"service_up", "{subject} is running again on {peer}"},
	{"service_given_up", "{subject} was stopped by an operator after {gap_ms} of downtime"},
	{"service_given_up", "{subject} was stopped by an operator"},
	{"service_no_standby", "{subject} has lost its last standby, and can run only on {peer}"},
	{"service_discarded", "{subject} discarded at least {commits} on {peer}"},
	{"service_discarded", "{subject} discarded at least {wal_bytes} bytes of WAL on {peer}"},
	{"service_discarded", "{subject} discarded commits"}, /* a live event has neither the amount nor the server */
	{"service_paused", "{subject} was paused by {author} on {peer}{why}"},
	{"service_paused", "{subject} was paused"},
	{"service_resumed", "{subject} was resumed by {author} on {peer}{why}"},
	{"service_resumed", "{subject} was resumed"},
	{"service_stopped", "{subject} was stopped by {author} on {peer}{why}"},
	{"service_stopped", "{subject} was stopped"},
	{"service_restarted", "{subject} was restarted by {author} on {peer}{why}"},
	{"service_restarted", "{subject} was restarted"},

	{"job_run", "job {subject} failed on {peer} with exit code {exit_code} after {duration_ms}"},
	{"job_run", "job {subject} succeeded on {peer} after {duration_ms}"},
	{"job_run", "job {subject} started on {peer}, which recorded no result"},

	/* For the events of a later release, and for those that lack a field. */
	{NULL, "{subject}: {what}"},
	{NULL, "{peer} {what}: {code}"},
	{NULL, "{peer} {what}"},
	{NULL, "{what}"},
};

struct writer {
	const struct event_names *names;
	const char *recorder;
	const json_t *event;
	struct buf *out;
};

/* Returns NULL for an empty text too. */
static const char *get_text(const json_t *e, const char *key)
{
	const char *text = json_string_value(json_object_get(e, key));

	return text && *text ? text : NULL;
}

static long long get_number(const json_t *e, const char *key)
{
	return json_integer_value(json_object_get(e, key));
}

static bool is_same(const char *text, const char *other)
{
	return text && strcmp(text, other) == 0;
}

/* ---- live events ---- */

void event_add_row_fields(json_t *e, const char *type)
{
	const char *state = get_text(e, "state"), *action = get_text(e, "action");
	bool is_routine = false;

	if (is_same(type, "member") && state) {
		json_object_set_new(e, "what", json_string(is_same(state, "online") ? "up" : "down"));
	} else if (is_same(type, "drain") && state) {
		json_object_set_new(e, "what", json_string(state));
	} else if (is_same(type, "job")) {
		json_object_set_new(e, "what", json_string("job_run"));
		is_routine = is_same(get_text(e, "outcome"), "succeeded");
	} else if ((is_same(type, "lease") || is_same(type, "service")) && action) {
		json_object_set_new(e, "what", json_sprintf("%s_%s", type, action));
		if (get_text(e, type))
			json_object_set(e, "subject", json_object_get(e, type));
		if (is_same(action, "moved"))
			json_object_set(e, "previous", json_object_get(e, "from"));
		is_routine = history_is_routine(get_text(e, "what"), NULL) || is_same(action, "wanted") ||
			     (is_same(action, "moved") && is_same(get_text(e, "cause"), "released"));
	}
	if (is_routine)
		json_object_set_new(e, "routine", json_true());
}

/* ---- names ---- */

static const char *name_peer(const struct event_names *names, const char *id, char to[SHORT_ID_SIZE])
{
	const char *name = id ? names->find(names->arg, id) : NULL;

	if (name || !id)
		return name;
	return short_id_text(id, to) ? to : id;
}

static bool is_peer_id(const char *text, size_t len)
{
	return len >= ID_CHARS_MIN && len < PEER_ID_TEXT_SIZE &&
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

void event_put_text(const struct event_names *names, const char *text, char blank, struct buf *out)
{
	static const char base58[] = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

	while (text && *text) {
		size_t len = strspn(text, base58);
		char id[PEER_ID_TEXT_SIZE], name[SHORT_ID_SIZE];
		const char *who;

		if (is_peer_id(text, len)) {
			(void)snprintf(id, sizeof(id), "%.*s", (int)len, text);
			if (blank == ' ' && out->len && out->data[out->len - 1] == ':')
				(void)buf_put_u8(out, ' '); /* "silence:12D3…" */
			who = name_peer(names, id, name);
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

/* ---- placeholders: each function returns false if the event has no value ---- */

static bool put_plain(const struct writer *w, const char *text)
{
	return text && buf_put_str(w->out, text) == 0;
}

static bool put_named(const struct writer *w, const char *key, char blank)
{
	event_put_text(w->names, get_text(w->event, key), blank, w->out);
	return get_text(w->event, key) != NULL;
}

static bool put_peer(const struct writer *w, const char *id)
{
	char name[SHORT_ID_SIZE];

	return put_plain(w, name_peer(w->names, id, name));
}

static bool put_span(const struct writer *w, int64_t seconds)
{
	char span[QUANTITY_SPAN_SIZE];

	return put_plain(w, quantity_format_span(seconds, span));
}

static bool put_count(const struct writer *w, long long count, const char *noun)
{
	return buf_printf(w->out, "%lld %s%s", count, noun, count == 1 ? "" : "s") == 0;
}

static enum report_cause get_cause(const json_t *e)
{
	enum report_cause cause = REPORT_CAUSE_NONE;

	(void)report_cause_parse(get_text(e, "cause"), &cause);
	return cause;
}

/* The cause and the gap, if they are known. The gap of a service includes its start on the new holder, during which the
 * lease has a holder. */
static bool put_move(const struct writer *w)
{
	const json_t *e = w->event, *gap = json_object_get(e, "gap_ms");
	const char *kind = is_same(get_text(e, "what"), "service_moved") ? "of downtime" : "without a holder";
	char name[SHORT_ID_SIZE], span[QUANTITY_SPAN_SIZE];
	const char *from = name_peer(w->names, get_text(e, "previous"), name);
	long long ms = json_integer_value(gap);

	if (get_cause(e) != REPORT_CAUSE_NONE)
		(void)buf_printf(w->out, ": %s %s", from, report_cause_text(get_cause(e)));
	else if (is_same(get_text(e, "cause"), "released"))
		(void)buf_printf(w->out, ": %s released it", from);
	else if (is_same(get_text(e, "cause"), "expired"))
		(void)buf_printf(w->out, ": it expired on %s", from);
	if (json_is_integer(gap) && get_cause(e) == REPORT_CAUSE_OUTAGE)
		(void)buf_printf(w->out, ", up to %s %s", quantity_format_span(ms / 1000 + 1, span), kind);
	else if (json_is_integer(gap) && ms < 100)
		(void)buf_printf(w->out, ", %lld ms %s", ms, kind);
	else if (json_is_integer(gap))
		(void)buf_printf(w->out, ", %.1f s %s", (double)ms / 1000, kind);
	return true;
}

/* A row counts only the voters. A live event counts them separately. */
static bool put_online(const struct writer *w)
{
	const json_t *e = w->event;
	bool has_roles = json_object_get(e, "voters") && get_number(e, "voters") < get_number(e, "members");

	return buf_printf(w->out, "%lld of %lld %s online", get_number(e, has_roles ? "voters_online" : "online"),
		       get_number(e, has_roles ? "voters" : "members"), has_roles ? "voters" : "servers") == 0;
}

/* "service stop shop", from "service.stop shop". */
static bool put_operation(const struct writer *w)
{
	const char *method = get_text(w->event, "method"), *object = get_text(w->event, "subject");

	for (const char *at = method; at && *at; at++)
		(void)buf_put_u8(w->out, (uint8_t)(*at == '.' || *at == '_' ? ' ' : *at));
	if (object && put_plain(w, " "))
		event_put_text(w->names, object, '_', w->out);
	if (json_is_true(json_object_get(w->event, "forced")))
		(void)put_plain(w, " --force");
	return method != NULL;
}

static bool put_value(const struct writer *w, const char *key)
{
	const json_t *e = w->event, *value = json_object_get(e, key);
	const char *reason = get_text(e, "reason");

	if (is_same(key, "self"))
		return put_peer(w, w->recorder) || put_plain(w, "this node");
	if (is_same(key, "peer")) /* the event itself has the name of a non-member */
		return put_plain(w, get_text(e, "name")) || put_peer(w, get_text(e, "peer_id")) ||
		       put_peer(w, get_text(e, "to"));
	if (is_same(key, "previous"))
		return put_peer(w, json_string_value(value));
	if (is_same(key, "lease")) /* the row of a node's own lease has the name as its reason */
		return put_plain(w, get_text(e, "subject")) || put_plain(w, reason);
	if (is_same(key, "text") || is_same(key, "reason"))
		return put_named(w, key, '_');
	if (is_same(key, "code"))
		return put_named(w, "reason", ' ');
	if (is_same(key, "what"))
		return put_named(w, key, ' ');
	if (is_same(key, "loss"))
		return reason && put_plain(w, cause_describe_loss_code(reason));
	if (is_same(key, "cause"))
		return get_cause(e) != REPORT_CAUSE_NONE && put_plain(w, report_cause_text(get_cause(e)));
	if (is_same(key, "operation"))
		return put_operation(w);
	if (is_same(key, "why")) /* optional */
		return !get_text(e, "author_reason") || buf_printf(w->out, ": %s", get_text(e, "author_reason")) == 0;
	if (is_same(key, "move"))
		return put_move(w);
	if (is_same(key, "online"))
		return put_online(w);
	if (is_same(key, "members"))
		return put_count(w, json_integer_value(value), "member");
	if (is_same(key, "commits"))
		return json_integer_value(value) && put_count(w, json_integer_value(value), "commit");
	if (is_same(key, "gap_ms") || is_same(key, "duration_ms"))
		return json_is_integer(value) && put_span(w, json_integer_value(value) / 1000);
	if (is_same(key, "downtime"))
		return history_read_down_ms(reason) && put_span(w, history_read_down_ms(reason) / 1000 + 1);
	if (is_same(key, "outage")) /* see timeline_encode_outage() */
		return value && put_span(w, get_number(value, "ms") / 1000 + 1) &&
		       buf_printf(w->out, ": %lld servers lost power or crashed", get_number(value, "servers")) == 0;
	if (json_integer_value(value)) /* zero counts as no value */
		return buf_printf(w->out, "%lld", get_number(e, key)) == 0;
	return put_plain(w, get_text(e, key));
}

/* ---- sentences ---- */

static bool put_template(const struct writer *w, const char *text)
{
	for (const char *open; (open = strchr(text, '{')); text = strchr(open, '}') + 1) {
		char key[KEY_SIZE];

		(void)snprintf(key, sizeof(key), "%.*s", (int)strcspn(open + 1, "}"), open + 1);
		(void)buf_put(w->out, bytes_of(text, (size_t)(open - text)));
		if (!put_value(w, key))
			return false;
	}
	return put_plain(w, text);
}

/* The key is `what`, except where another field selects the sentence. Returns NULL if the event has no sentence. */
static const char *find_key(const json_t *e)
{
	const char *kind = get_text(e, "kind") ? get_text(e, "kind") : get_text(e, "type");
	const char *what = get_text(e, "what"), *action = get_text(e, "action"), *to = get_text(e, "to");

	if (is_same(kind, "state") && is_same(to, "unconfigured"))
		return "state_unconfigured";
	if (is_same(kind, "state") && is_same(to, "healthy"))
		return "state_healthy";
	if (is_same(kind, "state"))
		return is_same(get_text(e, "from"), "healthy") ? "state_quorum_lost" : "state_no_quorum";
	if ((is_same(kind, "snapshot") || is_same(kind, "membership")) && is_same(action, "applied"))
		return "snapshot_applied";
	if (is_same(kind, "snapshot") || is_same(kind, "membership"))
		return is_same(action, "evidence") ? "snapshot_evidence" : "snapshot_other";
	if (is_same(kind, "pending") || is_same(kind, "alert"))
		return kind;
	if (is_same(what, "started") && is_same(get_text(e, "reason"), HISTORY_FIRST_START))
		return "first_start";
	if (is_same(what, "service_up") && get_cause(e) == REPORT_CAUSE_STOPPED)
		return "service_given_up";
	if (is_same(what, "service_changed") || is_same(what, "service_reload"))
		return NULL; /* these only make clients read the service again */
	return what;
}

bool event_put_sentence(const struct event_names *names, const char *recorder, const json_t *event, struct buf *out)
{
	const struct writer w = {names, recorder, event, out};
	const char *key = find_key(event);
	size_t start = out->len;

	for (size_t i = 0; key && i < sizeof(sentences) / sizeof(sentences[0]); i++) {
		if (sentences[i].key && !is_same(sentences[i].key, key))
			continue;
		if (put_template(&w, sentences[i].text))
			return true;
		buf_truncate(out, start);
	}
	return false;
}

void event_add_sentence(const struct event_names *names, const char *recorder, json_t *event)
{
	struct buf text = BUF_INIT;

	if (event_put_sentence(names, recorder, event, &text))
		json_object_set_new(event, "sentence", json_string(buf_cstr(&text)));
	buf_deinit(&text);
}

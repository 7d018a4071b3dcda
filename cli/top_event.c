/* SPDX-License-Identifier: Apache-2.0 */
/* What the daemon tells, as short sentences: names in place of ids, events of its history and of the moment alike. */
#include <stdio.h>
#include <string.h>

#include "cli/out.h"
#include "cli/top.h"
#include "proto/base/rfc3339.h"
#include "proto/p2pos/short_id.h"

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

/* An id is called as its member is; one that is none stays an id, shortened. */
static const char *name_of(const struct top *t, const char *id, char *to)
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

/* Whom an event is about. The daemon has names also of those who are no members. */
static const char *who_of(const struct top *t, const json_t *e, char *to)
{
	return json_is_string(json_object_get(e, "name")) ? top_name(e, to) : name_of(t, out_text(e, "peer_id"), to);
}

static bool begins_id(const char *text, size_t len)
{
	return len >= ID_CHARS_MIN && len < TOP_ID_SIZE &&
	       (strncmp(text, "12D3KooW", 8) == 0 || strncmp(text, "Qm", 2) == 0);
}

/* The daemon writes "web2 (12D3KooW…)" where it knows the name: the id would only say it again. Takes the bracket
 * back; `behind` is what follows the id. */
static bool is_said(struct buf *out, const char *name, const char *behind)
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

/* `blank` stands for an underline outside of ids: reasons are words_like_this. */
static void put_text(const struct top *t, const char *text, char blank, struct buf *out)
{
	static const char base58[] = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

	while (text && *text) {
		size_t len = strspn(text, base58);
		char id[TOP_ID_SIZE], name[TOP_ID_SIZE];
		const char *who;

		if (begins_id(text, len)) {
			(void)snprintf(id, sizeof(id), "%.*s", (int)len, text);
			if (blank == ' ' && out->len && out->data[out->len - 1] == ':')
				(void)buf_put_u8(out, ' '); /* "silence:12D3…" */
			who = name_of(t, id, name);
			if (is_said(out, who, text + len))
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

/* ---- one kind each ---- */

static void put_lease(const struct top *t, const char *lease, const char *what, const char *peer,
	const char *why, struct buf *out)
{
	char name[TOP_ID_SIZE];

	if (strcmp(what, "taken") == 0)
		(void)buf_printf(out, "lease %s: acquired by this node", lease);
	else if (strcmp(what, "lost") == 0)
		(void)buf_printf(out, "lease %s: lost by this node", lease);
	else if (strcmp(what, "given") == 0)
		(void)buf_printf(out, "lease %s: released by this node", lease);
	else if (strcmp(what, "refused") == 0 && peer)
		(void)buf_printf(out, "lease %s: held by %s, this node is waiting", lease, name_of(t, peer, name));
	else if (strcmp(what, "refused") == 0)
		(void)buf_printf(out, "lease %s%s%s", lease, why ? ": " : "", why ? why : "");
	else if (strcmp(what, "wanted") == 0 && peer)
		(void)buf_printf(out, "lease %s: handover to %s requested", lease, name_of(t, peer, name));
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

static void put_presence(const struct top *t, const json_t *e, const char *what, struct buf *out)
{
	char name[TOP_ID_SIZE];
	const char *who = who_of(t, e, name);

	if (strncmp(what, "lease_", 6) == 0) {
		put_lease(t, out_text(e, "reason"), what + 6, NULL, NULL, out);
		return;
	}
	if (strcmp(what, "up") == 0 || strcmp(what, "online") == 0) {
		(void)buf_printf(out, "%s is online", who);
		return; /* by whatever it was noticed */
	}
	if (strcmp(what, "addr_change") == 0) {
		(void)buf_printf(out, "%s has a new address: %s", who, out_text(e, "address"));
		return;
	}
	if (strcmp(what, "down") == 0 || strcmp(what, "offline") == 0)
		(void)buf_printf(out, "%s is OFFLINE", who);
	else {
		(void)buf_printf(out, "%s ", who);
		put_text(t, what, ' ', out);
	}
	put_reason(t, e, out);
}

static void put_list(const struct top *t, const json_t *e, struct buf *out)
{
	if (strcmp(out_text(e, "action"), "applied") == 0)
		(void)buf_printf(out, "new membership snapshot, members: %lld", out_number(e, "members"));
	else {
		(void)buf_printf(out, "a membership snapshot was %s", out_text(e, "action"));
		put_reason(t, e, out);
	}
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
		put_list(t, e, out);
	else if (strcmp(kind, "lease") == 0)
		put_lease(t, out_text(e, "lease"), out_text(e, "action"), json_string_value(json_object_get(e, "peer_id")),
			json_string_value(json_object_get(e, "reason")), out);
	else if (strcmp(kind, "pending") == 0)
		(void)buf_printf(out, "%s requests to join", who_of(t, e, name));
	else if (strcmp(kind, "alert") == 0)
		top_put_sentence(t, out_text(e, "text"), out);
	else if (strcmp(kind, "state") == 0) {
		(void)buf_printf(out, "this node is %s", out_text(e, "to"));
		put_reason(t, e, out);
	} else {
		return false; /* connections come and go; their lines show the result */
	}
	return true;
}

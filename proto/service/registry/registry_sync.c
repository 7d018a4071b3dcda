/* SPDX-License-Identifier: Apache-2.0 */
/* registry_sync.c: exchanges records with the connected members.
 *
 * Changes are numbered locally. For each connection this node remembers up to which change the other side has
 * acknowledged them, and keeps at most one message in flight. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/p2pos/json.h"
#include "proto/p2pos/quorum.h"
#include "proto/service/registry/registry_private.h"

#define FIRST_RETRY_MS   100 /* doubles with each failure, for as long as the connection lasts */
#define LONGEST_RETRY_MS 10000
#define PROBE_AFTER_MS   3000 /* the other members have noticed a failure by then, so they do not deny it */
#define SOURCES_MAX      2 /* members to catch up with; a large cluster has no connections between most of them */

/* ---- members ---- */

/* A link begins with its peer id. */
static int compare_links(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

struct registry_link *registry_find_link(const struct registry *r, const struct peer_id *peer)
{
	return r->link_count ? bsearch(peer, r->links, r->link_count, sizeof(*r->links), compare_links) : NULL;
}

void registry_mark_changed(struct registry *r, const struct peer_id *peer)
{
	for (size_t i = 0; i < r->service_count; i++)
		r->services[i]->has_changed |= registry_find_record(r->services[i], RECORD_CANDIDATE, peer) != NULL;
}

bool registry_is_catching_up(const struct registry *r)
{
	const struct registry_link *own = registry_find_link(r, &r->self);
	bool is_non_voting = own && own->member.is_non_voting;
	size_t sources = 0, voters = !is_non_voting, connected_voters = 0;

	for (size_t i = 0; i < r->link_count; i++) {
		const struct registry_link *link = &r->links[i];

		if (link == own)
			continue;
		if (link->member.is_non_voting) {
			sources += link->member.conn && !link->is_behind;
			continue;
		}
		connected_voters += link->member.conn != 0;
		voters += !link->is_behind;
		if (quorum_of(voters, r->voter_count).is_reached || voters - !is_non_voting == SOURCES_MAX)
			return false;
	}
	/* In a large cluster, a non-voting member has only its neighbours to ask. */
	if (is_non_voting && !quorum_of(connected_voters, r->voter_count).is_reached && sources >= SOURCES_MAX)
		return !quorum_of(r->voters_online, r->voter_count).is_reached;
	return !quorum_of(voters, r->voter_count).is_reached;
}

void registry_set_members(struct registry *r, const struct registry_member *members, size_t count, mono_t now)
{
	struct registry_link *links = xcalloc(count + 1, sizeof(*links));
	bool may_accept_more = r->has_new_rights, was_catching_up = registry_is_catching_up(r);

	r->has_new_rights = false;
	r->voter_count = r->voters_online = 0;
	r->ports_at = MONO_ZERO;
	for (size_t i = 0; i < count; i++) {
		const struct registry_member *m = &members[i];
		const struct registry_link *old = registry_find_link(r, &m->peer);

		if (old && old->member.conn == m->conn)
			links[i] = *old;
		else if (old) /* a member may send before this node has learned that it also receives */
			links[i].has_skipped = old->has_skipped;
		if (old)
			memcpy(links[i].barred, old->barred, sizeof(old->barred));
		if (!old || old->member.is_online != m->is_online || old->member.is_drained != m->is_drained ||
			old->member.conn != m->conn)
			registry_mark_changed(r, &m->peer);
		links[i].is_behind =
			old ? old->is_behind || (old->member.conn && !m->conn && r->service_count > 0) : r->was_loaded;
		if (!old || (m->is_online && !old->member.is_online) || (m->conn && !old->member.conn))
			r->reached_at = now;
		if (old && old->member.is_online)
			links[i].probe = (struct registry_probe){.at = mono_add_ms(now, PROBE_AFTER_MS)};
		else if (old)
			links[i].probe = old->probe;
		links[i].member = *m;
		may_accept_more |= !old || old->member.is_non_voting != m->is_non_voting;
		may_accept_more |= old && !m->is_non_voting && old->member.conn && !m->conn; /* see registry_rights.c */
		r->voter_count += !m->is_non_voting;
		r->voters_online += m->is_online && !m->is_non_voting;
	}
	qsort(links, count, sizeof(*links), compare_links);
	free(r->links);
	r->links = links;
	r->link_count = count;
	for (size_t i = 0; may_accept_more && i < count; i++) {
		links[i].wants_resend |= links[i].has_skipped;
		links[i].has_skipped = false;
	}
	if (was_catching_up != registry_is_catching_up(r))
		registry_mark_changed(r, &r->self);
	for (size_t i = 0; i < r->service_count; i++)
		registry_drop_former_members(r, r->services[i], now);
	if (r->announcing)
		registry_count_confirmations(r);
	for (size_t i = 0; i < r->service_count; i++)
		registry_track(r, r->services[i], now);
}

static const struct registry_entry *entry_of(const struct list *node)
{
	return list_entry(node, struct registry_entry, node);
}

/* The oldest change that the member has not acknowledged, or else the head of the list. */
static const struct list *find_unacknowledged(const struct registry *r, const struct registry_link *link)
{
	const struct list *node = &r->changes;

	while (node->prev != &r->changes && entry_of(node->prev)->change > link->acknowledged)
		node = node->prev;
	return node;
}

/* ---- receiving ---- */

static bool owes_overlap(const struct registry *r, const struct registry_link *link, uint64_t conn)
{
	for (const struct list *node = find_unacknowledged(r, link); node != &r->changes; node = node->next) {
		const struct registry_entry *e = entry_of(node);

		if (e->source == conn)
			continue;
		if (e->source && e->source == link->member.conn)
			continue;
		if (registry_concerns_member(r, e, &link->member.peer))
			return true;
	}
	return false;
}

/* The tombstones of a service without candidates show that it was ended on purpose (registry_removal.c). */
static bool must_skip(const struct registry *r, const struct record *record)
{
	if (record->kind != RECORD_CANDIDATE || registry_find_link(r, &record->peer))
		return false;
	return !record->is_removed || registry_count_candidates(registry_find_service(r, record->name)) > 0;
}

static bool is_news(const struct registry *r, const struct record *record)
{
	const struct registry_entry *e =
		registry_find_entry(registry_find_service(r, record->name), record->kind, &record->peer);

	return !e || record_compare(record, &e->record) > 0;
}

struct bytes registry_answer(const struct registry *r)
{
	if (r->is_sender_behind)
		return bytes_str(r->sees_probed ? "{\"behind\":true,\"online\":true}" : "{\"behind\":true}");
	return bytes_str(r->sees_probed ? "{\"online\":true}" : "{}");
}

int registry_receive(
	struct registry *r, const struct peer_id *from, uint64_t conn, struct bytes text, wall_t wall, mono_t now)
{
	static const struct json_limits limits = REGISTRY_LIMITS;
	struct registry_link *link = registry_find_link(r, from);
	json_t *message, *object;
	struct peer_id probed;
	size_t i;
	int err = link ? message_load(text, &limits, &message) : P2P_ERR_REFUSED;

	if (err)
		return err;
	if (json_is_true(json_object_get(message, "resend")))
		link->acknowledged = link->sending = 0;
	json_array_foreach(json_object_get(message, "records"), i, object) {
		struct record record;

		if (record_parse(object, &record))
			continue;
		registry_note_barred(r, &record);
		if (must_skip(r, &record) || !registry_accepts_from(r, from, &record)) {
			link->has_skipped |= is_news(r, &record);
			record_deinit(&record);
			continue;
		}
		registry_merge(r, &record, conn, wall, now);
	}
	if (link->is_behind && !json_is_true(json_object_get(message, "more"))) {
		if (registry_is_catching_up(r))
			registry_mark_changed(r, &r->self);
		registry_mark_changed(r, &link->member.peer);
		link->is_behind = false;
	}
	if (r->is_restored && !link->is_behind && !registry_is_catching_up(r))
		registry_stop_ended_services(r, wall, now);
	r->is_sender_behind = json_is_true(json_object_get(message, "confirm")) && owes_overlap(r, link, conn);
	r->sees_probed = message_peer(message, "probe", &probed) == 0 && registry_is_online(r, &probed);
	json_decref(message);
	return 0;
}

/* ---- sending ---- */

static mono_t find_send_time(const struct registry *r, const struct registry_link *link)
{
	mono_t at = link->wants_resend || !peer_id_is_none(&link->probe_queued) ? MONO_ZERO : MONO_NEVER;

	if (link->member.conn == 0 || link->is_busy)
		return MONO_NEVER;
	if (link->confirmed < r->announcing && link->acknowledged >= r->announcing)
		at = mono_min(at, link->confirm_at);
	for (const struct list *node = find_unacknowledged(r, link); node != &r->changes; node = node->next)
		if (entry_of(node)->source != link->member.conn)
			at = mono_min(at, entry_of(node)->send_at);
	return mono_max(at, link->retry_at);
}

/* The buffer has no maximum, so appending cannot fail. */
static void write_message(struct registry *r, struct registry_link *link)
{
	const char *separator = "", *end = "]}";
	char peer[PEER_ID_TEXT_SIZE];

	(void)buf_put_str(&r->text, link->wants_resend ? "{\"resend\":true," : "{");
	if (!peer_id_is_none(&link->probe_queued))
		(void)buf_printf(&r->text, "\"probe\":\"%s\",", peer_id_text(&link->probe_queued, peer));
	(void)buf_put_str(&r->text, "\"records\":[");
	link->sending = link->acknowledged;
	link->confirming = link->confirmed < r->announcing ? r->last_change : 0;
	for (const struct list *node = find_unacknowledged(r, link); node != &r->changes; node = node->next) {
		const struct registry_entry *e = entry_of(node);

		if (e->source != link->member.conn) {
			if (r->text.len + strlen(e->record.text) > REGISTRY_MESSAGE_BYTES) {
				end = "],\"more\":true}";
				link->confirming = 0;
				break;
			}
			(void)buf_printf(&r->text, "%s%s", separator, e->record.text);
			separator = ",";
		}
		link->sending = e->change;
	}
	(void)buf_put_str(&r->text, link->confirming ? "],\"confirm\":true}" : end);
}

void registry_write_own_reports(const struct registry *r, struct buf *out)
{
	const char *separator = "";

	(void)buf_put_str(out, "{\"more\":true,\"records\":[");
	for (const struct list *node = r->changes.prev; node != &r->changes; node = node->prev) {
		const struct record *record = &entry_of(node)->record;

		if (record->kind != RECORD_CANDIDATE || !peer_id_eq(&record->peer, &r->self))
			continue;
		if (out->len + strlen(record->text) > REGISTRY_MESSAGE_BYTES)
			break;
		(void)buf_printf(out, "%s%s", separator, record->text);
		separator = ",";
	}
	(void)buf_put_str(out, "]}");
}

bool registry_next_send(struct registry *r, mono_t now, struct registry_decision *ret)
{
	for (size_t i = 0; i < r->link_count; i++) {
		struct registry_link *link = &r->links[i];

		if (!mono_reached(find_send_time(r, link), now))
			continue;
		write_message(r, link);
		link->is_busy = true;
		link->confirm_at = mono_add_ms(now, REGISTRY_FORWARD_MS);
		link->is_asking = link->wants_resend;
		link->wants_resend = false;
		link->probe_sent = link->probe_queued;
		link->probe_queued = PEER_ID_NONE;
		link->sees_probed = false;
		*ret = (struct registry_decision){.kind = REGISTRY_SEND, .conn = link->member.conn, .text = buf_bytes(&r->text)};
		return true;
	}
	return false;
}

void registry_read_answer(struct registry *r, uint64_t conn, struct bytes answer)
{
	static const struct json_limits limits = REGISTRY_LIMITS;

	for (size_t i = 0; i < r->link_count; i++) {
		struct registry_link *link = &r->links[i];
		json_t *object;

		if (link->member.conn != conn)
			continue;
		if (!link->confirming && peer_id_is_none(&link->probe_sent))
			continue;
		if (message_load(answer, &limits, &object))
			return;
		link->sees_probed = json_is_true(json_object_get(object, "online"));
		if (link->confirming && !json_is_true(json_object_get(object, "behind")))
			link->confirmed = link->confirming;
		json_decref(object);
		if (link->confirming)
			registry_count_confirmations(r);
	}
}

bool registry_has_spread_order(const struct registry *r, const char *name)
{
	const struct registry_entry *e = registry_find_entry(registry_find_service(r, name), RECORD_ORDER, NULL);
	size_t informed = 0, connected = 0;
	bool is_owed = false, is_non_voting = false;

	for (size_t i = 0; e && i < r->link_count; i++) {
		const struct registry_link *link = &r->links[i];
		const bool is_self = peer_id_eq(&link->member.peer, &r->self);
		const bool is_source = link->member.conn && link->member.conn == e->source;
		const bool has_order = is_self || is_source || link->acknowledged >= e->change;

		is_owed |= link->member.conn && !has_order;
		is_non_voting |= is_self && link->member.is_non_voting;
		informed += !link->member.is_non_voting && has_order;
		connected += !link->member.is_non_voting && link->member.conn;
	}
	/* In a large cluster, a non-voting member has only its neighbours, which pass the order on. */
	if (is_non_voting && !quorum_of(connected, r->voter_count).is_reached)
		return !is_owed;
	return quorum_of(informed, r->voter_count).is_reached;
}

/* An operator's stop may be waiting for this acknowledgement. */
static void mark_acknowledged_orders(const struct registry *r, const struct registry_link *link)
{
	for (const struct list *node = find_unacknowledged(r, link); node != &r->changes; node = node->next) {
		const struct registry_entry *e = entry_of(node);

		if (e->record.is_stopped && peer_id_eq(&e->record.peer, &r->self))
			e->service->has_changed = true;
	}
}

void registry_sent(struct registry *r, uint64_t conn, bool ok, mono_t now)
{
	for (size_t i = 0; i < r->link_count; i++) {
		struct registry_link *link = &r->links[i];

		if (link->member.conn != conn || !link->is_busy)
			continue;
		link->is_busy = false;
		if (ok) {
			mark_acknowledged_orders(r, link);
			link->acknowledged = link->sending;
			link->backoff_ms = 0;
			if (link->sees_probed)
				registry_confirm_probe(r, link, now);
			continue;
		}
		link->wants_resend |= link->is_asking;
		link->backoff_ms = link->backoff_ms ? 2 * link->backoff_ms : FIRST_RETRY_MS;
		if (link->backoff_ms > LONGEST_RETRY_MS)
			link->backoff_ms = LONGEST_RETRY_MS;
		link->retry_at = mono_add_ms(now, link->backoff_ms);
	}
}

mono_t registry_send_deadline(const struct registry *r)
{
	mono_t deadline = MONO_NEVER;

	for (size_t i = 0; i < r->link_count; i++)
		deadline = mono_min(deadline, find_send_time(r, &r->links[i]));
	return deadline;
}

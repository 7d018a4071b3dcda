/* SPDX-License-Identifier: Apache-2.0 */
/* member.list, get, history, pending, export, verify: what is known of the membership. */
#include <stdlib.h>

#include "daemon/api/cluster/member_ip.h"
#include "daemon/api/cluster/publish_queue.h"
#include "daemon/api/dispatch.h"
#include "daemon/cluster/admins.h"
#include "daemon/cluster/drive.h"
#include "daemon/control/client.h"
#include "daemon/control/facts.h"
#include "daemon/control/history.h"
#include "daemon/control/known.h"
#include "daemon/control/rules.h"
#include "daemon/control/shape.h"
#include "daemon/lease/feature.h"
#include "proto/base/mem.h"
#include "proto/cluster/inventory.h"
#include "proto/cluster/trust.h"

#define MEMBER_ADDRS_SHOWN 16

static json_t *serialize_with_ip(const struct control_node *n, const void *ref)
{
	struct core_member m;

	return shape_find_member(n, ref, &m) ? member_ip_serialize(n, &m) : NULL;
}

struct answer *do_MEMBER_LIST(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct core_view view = node_read_view(n);
	struct long_list members;
	json_t *current = NULL;
	uint64_t age_ms;
	struct answer *refused = call_uint(c, "max_age_ms", 0, UINT32_MAX, 0, &age_ms);

	if (refused)
		return refused;
	if (core_has_indirect_inventory(n->core))
		current = json_boolean(call_param(c, "max_age_ms") &&
				       drive_refresh_inventory(n->drive, mono_add_ms(loop_now(n->loop), -(int64_t)age_ms)));
	members = shape_members(&view);
	members.serialize = serialize_with_ip;
	return call_ok_list(c, shape_with_voters(&view,
		json_pack("{s:n, s:o*, s:o, s:I, s:I, s:I}", "members", "current", current, "snapshot",
			shape_snapinfo_now(&view), "online", (json_int_t)view.online, "quorum",
			(json_int_t)view.needed, "cut_off_by_restart", (json_int_t)facts_count_cut_off(n))), &members);
}

static json_t *evidence_of(const struct core_member *m)
{
	if (wall_is_zero(m->last_seen))
		return json_null();
	return json_pack("{s:s, s:o}", "kind", m->relayed ? "relayed" : "direct", "at",
		shape_time(m->last_seen));
}

static json_t *addresses_of(const struct control_node *n, const struct peer_id *peer)
{
	json_t *list = json_array();
	struct core_addr a;

	for (size_t i = 0; i < MEMBER_ADDRS_SHOWN && core_addr_at(n->core, peer, i, &a); i++)
		json_array_append_new(list, shape_addr(&a.addr));
	return list;
}

struct answer *do_MEMBER_GET(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct core_member m;
	struct peer_id peer;
	struct answer *refused = call_peer(c, "peer", &peer);
	json_t *member;

	if (refused)
		return refused;
	if (!core_member_get(n->core, &peer, loop_wall(n->loop), loop_now(n->loop), &m))
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL,
			"list the members: p2posctl member list; list the join requests: p2posctl member pending",
			"that peer is not a member");
	member = member_ip_serialize(n, &m);
	json_object_set_new(member, "why", shape_text(m.why));
	json_object_set_new(member, "since", shape_time(m.since));
	json_object_set_new(member, "evidence", evidence_of(&m));
	json_object_set_new(member, "addresses", addresses_of(n, &peer));
	json_object_set_new(member, "connected", json_boolean(m.conn != 0));
	json_object_set_new(member, "has_snapshot", json_boolean(m.self || m.has_snapshot));
	json_object_set_new(member, "has_other_snapshot", json_boolean(m.has_other));
	json_object_set_new(member, "skew_ms", m.has_skew ? json_integer(m.skew_ms) : json_null());
	return call_ok(c, json_pack("{s:o}", "member", member));
}

static json_t *shape_leave_request(const struct control_node *n, const struct peer_id *member)
{
	const struct invite *by = invites_find_admission(invite_drive_table(n->invites), member, NULL);
	char id[INVITE_ID_SIZE];

	return json_pack("{s:o, s:s*}", "peer_id", shape_peer(member), "invite_id", by ? invite_id(&by->key, id) : NULL);
}

static json_t *leaving(const struct control_node *n)
{
	json_t *list = json_array();
	struct core_member m;
	struct metadata card;

	for (size_t i = 0;
		core_next_member(n->core, &i, CORE_PICK_DESCRIBED, loop_wall(n->loop), loop_now(n->loop), &m);)
		if (core_metadata(n->core, &m.peer, &card) && card.leaves)
			json_array_append_new(list, shape_leave_request(n, &m.peer));
	return list;
}

static json_t *shape_removal(const struct control_node *n)
{
	static const char *const names[] = {[LEASES_HANDOVER_DONE] = "done",
		[LEASES_HANDOVER_OPTIONAL] = "optional",
		[LEASES_HANDOVER_REQUIRED] = "required"};

	return json_pack("{s:b, s:b, s:b, s:s}", "changed", 0, "leaving", 0, "removed", 1, "handover",
		names[lease_drive_check_handover(leases_of(n))]);
}

static void note_leaving(const struct control_node *n)
{
	const struct core_view view = node_read_view(n);

	if (leases_of(n))
		lease_drive_note_leaving(leases_of(n), view.voters - view.voters_online);
}

struct answer *do_MEMBER_LEAVE(struct call *c)
{
	const struct control_node *n = call_node(c);
	bool on = !call_flag(c, "cancel"), is_changed = false;
	struct metadata own;
	struct peer_id self;

	key_pair_peer_id(n->identity, &self);
	if (!core_is_member(n->core, &self) && core_snapshot(n->core) && on)
		return call_ok(c, shape_removal(n));
	if (!core_is_member(n->core, &self))
		return call_fail(c, RPC_ERR_UNCONFIGURED, "this node is not a member, so it cannot leave");
	if (call_flag(c, "check")) {
		on = core_metadata(n->core, &self, &own) && own.leaves;
	} else {
		note_leaving(n);
		is_changed = n->leave(n->arg, on);
	}
	return call_ok(c, json_pack("{s:b, s:b, s:b, s:n}", "changed", is_changed, "leaving", on, "removed", 0, "handover"));
}

struct answer *do_MEMBER_REJECT(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct peer_id peer;
	struct answer *refused = call_peer(c, "peer", &peer);

	if (refused)
		return refused;
	if (!core_join_request_reject(n->core, &peer))
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the join requests: p2posctl member pending",
			"that peer has no pending join request");
	return call_ok(c, json_pack("{s:o}", "peer_id", shape_peer(&peer)));
}

struct answer *do_MEMBER_PENDING(struct call *c)
{
	const struct control_node *n = call_node(c);
	json_t *list = json_array(), *removed = json_array();
	struct join_request k;

	for (size_t i = 0; core_pending_at(n->core, i, &k); i++)
		json_array_append_new(join_request_is_of_removed(&k) ? removed : list, shape_join_request(n, &k));
	return call_ok(c, json_pack("{s:o, s:o, s:o}", "pending", list, "leaving", leaving(n), "removed", removed));
}

struct answer *do_MEMBER_ACCEPT_NAME(struct call *c)
{
	const struct control_node *n = call_node(c);
	const char *name = call_text(c, "name"), *was;
	struct peer_id peer, owner;
	struct answer *refused = call_peer(c, "peer", &peer);
	bool had;

	if (refused)
		return refused;
	if (!metadata_name_is_valid(bytes_str(name)))
		return call_refuse_param(c, "name", "'%.64s' is not a valid name", name);
	if (description_find_named(core_description(n->core), bytes_str(name), &owner) && !peer_id_eq(&owner, &peer))
		return call_fail_with(c, RPC_ERR_PERMISSION_DENIED, NULL,
			"rename it in the description: p2posctl cluster export",
			"an admin has given the name %.64s to another member", name);
	had = core_name_owner(n->core, bytes_str(name), loop_wall(n->loop), &owner) && peer_id_eq(&owner, &peer);
	was = core_name(n->core, &peer);
	if (drive_accept_name(n->drive, name, &peer))
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL,
			"list the members and their names: p2posctl member list",
			"that peer's name is not %.64s%s%s", name, was ? ", but " : "", was ? was : "");
	return call_ok(c, json_pack("{s:b, s:s, s:o}", "changed", !had, "name", name, "peer_id", shape_peer(&peer)));
}

/* ---- history ---- */

/* The database gives evidence of equivocation among the snapshots, so all rows are fetched (there
 * are few, and without their bytes) and as many shown as were asked for. */
struct history_call {
	const struct control *control; /* valid while the ticket is wanted */
	struct ticket *t;
	size_t limit;
	bool with_admins;
};

static json_t *list_admins(const struct control_node *n)
{
	json_t *list = json_array();
	struct admin_summary a;

	for (size_t i = 0; admin_drive_next(n->admins, &i, &a);) {
		if (key_policy_is_revoked(core_key_policy(n->core), &a.admin))
			a.state = ADMIN_REVOKED; /* also if its proof is no longer trusted */
		json_array_append_new(list, json_pack("{s:o, s:o, s:s, s:s}", "peer_id", shape_peer(&a.admin),
			"valid_to", shape_stamp(a.valid_to), "state", admin_state_name(a.state), "role",
			a.is_limited ? ADMIN_ROLE_APPROVER : ADMIN_ROLE));
	}
	return list;
}

static json_t *list_former_names(const struct core *core)
{
	json_t *names = json_object();
	char id[PEER_ID_TEXT_SIZE];
	const struct peer_id *peer;

	for (size_t i = 0; (peer = core_former_member_at(core, i)); i++)
		if (core_last_name(core, peer))
			json_object_set_new(names, peer_id_text(peer, id), json_string(core_last_name(core, peer)));
	return names;
}

static json_t *list_revoked(const struct revoked_keys *set)
{
	struct peer_id *admins = revoked_keys_list(set);
	json_t *list = json_array();

	for (size_t i = 0; i < set->count; i++)
		json_array_append_new(list, shape_peer(&admins[i]));
	free(admins);
	return list;
}

static json_t *describe_dated_ahead(const struct control *c)
{
	const struct snapshot_stamp *s = publish_queue_find_dated_ahead(c);

	if (!s)
		return json_null();
	return json_pack("{s:o, s:o, s:I}", "issued_at", shape_stamp(s->issued_at), "hash", shape_hash(s->hash),
		"reset", (json_int_t)s->reset);
}

static json_t *history_row(const struct core *core, const struct store_row *r)
{
	const struct snapshot *held = core_snapshot(core);
	bool is_revoked =
		revoked_keys_refuses(core_revoked_keys(core), &r->peer, r->stamp.hash, held ? &held->reset : NULL);

	return json_pack("{s:o, s:o, s:I, s:o, s:o, s:o, s:b, s:b}", "issued_at", shape_stamp(r->stamp.issued_at),
		"issuer_peer_id", shape_peer(&r->peer), "members", (json_int_t)r->members, "hash",
		shape_hash(r->stamp.hash), "source", shape_text(r->what), "accepted_at", shape_time(r->at),
		"current", r->is_current ? 1 : 0, "revoked", is_revoked);
}

/* Evidence that has no other list of its instant is no equivocation: its change was lost. */
static bool is_lost(const struct store_row *rows, size_t count, const struct store_row *r)
{
	if (r->kind != STORE_ROW_EVIDENCE)
		return false;
	for (size_t i = 0; i < count; i++)
		if (&rows[i] != r && wall_cmp(rows[i].stamp.issued_at, r->stamp.issued_at) == 0)
			return false;
	return true;
}

static void on_history(void *arg, int err, const struct store_row *rows, size_t count)
{
	struct history_call *h = arg;
	struct ticket *t = h->t;
	size_t limit = h->limit;
	bool with_admins = h->with_admins;
	const struct control *control = h->control;
	const struct core *core;
	json_t *list, *lost;

	free(h);

	if (err || !ticket_is_wanted(t)) {
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
		return;
	}
	core = ticket_node(t)->core;
	list = json_array();
	lost = json_array();
	for (size_t i = 0; i < count; i++)
		if (rows[i].kind == STORE_ROW_SNAPSHOT && json_array_size(list) < limit)
			json_array_append_new(list, history_row(core, &rows[i]));
		else if (is_lost(rows, count, &rows[i]) && json_array_size(lost) < limit)
			json_array_append_new(lost, history_row(core, &rows[i]));
	ticket_ok(t,
		json_pack("{s:o, s:o, s:o, s:o, s:o, s:o?}", "snapshots", list, "lost", lost, "former_names",
			list_former_names(core), "revoked_admins",
			list_revoked(core_revoked_keys(core)), "dated_ahead", describe_dated_ahead(control), "admins",
			with_admins ? list_admins(ticket_node(t)) : NULL));
}

struct answer *do_MEMBER_HISTORY(struct call *c)
{
	struct store_query q = {.snapshots = true, .newest_first = true, .since = WALL_ZERO,
		.until = WALL_ZERO, .limit = STORE_QUERY_ROWS_MAX};
	struct history_call *h;
	uint64_t limit;
	struct answer *answer = call_uint(c, "limit", 1, STORE_SNAPSHOTS_MAX, STORE_SNAPSHOTS_KEPT,
		&limit);

	if (answer)
		return answer;
	h = xcalloc(1, sizeof(*h));
	h->control = call_client(c)->control;
	h->limit = call_flag(c, "all") ? SIZE_MAX : (size_t)limit;
	h->with_admins = call_flag(c, "admins");
	answer = call_later(c, &h->t);
	if (store_query(call_node(c)->store, &q, on_history, h) != 0) {
		ticket_fail(h->t, RPC_ERR_BUSY, NULL);
		free(h);
	}
	return answer;
}

/* ---- export ---- */

static json_t *exported(struct bytes raw, const uint8_t *hash)
{
	json_t *doc = json_loadb((const char *)raw.at, raw.len, 0, NULL);

	/* Parsed once when it was accepted, so it parses again. */
	return json_pack("{s:o, s:o}", "snapshot", doc ? doc : json_null(), "hash",
		shape_hash(hash));
}

static void on_export(struct ticket *t, const struct store_row *row)
{
	ticket_ok(t, exported(row->raw, row->stamp.hash));
}

/* Parsing a large snapshot would hold up the loop. Its text is known to be valid JSON only if p2pos would print it so.
 */
static struct answer *export_held(struct call *c, const struct snapshot *held)
{
	struct buf text = BUF_INIT;
	char hash[SHAPE_HASH_SIZE];
	struct answer *answer;
	struct ticket *t;
	size_t start;

	(void)buf_printf(&text, "{\"hash\":\"%s\",\"snapshot\":", shape_hash_text(held->hash, hash));
	start = text.len;
	if (snapshot_print(&text, held) == 0 && bytes_eq(bytes_from(buf_bytes(&text), start), buf_bytes(&held->raw))) {
		(void)buf_put_str(&text, "}");
		answer = call_later(c, &t);
		ticket_ok_text(t, buf_bytes(&text));
	} else {
		answer = call_ok(c, exported(buf_bytes(&held->raw), held->hash));
	}
	buf_deinit(&text);
	return answer;
}

struct answer *do_MEMBER_EXPORT(struct call *c)
{
	const struct snapshot *held = core_snapshot(call_node(c)->core);
	const char *hash = call_text(c, "hash");
	struct answer *answer;
	struct ticket *t;

	if (!hash && !held)
		return call_fail(c, RPC_ERR_UNCONFIGURED, "this node has no snapshot yet");
	if (!hash)
		return export_held(c, held);
	if (!history_is_hash(hash))
		return call_refuse_param(c, "hash", "must be 6 to 64 hex characters");
	answer = call_later(c, &t);
	history_find(t, hash, on_export);
	return answer;
}

/* ---- verify ---- */

struct answer *do_MEMBER_VERIFY(struct call *c)
{
	const struct control_node *n = call_node(c);
	const struct snapshot *held = core_snapshot(n->core);
	enum snapshot_reason reason;
	struct snapshot s = {0};
	bool valid = false, newer = false;
	json_t *info = json_null();
	struct answer *answer;

	if (snapshot_from_json(call_param(c, "snapshot"), &s, &reason) == 0) {
		reason = rules_judge(n, &s);
		valid = reason == SNAPSHOT_OK;
		if (valid) /* this is how an approver becomes known before its first change */
			admin_drive_add(n->admins, &s.proof);
		if (held && !s.reset.number)
			s.reset = held->reset; /* as it would be taken */
		newer = !held || snapshot_cmp(&s, held) > 0;
		info = shape_snapinfo(&s, NULL);
	}
	answer = call_ok(c,
		json_pack("{s:b, s:b, s:o, s:o, s:o}", "valid", valid ? 1 : 0, "newer",
			newer ? 1 : 0, "detail",
			valid ? json_null() : shape_text(snapshot_reason_name(reason)), "message",
			valid ? json_null() : shape_text(snapshot_reason_text(reason)), "snapshot",
			info));
	snapshot_deinit(&s);
	return answer;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/shape.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/control/effect.h"
#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"

json_t *shape_text(const char *text)
{
	return text && text[0] ? shape_bytes(bytes_str(text)) : json_null();
}

json_t *shape_bytes(struct bytes text)
{
	struct buf safe = BUF_INIT;
	json_t *value;

	if (text.len == 0)
		return json_null();
	(void)text_escape(&safe, text, text.len);
	value = json_string(buf_cstr(&safe));
	buf_deinit(&safe);
	return value;
}

json_t *shape_file_name(const char *name)
{
	json_t *value = name && name[0] ? json_string(name) : NULL;

	return value ? value : shape_text(name);
}

json_t *shape_time(wall_t t)
{
	t.nsec -= t.nsec % NS_PER_MS;
	return shape_stamp(t);
}

json_t *shape_stamp(wall_t t)
{
	char text[RFC3339_SIZE];

	return wall_is_zero(t) ? json_null() : json_string(rfc3339_text(t, text));
}

wall_t shape_wall(const struct control_node *n, mono_t t)
{
	return t.ns == 0 || mono_is_never(t) ? WALL_ZERO : loop_wall_at(n->loop, t);
}

json_t *shape_mono(const struct control_node *n, mono_t t)
{
	return shape_time(shape_wall(n, t));
}

json_t *shape_peer(const struct peer_id *id)
{
	char text[PEER_ID_TEXT_SIZE];

	return peer_id_is_none(id) ? json_null() : json_string(peer_id_text(id, text));
}

json_t *shape_peers(const struct peer_id *ids, size_t count)
{
	json_t *list = json_array();

	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, shape_peer(&ids[i]));
	return list;
}

json_t *shape_addr(const struct maddr *a)
{
	char text[MADDR_TEXT_MAX + 1];

	return a->len == 0 ? json_null() : json_string(maddr_text(a, text));
}

json_t *shape_addrs(const struct maddr *addrs, size_t count)
{
	json_t *list = json_array();

	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, shape_addr(&addrs[i]));
	return list;
}

json_t *shape_announced(const struct control_node *n)
{
	struct maddr addrs[SELF_ADDRS_MAX];
	size_t count = n->self ? self_addrs(n->self, NULL, addrs, SELF_ADDRS_MAX) : 0;

	return shape_addrs(addrs, count);
}

json_t *shape_ms(int64_t ns)
{
	/* Whole microseconds first, so that no digits are printed that nobody measured. */
	return ns <= 0 ? json_null() : json_real((double)((ns + 500) / 1000) / 1000.0);
}

json_t *shape_err(int err)
{
	return err ? json_string(err_text(err)) : json_null();
}

char *shape_hash_text(const uint8_t hash[SNAPSHOT_HASH_BYTES], char to[SHAPE_HASH_SIZE])
{
	return sodium_bin2hex(to, SHAPE_HASH_SIZE, hash, SNAPSHOT_HASH_BYTES);
}

json_t *shape_hash(const uint8_t hash[SNAPSHOT_HASH_BYTES])
{
	char text[SHAPE_HASH_SIZE];

	return json_string(shape_hash_text(hash, text));
}

json_t *shape_snapinfo(const struct snapshot *s, const char *source)
{
	if (!s)
		return json_null();
	return json_pack("{s:o, s:o, s:I, s:o, s:o}", "issued_at", shape_stamp(s->issued_at),
		"issuer_peer_id", shape_peer(&s->issuer), "members", (json_int_t)s->member_count,
		"hash", shape_hash(s->hash), "source", shape_text(source));
}

json_t *shape_snapinfo_now(const struct core_view *view)
{
	return shape_snapinfo(view->snapshot, snapshot_source_name(view->source));
}

json_t *shape_with_voters(const struct core_view *view, json_t *take_object)
{
	json_object_set_new(take_object, "voters", json_integer((json_int_t)view->voters));
	json_object_set_new(take_object, "voters_online", json_integer((json_int_t)view->voters_online));
	return take_object;
}

static const char *member_state(const struct core_member *m)
{
	if (m->self)
		return "self";
	return m->online ? "online" : "offline";
}

/* The identity of a member that is no peer id is the text that the snapshot has for it. */
static json_t *member_id(const struct core_member *m)
{
	return peer_id_is_none(&m->peer) ? shape_text(m->text) : shape_peer(&m->peer);
}

static json_t *dial_error(const struct core_member *m)
{
	char text[128];

	if (m->dial_err == 0 || m->online)
		return json_null();
	(void)snprintf(text, sizeof(text), "%s: %s", core_stage_name(m->dial_stage),
		err_text(m->dial_err));
	return json_string(text);
}

json_t *shape_tags(const struct control_node *n, const struct peer_id *peer)
{
	json_t *tags = description_get_tags(core_description(n->core), peer);

	return tags ? json_copy(tags) : json_object();
}

json_t *shape_relay(const struct maddr *a)
{
	struct peer_id relay;

	return maddr_split_circuit(a, NULL, &relay) ? shape_peer(&relay) : json_null();
}

json_t *shape_network_paths(const struct control_node *n, uint64_t conn)
{
	const struct paths *paths = n->networks ? path_drive_get(n->networks, conn) : NULL;
	json_t *list = json_array();

	for (size_t i = 0; paths && i < paths->count; i++) {
		const struct path *p = &paths->at[i];
		const struct subnet network = subnet_mask(&p->plan.local.address);
		char text[SUBNET_TEXT_SIZE];
		struct maddr remote;

		maddr_from_ip_quic(&p->plan.ends.remote, &remote);
		json_array_append_new(list,
			json_pack("{s:s, s:o, s:o, s:s, s:o, s:b, s:b, s:o}", "network", subnet_text(&network, text),
				"interface", shape_text(p->plan.local.interface), "address", shape_addr(&remote),
				"state", path_state_name(p->state), "since", shape_mono(n, p->since), "active",
				p == paths_get_active(paths), "preferred", p->plan.is_preferred, "rtt_ms",
				p->state == PATH_UP ? shape_ms(p->rtt_ns) : json_null()));
	}
	return list;
}

json_t *shape_add_authors(json_t *object, const char *key, struct bytes list, const struct peer_id *node)
{
	json_t *authors = json_array();
	struct author a;

	for (struct peer_id server = *node; author_list_next(&list, &a, &server); server = *node)
		json_array_append_new(
			authors, author_add_fields(json_pack("{s:o}", "peer_id", shape_peer(&server)), a));
	if (json_array_size(authors) > 0)
		json_object_set(object, key, authors);
	json_decref(authors);
	return object;
}

json_t *shape_member(const struct control_node *n, const struct core_member *m)
{
	struct metadata card = {0};
	struct swarm_conn conn = {0};
	bool connected = m->conn != 0 && n->swarm && swarm_get(n->swarm, m->conn, &conn);
	json_t *member;

	(void)core_metadata(n->core, &m->peer, &card); /* it may have none */
	member = json_pack("{s:o, s:o, s:s, s:o, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o*, s:o, s:b, s:b}",
		"peer_id", member_id(m), "name",
		m->self ? shape_text(n->name) : json_null(), "state", member_state(m), "drained_at",
		shape_time(m->drained_at), "restarting",
		m->is_restarting ? 1 : 0,
		"last_seen_at", shape_time(m->last_seen), "rtt_ms",
		m->has_rtt ? shape_ms(m->rtt_ns) : json_null(), "transport",
		connected ? shape_text(conn.transport) : json_null(), "address",
		shape_addr(connected ? &conn.remote : &m->addr), "relay_peer_id", shape_relay(&conn.remote), "error", dial_error(m), "version",
		shape_bytes(card.version), "tags", shape_tags(n, &m->peer), "claimed_tags",
		description_list_undecided(core_description(n->core), &card), "paths", shape_network_paths(n, m->conn),
		"voting", !m->is_non_voting, "proxied", conn.is_proxied);
	return card.drained_sec ? shape_add_authors(member, "drained_by", card.drained_by, &m->peer) : member;
}

static int by_peer(const void *a, const void *b)
{
	return peer_id_cmp(&((const struct member_ref *)a)->peer, &((const struct member_ref *)b)->peer);
}

bool shape_find_member(const struct control_node *n, const struct member_ref *ref, struct core_member *ret)
{
	const wall_t wall = loop_wall(n->loop);

	if (!peer_id_is_none(&ref->peer))
		return core_member_get(n->core, &ref->peer, wall, loop_now(n->loop), ret);
	return core_member_at(n->core, ref->at, wall, loop_now(n->loop), ret) && peer_id_is_none(&ret->peer);
}

static json_t *serialize_member(const struct control_node *n, const void *ref)
{
	struct core_member m;

	return shape_find_member(n, ref, &m) ? shape_member(n, &m) : NULL;
}

struct long_list shape_members(const struct core_view *view)
{
	struct member_ref *refs = xcalloc(view->members + 1, sizeof(*refs));
	size_t own = 0, count = 0;
	bool is_sorted = true;

	for (size_t i = 0; i < view->members; i++)
		if (peer_id_eq(&view->snapshot->members[i].peer, &view->self))
			refs[own++] = (struct member_ref){view->self, i};
	for (size_t i = 0; i < view->members; i++) {
		struct member_ref *ref = &refs[own + count];

		if (peer_id_eq(&view->snapshot->members[i].peer, &view->self))
			continue;
		*ref = (struct member_ref){view->snapshot->members[i].peer, i};
		is_sorted &= count++ == 0 || by_peer(ref - 1, ref) <= 0;
	}
	if (!is_sorted)
		qsort(refs + own, count, sizeof(*refs), by_peer);
	return (struct long_list){"members", view->members, sizeof(*refs), refs, serialize_member, NULL};
}

/* Up to now, from the first one on that there is. */
static json_t *recent_rtts(const struct control_node *n, const struct recent *r)
{
	int64_t now = loop_now(n->loop).ns / NS_PER_MS / RECENT_SLOT_MS;
	json_t *list = json_array();

	for (int64_t s = now - RECENT_SLOTS + 1; s <= now; s++) {
		uint32_t us = recent_at(r, s);

		if (us || json_array_size(list))
			json_array_append_new(list, shape_ms((int64_t)us * 1000));
	}
	return list;
}

json_t *shape_conn(const struct control_node *n, const struct swarm_conn *c)
{
	return json_pack("{s:o, s:o, s:o, s:o, s:s, s:o, s:o, s:o, s:o, s:o, s:I, s:I, s:I, s:b, s:b}", "peer_id",
		shape_peer(&c->peer), "transport", shape_text(c->transport), "security",
		shape_text(c->security), "muxer", shape_text(c->muxer), "direction",
		c->side == CONN_DIALER ? "out" : "in", "address", shape_addr(&c->remote),
		"relay_peer_id", shape_relay(&c->remote), "since",
		shape_mono(n, c->up_at), "rtt_ms", shape_ms(c->rtt_ns), "rtt_recent_ms", recent_rtts(n, c->rtts), "streams",
		(json_int_t)c->streams_in + c->streams_out, "bytes_in", (json_int_t)c->bytes_in,
		"bytes_out", (json_int_t)c->bytes_out, "member",
		core_is_member(n->core, &c->peer) ? 1 : 0, "proxied", c->is_proxied);
}

json_t *shape_join_request(const struct control_node *n, const struct join_request *k)
{
	const char *name = NULL;
	const struct invite *by = invites_of(invite_drive_table(n->invites), &k->peer, &name);
	char id[INVITE_ID_SIZE];

	return json_pack("{s:o, s:o, s:o, s:o, s:o, s:I, s:o, s:o, s:b, s:b}", "peer_id", shape_peer(&k->peer), "name",
		shape_text(*k->name ? k->name : name), "address", shape_addr(&k->from), "first_seen_at", shape_time(k->first_seen),
		"last_seen_at", shape_time(k->last_seen), "tries", (json_int_t)k->tries, "invitation",
		by ? json_string(invite_id(&by->key, id)) : json_null(), "tags", shape_text(by ? by->tags : NULL),
		"online", effect_is_present(n, &k->peer), "voting",
		invite_drive_is_voting(n->invites, &k->peer));
}

json_t *shape_failed(const struct peer_id *peer, int err)
{
	return json_pack("{s:o, s:s, s:o}", "peer_id", shape_peer(peer), "reason",
		err == P2P_ERR_UNREACHABLE ? "not_connected" : err_name(err), "error",
		err == P2P_ERR_UNREACHABLE ? json_string(
			"it will fetch the snapshot when it reconnects") : shape_err(err));
}

struct record_copy {
	struct peer_id peer, observed_by;
	wall_t last_seen_at;
	bool is_online;
	char *addr; /* NULL if there is none */
};

static json_t *serialize_record(const struct control_node *n, const void *item)
{
	const struct record_copy *r = item;

	(void)n;
	return json_pack("{s:o, s:o, s:o, s:s, s:o}", "peer_id", shape_peer(&r->peer), "last_remote_addr",
		r->addr ? shape_text(r->addr) : json_string(""), "last_seen_at", shape_time(r->last_seen_at),
		"reachability", r->is_online ? "online" : "offline", "observed_by", shape_peer(&r->observed_by));
}

static void release_record(void *item)
{
	free(((struct record_copy *)item)->addr);
}

struct long_list shape_records(const struct status_answer *a)
{
	struct record_copy *copies = xcalloc(a->count + 1, sizeof(*copies));

	for (size_t i = 0; i < a->count; i++) {
		const struct status_record *r = &a->records[i];

		copies[i] = (struct record_copy){r->peer, r->observed_by, r->last_seen_at, r->online,
			r->last_remote_addr && r->last_remote_addr[0] ? xstrdup(r->last_remote_addr) : NULL};
	}
	return (struct long_list){"peers", a->count, sizeof(*copies), copies, serialize_record, release_record};
}

static json_t *number_or_null(int n)
{
	return n > 0 ? json_integer(n) : json_null();
}

json_t *shape_faults(const struct config_report *report, bool errors)
{
	json_t *list = json_array();

	for (unsigned i = 0; i < report->count; i++) {
		const struct config_fault *f = &report->faults[i];

		if (f->is_error == errors)
			json_array_append_new(list,
				json_pack("{s:s, s:s, s:o, s:o}", "pointer", f->pointer, "message",
					f->message, "line", number_or_null(f->line), "column",
					number_or_null(f->column)));
	}
	return list;
}

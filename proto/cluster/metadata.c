/* SPDX-License-Identifier: Apache-2.0 */
/* metadata.c: connects proto/membership/metadata_gossip.h to the connections and to the API of the core. */
#include "proto/cluster/core_parts.h"

static bool accepts_metadata(const struct link *l)
{
	return link_is_member(l) && l->speaks & CORE_SPEAKS_PEERS && gossip_is_supported(&l->gossip);
}

static void send_metadata(struct core *c, struct link *l, const struct buf *json, bool has_own)
{
	if (!accepts_metadata(l))
		return;
	(void)buf_put(&news_link(c, CORE_SEND_METADATA, l, NULL)->bytes, buf_bytes(json));
	if (has_own)
		gossip_note_sent(&c->gossip, &l->gossip);
}

/* Records of other members can wait while the cluster starts. In a mesh, each new connection brings that of its peer.
 */
static bool is_starting(const struct core *c, mono_t now)
{
	return core_is_forming(c, now) || (core_is_mesh(c) && core_is_meeting_voters(c, now));
}

/* In a star, the voters forward each record to all members. The others forward only while they reach no voter. */
static enum gossip_audience flush_records(struct core *c, struct buf *out, mono_t now)
{
	bool is_one_hop = core_is_mesh(c) || core_is_star(c);
	enum gossip_audience audience = gossip_flush(&c->gossip, is_one_hop, is_starting(c, now), out, now);

	if (audience != GOSSIP_TO_SOME || !core_is_star(c))
		return audience;
	return core_is_spoke(c) && c->voters_online > 0 ? GOSSIP_TO_NONE : GOSSIP_TO_ALL;
}

/* A voter needs only the own record of a non-voting member, and would answer a repetition with all records. */
static bool is_up_to_date(const struct core *c, const struct link *l)
{
	return core_is_spoke(c) && !l->peer->is_non_voting && gossip_is_acknowledged(&c->gossip, &l->gossip);
}

void metadata_flush(struct core *c, mono_t now)
{
	struct buf json = BUF_WITH_MAX(PEERS_BYTES_MAX);
	enum gossip_audience audience = flush_records(c, &json, now);
	struct link *to[GOSSIP_FANOUT];

	news_from_membership(c);
	switch (audience) {
	case GOSSIP_TO_NONE: break;
	case GOSSIP_TO_SOME:
		for (size_t n = links_pick(c, to, GOSSIP_FANOUT, CORE_SPEAKS_PEERS, NULL); n > 0; n--)
			send_metadata(c, to[n - 1], &json, false);
		break;
	case GOSSIP_TO_ALL:
		list_each (node, &c->member_links) {
			struct link *l = list_entry(node, struct link, order);

			if (!is_up_to_date(c, l))
				send_metadata(c, l, &json, true);
		}
		break;
	}
	buf_deinit(&json);
}

void metadata_forward_addresses(struct core *c, const struct buf *json)
{
	list_each (node, &c->member_links) {
		struct link *l = list_entry(node, struct link, order);

		if (l->peer->is_non_voting)
			send_metadata(c, l, json, false);
	}
}

void metadata_compare(struct core *c, struct link *l)
{
	struct buf json = BUF_WITH_MAX(PEERS_BYTES_MAX);

	if (accepts_metadata(l) && gossip_encode_comparison(&c->gossip, &json))
		send_metadata(c, l, &json, true);
	buf_deinit(&json);
}

void metadata_load(struct core *c, const struct core_note *notes, size_t count, wall_t wall, mono_t now)
{
	for (size_t i = 0; i < count; i++)
		gossip_load_name(&c->gossip, notes[i].key, notes[i].value, wall);
	gossip_set_description(&c->gossip, c->members.held.granted, wall);
	for (size_t i = 0; i < count; i++)
		gossip_load_record(&c->gossip, notes[i].key, notes[i].value, wall, now);
	news_from_membership(c);
}

void core_set_metadata(struct core *c, const struct metadata *what, wall_t wall, mono_t now)
{
	if (!gossip_publish(&c->gossip, what, wall, now))
		return;
	news_from_membership(c);
	core_settle(c, wall, now);
}

int core_accept_name(struct core *c, struct bytes name, const struct peer_id *peer, wall_t wall)
{
	int err = gossip_accept_name(&c->gossip, name, peer, wall);

	news_from_membership(c);
	return err;
}

bool core_metadata_reply(struct core *c, uint64_t conn, struct buf *out, mono_t now)
{
	const struct link *l = link_find(c, conn);
	bool is_brief = is_starting(c, now) || flood_is_paused(c, now);

	if (!l)
		return false;
	if (core_is_spoke(c) && !l->peer->is_non_voting) /* a voter gets each record from its author */
		is_brief = true;
	gossip_set_dependents(&c->gossip, core_is_hub(c) ? (unsigned)c->members.held.non_voting_count : 0);
	return gossip_encode_response(&c->gossip, &l->gossip, is_brief, out, now);
}

void core_metadata_response(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);

	if (core_peers_in(c, conn, json, wall, now) || !l)
		return;
	gossip_note_response(&l->gossip);
	if (l->inventory.has_all_metadata)
		l->inventory.metadata_at = now;
}

/* ---- queries ---- */

size_t core_count_metadata_acks(const struct core *c, size_t *ret_members)
{
	size_t known = 0;

	*ret_members = 0;
	if (!gossip_find(&c->gossip, &c->self))
		return 0;
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if (!accepts_metadata(l))
			continue;
		++*ret_members;
		known += gossip_is_acknowledged(&c->gossip, &l->gossip);
	}
	return known;
}

wall_t peer_drained_at(const struct peer *p)
{
	return held_metadata_drained_at(*p->metadata);
}

const char *core_name(const struct core *c, const struct peer_id *peer)
{
	return gossip_find_label(&c->gossip, peer);
}

const char *core_last_name(const struct core *c, const struct peer_id *peer)
{
	const char *name = core_name(c, peer);

	return name ? name : former_members_get_name(&c->former, peer);
}

const struct peer_id *core_former_member_at(const struct core *c, size_t i)
{
	return former_members_at(&c->former, i);
}

const char *core_display_name(const struct core *c, const struct peer_id *id, char *to)
{
	const char *label = core_name(c, id);

	return label && !strchr(label, '?') ? label : peer_id_text(id, to);
}

json_t *core_description(const struct core *c)
{
	return c->members.held.granted;
}

const struct peer_id *core_find_description_keeper(const struct core *c)
{
	const struct members *m = &c->members;

	return !m->held.granted && !peer_id_is_none(&m->keeper) && snapshot_is_voter(&m->held, &m->keeper) ? &m->keeper
													   : NULL;
}

void metadata_apply_description(struct core *c, wall_t wall)
{
	gossip_set_description(&c->gossip, c->members.held.granted, wall);
	news_from_membership(c);
}

bool core_metadata(const struct core *c, const struct peer_id *peer, struct metadata *ret)
{
	const struct held_metadata *h = gossip_find(&c->gossip, peer);

	if (!h)
		return false;
	held_metadata_read(h, ret);
	return true;
}

size_t core_named(const struct core *c, struct bytes name, struct peer_id *ret, size_t max)
{
	return gossip_find_named(&c->gossip, name, ret, max);
}

size_t core_short_named(const struct core *c, struct bytes word, wall_t wall, struct peer_id *ret, size_t max)
{
	return gossip_find_short_named(&c->gossip, word, wall, ret, max);
}

bool core_is_former_name(const struct core *c, struct bytes word)
{
	return gossip_is_former_name(&c->gossip, word);
}

bool core_get_former_name(const struct core *c, const struct peer_id *peer, char ret[NODE_NAME_SIZE])
{
	return gossip_get_former_name(&c->gossip, peer, ret);
}

bool core_name_owner(const struct core *c, struct bytes name, wall_t wall, struct peer_id *ret)
{
	return gossip_find_owner(&c->gossip, name, wall, ret);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/observer.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define PACKETS_MAX 1024 /* read at a time and per family */
#define UNUSED_MS   3000 /* after which a socket is closed; by then a takeover is over, which closing would delay */

_Static_assert(PACKET_NOTE_SIZE == TIEBREAKER_NOTE_SIZE && ETH_ALEN == TIEBREAKER_MAC_SIZE, "a request carries a note");

static const int families[] = {AF_INET, AF_INET6};

static void add_target(struct observer *o, struct target *t)
{
	o->targets = xrealloc((void *)o->targets, (o->count + 1) * sizeof(struct target *));
	o->targets[o->count++] = t;
}

struct observer *observer_new(const char *interface, struct mnl_socket *requests, int sender)
{
	struct observer *o = xmalloc(sizeof(*o));

	*o = (struct observer){.requests = requests, .sender = sender, .listeners = {-1, -1}, .probe_at = MONO_NEVER};
	memcpy(o->interface, interface, IF_NAMESIZE);
	for (size_t i = 0; i < OBSERVER_FIRST_ADDRESS; i++)
		add_target(o, &o->hosts[i]);
	return o;
}

void observer_free(struct observer *o)
{
	observer_close_unused(o, MONO_NEVER);
	for (size_t i = 0; i < TURNS; i++)
		turn_release(&o->turns[i]);
	for (size_t i = 0; i < o->count; i++)
		turn_release(&o->targets[i]->turn);
	free(o->own_macs.at);
	free((void *)o->targets);
	free(o);
}

void observer_add_address(struct observer *o, struct target *address)
{
	address->announcer.is_ipv6 = address->ip.family == AF_INET6;
	add_target(o, address);
	o->budget.addresses++;
}

static void outdate_filters(struct observer *o)
{
	o->is_filter_current[0] = o->is_filter_current[1] = false;
}

void observer_set_link(struct observer *o, const struct link_state *link)
{
	if (link->index != o->link.index)
		outdate_filters(o);
	for (size_t i = 0; i < o->count; i++) {
		struct target *t = o->targets[i];

		t->knows_source = false;
		if (link->has_carrier != o->link.has_carrier)
			t->evidence.unanswered = 0;
		if (i >= OBSERVER_FIRST_ADDRESS && !t->conflict.is_unused && mono_is_never(o->probe_at))
			o->probe_at = MONO_ZERO; /* the carrier may have come */
	}
	o->link = *link;
	o->knows_own_macs = false;
}

static bool has_address(const struct target *t, const struct vip *ip)
{
	return t->ip.size == ip->size && memcmp(t->ip.bytes, ip->bytes, ip->size) == 0;
}

/* From the end, so that a host which is also the tiebreaker has one body of evidence. */
struct target *observer_find_target(const struct observer *o, const struct vip *ip)
{
	for (size_t i = o->count; i-- > 0;)
		if (has_address(o->targets[i], ip))
			return o->targets[i];
	return NULL;
}

void observer_set_host(struct observer *o, size_t index, const struct vip *ip)
{
	if (has_address(&o->hosts[index], ip))
		return;
	turn_release(&o->hosts[index].turn);
	o->hosts[index] = (struct target){.ip = *ip};
	outdate_filters(o);
}

/* ---- receiving ---- */

static bool attach_filter(struct observer *o, int fd, int family)
{
	const struct target *shared[] = {o->targets[OBSERVER_FIRST_ADDRESS], o->noted};
	struct packet_filter f = {.family = family,
		.claimed = (const struct vip **)xcalloc(o->count, sizeof(struct vip *)),
		.count = o->count,
		.requested = o->noted ? &o->noted->ip : NULL};
	bool is_attached;

	for (size_t i = 0; i < o->count; i++)
		f.claimed[i] = &o->targets[i]->ip;
	for (size_t i = 0; i < 2; i++)
		if (shared[i] && shared[i]->evidence.owners.count > 0)
			mac_set_add(&f.senders, shared[i]->evidence.owners.at[0]);
	is_attached = packet_listen(fd, o->link.index, &f);
	free((void *)f.claimed);
	return is_attached;
}

bool observer_listen(struct observer *o, int family)
{
	size_t i = family == AF_INET6;

	if (!o->link.index)
		return false;
	if (o->listeners[i] < 0) {
		o->listeners[i] = packet_open();
		o->is_filter_current[i] = false;
	}
	if (o->listeners[i] >= 0 && !o->is_filter_current[i])
		o->is_filter_current[i] = attach_filter(o, o->listeners[i], family);
	o->listened_at[i] = (mono_t){process_now()};
	return o->is_filter_current[i];
}

/* A socket for IPv6 runs its filter for every IPv6 packet of the interface. */
void observer_close_unused(struct observer *o, mono_t now)
{
	for (size_t i = 0; i < 2; i++)
		if (o->listeners[i] >= 0 && mono_reached(mono_add_ms(o->listened_at[i], UNUSED_MS), now)) {
			close(o->listeners[i]);
			o->listeners[i] = -1;
		}
}

static bool is_own_mac(struct observer *o, const uint8_t mac[ETH_ALEN])
{
	if (!o->knows_own_macs)
		o->knows_own_macs = link_list_macs(o->requests, &o->own_macs) == 0;
	for (size_t i = 0; i < o->own_macs.count; i++)
		if (memcmp(o->own_macs.at[i], mac, ETH_ALEN) == 0)
			return true;
	return false;
}

static void record_claim(struct observer *o, const struct packet *p, mono_t now)
{
	struct target *t = observer_find_target(o, &p->ip), *first = o->targets[OBSERVER_FIRST_ADDRESS];
	bool is_reply = p->kind == PACKET_REPLY, is_owner = t && t == o->noted;

	if (t) {
		const struct mac_set before = t->evidence.owners;

		evidence_note_claim(&t->evidence, p->sender, is_reply, now);
		if ((t == first || t == o->noted) && memcmp(before.at[0], t->evidence.owners.at[0], ETH_ALEN) != 0)
			outdate_filters(o);
	}
	if (is_reply)
		(void)evidence_note_other_reply(&first->evidence, p->sender, now);
	if (is_reply && o->noted)
		is_owner |= evidence_note_other_reply(&o->noted->evidence, p->sender, now);
	if (o->tiebreaker && is_owner)
		tiebreaker_hear_owner(o->tiebreaker, p->sender, now);
	if (o->tiebreaker && is_reply && t == o->targets[OBSERVER_TIEBREAKER])
		tiebreaker_hear_reply(o->tiebreaker);
}

/* Returns whether the sender says that it has the address. */
static bool record_note(struct observer *o, const struct packet *p, mono_t now)
{
	struct tiebreaker_note note;

	if (!o->noted || !has_address(o->noted, &p->ip) || !tiebreaker_decode_note(p->note, &note))
		return false;
	if (o->tiebreaker)
		tiebreaker_hear_note(o->tiebreaker, p->sender, &note, now);
	return note.role >= TIEBREAKER_SERVING;
}

bool observer_receive(struct observer *o)
{
	bool hears_owner = false;
	struct packet p;

	for (size_t i = 0; i < 2; i++)
		for (int n = 0; o->listeners[i] >= 0 && n < PACKETS_MAX && packet_read(o->listeners[i], families[i], &p); n++)
			if (p.kind == PACKET_REQUEST)
				hears_owner |= record_note(o, &p, (mono_t){process_now()});
			else if (p.kind != PACKET_IGNORED && !is_own_mac(o, p.sender))
				record_claim(o, &p, (mono_t){process_now()});
	return hears_owner;
}

/* ---- sending ---- */

/* For IPv4 it is in the part of 169.254.0.0/16 that no host may choose (RFC 3927, 2.1). For IPv6 see RFC 4291, 2.5.1. */
static struct vip derive_link_local(const uint8_t m[ETH_ALEN], int family)
{
	if (family == AF_INET)
		return (struct vip){.bytes = {169, 254, 255, (uint8_t)(1 + m[5] % 254)}};
	return (struct vip){.bytes = {0xfe, 0x80, [8] = (uint8_t)(m[0] ^ 2), m[1], m[2], 0xff, 0xfe, m[3], m[4], m[5]}};
}

/* A request from a virtual IP claims it, so that is only for an interface without an address of its own. */
static struct vip choose_source(struct observer *o, struct target *t, enum ask_kind kind, mono_t now)
{
	if (!t->knows_source)
		t->knows_source = link_find_source(o->requests, &t->ip, o->link.index, &t->source) == 0;
	if (t->source.size > 0)
		return t->source;
	for (size_t i = OBSERVER_FIRST_ADDRESS; i < o->count && kind == ASK_HOST; i++)
		if (o->targets[i]->ip.family == t->ip.family && mono_before(now, o->targets[i]->held_until))
			return o->targets[i]->ip;
	return derive_link_local(o->link.mac, t->ip.family);
}

bool observer_ask(struct observer *o, struct target *t, enum ask_kind kind, const uint8_t *note)
{
	/* ARP without a source is answered whatever the owner's routes and rp_filter say. Neighbor discovery without one is
	 * answered to all nodes, which does not show that the holder reaches this server. */
	bool has_source = kind == ASK_HOST || (kind == ASK_OWNER && t->ip.family == AF_INET6);
	mono_t now = {process_now()};
	struct vip source;

	if (!o->link.has_carrier || !observer_listen(o, t->ip.family))
		return false;
	if (has_source)
		source = choose_source(o, t, kind, now);
	if (!packet_ask(o->sender, &o->link, has_source ? &source : NULL, &t->ip, note))
		return false;
	evidence_note_request(&t->evidence, now);
	return true;
}

bool observer_share_request(struct observer *o, struct target *t, enum ask_kind kind, struct turn *turn, int64_t period_ms)
{
	const size_t family = t->ip.family == AF_INET6;
	struct turn_job job = {"host", o->link.index, t->ip.bytes, t->ip.size, period_ms};
	mono_t now = {process_now()};

	if (kind == ASK_OWNER && t->evidence.owners.count == 0)
		return false;
	if (kind == ASK_OWNER)
		job = (struct turn_job){
			family ? "holder6" : "holder4", o->link.index, t->evidence.owners.at[0], ETH_ALEN, period_ms};
	if (turn_take(turn, &job, now))
		return false;
	if (o->listeners[family] < 0 || !o->is_filter_current[family]) /* the answer may have been missed */
		return false;
	o->listened_at[family] = now;
	evidence_share_request(&t->evidence, turn_find_start(period_ms, now));
	return true;
}

mono_t observer_announce(struct observer *o, struct target *address, mono_t now)
{
	struct announcer *a = &address->announcer;
	const struct turn_job refresh = {a->is_ipv6 ? "refresh6" : "refresh4", o->link.index, NULL, 0, ANNOUNCER_REFRESH_MS};

	if (!mono_before(now, address->held_until) || !o->link.has_carrier || !o->link.has_neighbors)
		return MONO_NEVER;
	if (mono_before(now, a->due_at))
		return a->due_at;
	if (announcer_is_refreshing(a) && !turn_take(&o->turns[a->is_ipv6 ? TURN_REFRESH_V6 : TURN_REFRESH_V4], &refresh, now)) {
		announcer_skip_refresh(a, now);
		return a->due_at;
	}
	if (!budget_take(&o->budget, BUDGET_ANNOUNCEMENT, now))
		return mono_add_ms(now, BUDGET_TICK_MS);
	packet_announce(o->sender, &o->link, o->interface, &address->ip);
	announcer_note_sent(a, now);
	return a->due_at;
}

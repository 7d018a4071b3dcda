/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/discover/mdns.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/io/multicast.h"
#include "daemon/sys/log.h"
#include "proto/base/mem.h"
#include "proto/libp2p/mdns.h"

struct segment {
	struct mdns_discovery *n;
	struct multicast_link link;
	struct multicast_socket *sock; /* NULL: it could not be opened */
	struct mdns_schedule schedule;
};

struct mdns_discovery {
	struct mdns_discovery_opts o;
	char label[MDNS_LABEL_BYTES + 1];
	struct timer timer;
	size_t count;
	struct segment *at[MULTICAST_LINKS_MAX]; /* owned */
	struct mdns_packet packet;
};

/* ---- sending ---- */

static bool is_on_link(const struct multicast_link *link, const struct maddr *addr)
{
	struct maddr_ip ip;

	if (maddr_to_ip(addr, &ip))
		return false;
	for (size_t i = 0; i < link->ip_count; i++)
		if (link->ips[i].family == ip.family && memcmp(link->ips[i].ip, ip.ip, sizeof(ip.ip)) == 0)
			return true;
	return false;
}

static void send_response(const struct segment *s, uint32_t ttl_sec)
{
	const struct mdns_discovery_opts *o = &s->n->o;
	struct maddr all[SELF_ADDRS_MAX], here[SELF_ADDRS_MAX];
	size_t count = self_addrs(o->self, NULL, all, SELF_ADDRS_MAX);
	struct mdns_self self = {.label = s->n->label, .peer = self_peer(o->self), .addrs = here, .ttl_sec = ttl_sec};
	struct buf packet = BUF_INIT;
	struct cluster_note cluster;
	char note[CLUSTER_NOTE_SIZE];

	_Static_assert(CLUSTER_NOTE_SIZE <= MDNS_NOTE_MAX, "it fits beside the addresses");
	for (size_t i = 0; i < count; i++)
		if (is_on_link(&s->link, &all[i]))
			here[self.addr_count++] = all[i];
	self.host = &s->link.ips[0]; /* its port is 0, since there is no single service */
	if (o->cluster(o->arg, &cluster))
		self.note = cluster_note_text(&cluster, note);
	if (mdns_encode_response(&packet, &self) == 0)
		multicast_send(s->sock, buf_bytes(&packet));
	buf_deinit(&packet);
}

static void send_query(const struct segment *s)
{
	struct buf packet = BUF_INIT;

	(void)mdns_encode_query(&packet); /* unbounded buffer */
	multicast_send(s->sock, buf_bytes(&packet));
	buf_deinit(&packet);
}

static void set_timer(struct mdns_discovery *n)
{
	mono_t at = MONO_NEVER;

	for (size_t i = 0; i < n->count; i++)
		if (n->at[i]->sock)
			at = mono_min(at, mdns_schedule_deadline(&n->at[i]->schedule));
	loop_timer_set(n->o.loop, &n->timer, at);
}

static void on_timer(void *arg, mono_t now)
{
	struct mdns_discovery *n = arg;

	for (size_t i = 0; i < n->count; i++) {
		struct segment *s = n->at[i];

		if (s->sock && mdns_take_due_query(&s->schedule, n->o.rng, now))
			send_query(s);
		if (s->sock && mdns_take_due_response(&s->schedule, now))
			send_response(s, MDNS_TTL_SEC);
	}
	set_timer(n);
}

/* ---- receiving ---- */

/* Our own query is looped back and answered like any other, which announces a new node to the link. The source port of
 * a response is not checked: rust-libp2p uses any port, and only packets sent to the group on this link arrive here. */
static void on_packet(void *arg, struct bytes packet)
{
	struct segment *s = arg;
	struct mdns_discovery *n = s->n;
	struct mdns_packet *p = &n->packet;

	if (mdns_parse(packet, n->label, p))
		return;
	if (p->asks) {
		mdns_schedule_response(&s->schedule, n->o.rng, loop_now(n->o.loop));
		set_timer(n);
	}
	for (size_t i = 0; i < p->found_count; i++)
		if (!p->found[i].is_gone && !peer_id_eq(&p->found[i].peer, self_peer(n->o.self)))
			n->o.on_addr(n->o.arg, &p->found[i].peer, &p->found[i].addr, p->note);
}

/* ---- links ---- */

static void segment_free(struct segment *s)
{
	multicast_close(s->sock);
	free(s);
}

static void segment_open(struct mdns_discovery *n, const struct multicast_link *link)
{
	struct segment *s = xcalloc(1, sizeof(*s));
	struct maddr_ip group;
	struct maddr text;
	int err;

	s->n = n;
	s->link = *link;
	(void)maddr_parse(
		link->family == 4 ? BYTES_LIT("/ip4/" MDNS_GROUP_4 "/udp/1") : BYTES_LIT("/ip6/" MDNS_GROUP_6 "/udp/1"),
		&text); /* a valid constant */
	(void)maddr_to_ip(&text, &group);
	group.port = MDNS_PORT;
	err = multicast_open(n->o.loop, link, &group, on_packet, s, &s->sock);
	if (err)
		log_warn("BOOTSTRAP", "mdns_failed", kv_uint("interface", link->index), kv_uint("family", link->family),
			kv_err("reason", err));
	mdns_schedule_init(&s->schedule, loop_now(n->o.loop));
	n->at[n->count++] = s;
}

static bool is_same_link(const struct multicast_link *a, const struct multicast_link *b)
{
	if (a->index != b->index || a->family != b->family || a->ip_count != b->ip_count)
		return false;
	for (size_t i = 0; i < a->ip_count; i++)
		if (memcmp(a->ips[i].ip, b->ips[i].ip, sizeof(a->ips[i].ip)) != 0 || a->bits[i] != b->bits[i])
			return false;
	return true;
}

void mdns_discovery_scan_links(struct mdns_discovery *n)
{
	struct multicast_link links[MULTICAST_LINKS_MAX];
	size_t count = multicast_list_links(links), kept = 0;

	for (size_t i = 0; i < n->count; i++) {
		size_t k = 0;

		while (k < count && !is_same_link(&links[k], &n->at[i]->link))
			k++;
		if (k == count) {
			segment_free(n->at[i]);
			continue;
		}
		links[k] = links[--count];
		n->at[kept++] = n->at[i];
	}
	n->count = kept;
	for (size_t i = 0; i < count; i++)
		segment_open(n, &links[i]);
	set_timer(n);
}

void mdns_discovery_query(struct mdns_discovery *n)
{
	for (size_t i = 0; i < n->count; i++)
		mdns_schedule_init(&n->at[i]->schedule, loop_now(n->o.loop));
	set_timer(n);
}

struct mdns_discovery *mdns_discovery_new(const struct mdns_discovery_opts *opts)
{
	struct mdns_discovery *n = xcalloc(1, sizeof(*n));

	n->o = *opts;
	n->timer = TIMER(on_timer, n);
	mdns_new_label(opts->rng, n->label);
	mdns_discovery_scan_links(n);
	return n;
}

void mdns_discovery_free(struct mdns_discovery *n)
{
	if (!n)
		return;
	loop_timer_stop(n->o.loop, &n->timer);
	for (size_t i = 0; i < n->count; i++) {
		if (n->at[i]->sock)
			send_response(n->at[i], 0);
		segment_free(n->at[i]);
	}
	free(n);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* listener.c: doors, and the two questions asked at each: is the source too fast, is a slot free.
 * Both are answered before anything is allocated for the newcomer. */
#include "daemon/net/listener.h"

#include <stdlib.h>

#include "daemon/net/buckets.h"
#include "daemon/net/slots.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/mesh/close_reason.h"
#include "proto/multi/ip.h"
#include "proto/tls/web_cert.h"

#define ANY_PORT_TRIES 8 /* for a port number that is free for both, where any will do */

struct door {
	struct maddr_ip asked; /* the bound port may differ */
	struct tcp_listener *tcp; /* NULL: none */
	struct quic_port *quic;   /* NULL: none */
	bool is_wss;              /* over TCP alone */
};

struct listener {
	struct listener_opts opts;
	struct loop *loop;
	struct swarm_stats *stats;
	struct buckets *buckets;
	struct buckets *claimed; /* of sources that nobody has proven yet */
	struct slots slots;
	unsigned slot_in_hand; /* taken in on_knock(), meant for the on_accept() that follows */
	struct {
		uint64_t conn; /* who holds it; 0 = nobody */
	} holder[SLOTS_MAX];
	struct door door[LISTEN_DOORS_MAX];
	size_t door_count;
	struct web_cert *cert; /* held; of the doors with is_wss */
};

static bool is_known(const struct listener *l, const struct maddr_ip *remote)
{
	return l->opts.is_known_source && l->opts.is_known_source(l->opts.arg, remote);
}

static bool is_in_time(struct listener *l, const struct maddr_ip *remote)
{
	if ((is_known(l, remote) ? buckets_take_known : buckets_take)(l->buckets, remote, loop_now(l->loop)))
		return true;
	l->stats->refused_bucket++;
	return false;
}

/* Takes a slot for the on_accept() that follows. */
static bool take_slot(struct listener *l, const struct maddr_ip *remote)
{
	switch (slots_take(&l->slots, remote, is_known(l, remote), swarm_rng(l->opts.swarm), &l->slot_in_hand)) {
	case SLOT_GRANTED:
		return true;
	case SLOT_FULL:
		l->stats->refused_slots++;
		return false;
	case SLOT_SOURCE_FULL:
		l->stats->refused_source++;
		return false;
	case SLOT_EARLY_DROP:
		l->stats->refused_early++;
		return false;
	}
	return false;
}

static bool on_knock(void *arg, const struct maddr_ip *remote)
{
	struct listener *l = arg;

	return is_in_time(l, remote) && take_slot(l, remote);
}

static enum quic_door_answer on_quic_knock(void *arg, const struct maddr_ip *remote,
	bool is_validated)
{
	struct listener *l = arg;
	mono_t now = loop_now(l->loop);

	if (!is_validated &&
		(l->slots.used + 1 >= LISTEN_RETRY_FROM || !buckets_take(l->claimed, remote, now)))
		return QUIC_DOOR_RETRY;
	if (is_validated && !is_in_time(l, remote))
		return QUIC_DOOR_SHUT;
	return take_slot(l, remote) ? QUIC_DOOR_OPEN : QUIC_DOOR_SHUT;
}

static void on_half_open_over(void *arg, uint64_t conn)
{
	struct listener *l = arg;

	for (unsigned i = 0; i < SLOTS_MAX; i++) {
		if (l->holder[i].conn != conn)
			continue;
		l->holder[i].conn = 0;
		slots_give(&l->slots, i);
		return;
	}
}

/* Who holds the slot that was taken a moment ago; 0: nobody after all. */
static void give_slot_to(struct listener *l, uint64_t conn)
{
	if (conn)
		l->holder[l->slot_in_hand].conn = conn;
	else
		slots_give(&l->slots, l->slot_in_hand);
}

static void on_accept(void *arg, struct flow *take_flow, const struct maddr_ip *remote,
	const struct maddr_ip *local)
{
	struct listener *l = arg;
	struct swarm_birth birth = {.arg = l, .on_half_open_over = on_half_open_over};

	give_slot_to(l, swarm_take(l->opts.swarm, take_flow, CONN_LISTENER, NULL, remote, local,
				&birth));
}

static void on_wss_accept(void *arg, struct flow *take_flow, const struct maddr_ip *remote,
	const struct maddr_ip *local)
{
	struct listener *l = arg;
	struct swarm_birth birth = {.web = l->cert, .arg = l, .on_half_open_over = on_half_open_over};

	give_slot_to(l, swarm_take(l->opts.swarm, take_flow, CONN_LISTENER, NULL, remote, local,
				&birth));
}

static void on_quic_accept(void *arg, struct quic_port *port, struct quic_conn *take_conn,
	const struct datagram_path *path)
{
	struct listener *l = arg;
	struct swarm_birth birth = {.arg = l, .on_half_open_over = on_half_open_over};

	give_slot_to(l, take_conn ? swarm_take_quic(l->opts.swarm, port, take_conn, CONN_LISTENER,
					    NULL, path, &birth)
				  : 0);
}

static void on_starved(void *arg)
{
	struct listener *l = arg;

	l->stats->starved++;
}

static const struct tcp_listen_handler tcp_door = {on_knock, on_accept, on_starved};
static const struct tcp_listen_handler wss_door = {on_knock, on_wss_accept, on_starved};
static const struct quic_door quic_door = {on_quic_knock, on_quic_accept};

static void punish_churn(struct listener *l, const struct swarm_conn *c, enum close_reason reason)
{
	struct maddr_ip ip;

	if ((reason == CLOSE_YAMUX_CHURN || reason == CLOSE_QUIC_CHURN) && maddr_to_ip(&c->remote, &ip) == 0)
		listener_punish(l, &ip, LISTEN_CHURN_MS);
}

static void on_gone(void *arg, const struct swarm_conn *c, enum swarm_end how, int err,
	const char *why)
{
	(void)how;
	(void)err;
	punish_churn(arg, c, close_reason_parse(why));
}

struct listener *listener_new(const struct listener_opts *opts)
{
	struct listener *l = xcalloc(1, sizeof(*l));

	l->opts = *opts;
	l->loop = swarm_loop(opts->swarm);
	l->stats = swarm_counters(opts->swarm);
	l->buckets = buckets_new();
	l->claimed = buckets_new();
	slots_init(&l->slots);
	swarm_watch(opts->swarm, &(struct swarm_watch){.arg = l, .on_gone = on_gone});
	return l;
}

static void shut(struct door *d)
{
	tcp_listener_close(d->tcp);
	if (d->quic)
		quic_port_shut(d->quic);
	*d = (struct door){0};
}

static void close_door(struct listener *l, size_t i)
{
	shut(&l->door[i]);
	l->door[i] = l->door[--l->door_count];
}

void listener_free(struct listener *l)
{
	if (!l)
		return;
	while (l->door_count)
		close_door(l, l->door_count - 1);
	for (unsigned i = 0; i < SLOTS_MAX; i++)
		if (l->holder[i].conn)
			swarm_forget_birth(l->opts.swarm, l->holder[i].conn);
	web_cert_release(l->cert);
	buckets_free(l->buckets);
	buckets_free(l->claimed);
	free(l);
}

static int open_wss(struct listener *l, const struct maddr_ip *addr, struct door *ret)
{
	struct door d = {.asked = *addr, .is_wss = true};
	int err = tcp_listen(l->loop, addr, &wss_door, l, &d.tcp);

	if (!err)
		*ret = d;
	return err;
}

/* Both on one port number: TCP's, when any will do. */
static int open_both(struct listener *l, const struct maddr_ip *addr, struct door *ret)
{
	struct door d = {.asked = *addr};
	struct maddr_ip at = *addr;
	int err = 0;

	if (!l->opts.no_tcp)
		err = tcp_listen(l->loop, addr, &tcp_door, l, &d.tcp);
	if (d.tcp)
		tcp_listener_addr(d.tcp, &at);
	if (!err && quic_ports_are_on(l->opts.ports))
		err = quic_port_listen(l->opts.ports, &at, &quic_door, l, &d.quic);
	if (err)
		shut(&d);
	else
		*ret = d;
	return err;
}

static int open_door(struct listener *l, const struct maddr_ip *addr, bool is_wss, struct door *ret)
{
	int err = P2P_ERR_BUSY;

	for (int i = 0; i < (addr->port ? 1 : ANY_PORT_TRIES) && err == P2P_ERR_BUSY; i++)
		err = (is_wss ? open_wss : open_both)(l, addr, ret);
	return err;
}

static bool is_same(const struct maddr_ip *a, const struct maddr_ip *b)
{
	return a->family == b->family && a->port == b->port && memcmp(a->ip, b->ip, 16) == 0;
}

static bool is_open(const struct listener *l, const struct maddr_ip *addr, bool is_wss)
{
	for (size_t i = 0; i < l->door_count; i++)
		if (l->door[i].is_wss == is_wss && is_same(&l->door[i].asked, addr))
			return true;
	return false;
}

static bool is_among(const struct maddr_ip *addrs, size_t count, const struct maddr_ip *addr)
{
	for (size_t i = 0; i < count; i++)
		if (is_same(&addrs[i], addr))
			return true;
	return false;
}

static bool is_unwanted(const struct door *d, bool is_wss, const struct maddr_ip *addrs, size_t count)
{
	return d->is_wss == is_wss && !is_among(addrs, count, &d->asked);
}

static void retire(const struct door *d, bool is_retiring)
{
	if (d->tcp)
		tcp_listener_retire(d->tcp, is_retiring);
	if (d->quic)
		quic_port_retire(d->quic, is_retiring);
}

/* IPv6 may be switched off. The default "[::]:4100" is then no reason to fail. */
static bool may_be_missing(const struct maddr_ip *addr, size_t count)
{
	return addr->family == 6 && count > 1 && ip_is_any(addr);
}

/* The new sockets are opened before any old one is closed, so a failure changes nothing. */
static int set(struct listener *l, bool is_wss, const struct maddr_ip *addrs, size_t count,
	struct maddr_ip *ret_failed)
{
	struct door opened[LISTEN_ADDRS_MAX];
	size_t opened_count = 0;
	int err = 0;

	if (count > LISTEN_ADDRS_MAX)
		return P2P_ERR_FULL;
	for (size_t i = 0; i < l->door_count; i++)
		retire(&l->door[i], is_unwanted(&l->door[i], is_wss, addrs, count));
	for (size_t i = 0; i < count && !err; i++) {
		if (is_open(l, &addrs[i], is_wss) || is_among(addrs, i, &addrs[i]))
			continue;
		err = open_door(l, &addrs[i], is_wss, &opened[opened_count]);
		if (!err)
			opened_count++;
		else if (err == P2P_ERR_UNREACHABLE && may_be_missing(&addrs[i], count))
			err = 0;
		else if (ret_failed)
			*ret_failed = addrs[i];
	}
	for (size_t i = l->door_count; i-- > 0;) {
		retire(&l->door[i], false);
		if (!err && is_unwanted(&l->door[i], is_wss, addrs, count))
			close_door(l, i);
	}
	for (size_t i = 0; i < opened_count; i++) {
		if (err)
			shut(&opened[i]);
		else
			l->door[l->door_count++] = opened[i];
	}
	return err;
}

bool listener_is_open(const struct listener *l, const struct maddr_ip *addr)
{
	return is_open(l, addr, false);
}

bool listener_find_difference(
	const struct listener *l, const struct maddr_ip *addrs, size_t count, struct maddr_ip *ret)
{
	for (size_t i = 0; i < count; i++) {
		if (is_open(l, &addrs[i], false) || may_be_missing(&addrs[i], count))
			continue;
		*ret = addrs[i];
		return true;
	}
	for (size_t i = 0; i < l->door_count; i++) {
		if (!is_unwanted(&l->door[i], false, addrs, count))
			continue;
		*ret = l->door[i].asked;
		return true;
	}
	return false;
}

int listener_set(struct listener *l, const struct maddr_ip *addrs, size_t count,
	struct maddr_ip *ret_failed)
{
	return set(l, false, addrs, count, ret_failed);
}

int listener_set_wss(struct listener *l, struct web_cert *cert, const struct maddr_ip *addrs, size_t count,
	struct maddr_ip *ret_failed)
{
	if (cert)
		(void)web_cert_hold(cert);
	web_cert_release(l->cert);
	l->cert = cert;
	return set(l, true, addrs, cert && !l->opts.no_tcp ? count : 0, ret_failed);
}

size_t listener_doors(const struct listener *l, struct listen_door *ret, size_t max)
{
	size_t count = 0;

	for (; count < l->door_count && count < max; count++) {
		const struct door *d = &l->door[count];

		ret[count] = (struct listen_door){
			.has_tcp = d->tcp && !d->is_wss, .has_quic = d->quic, .has_wss = d->is_wss};
		if (d->tcp)
			tcp_listener_addr(d->tcp, &ret[count].ip);
		else
			quic_port_addr(d->quic, &ret[count].ip);
	}
	return count;
}

size_t listener_unproven(const struct listener *l)
{
	return l->slots.used;
}

size_t listener_sources(const struct listener *l)
{
	size_t proven = buckets_count(l->buckets), claimed = buckets_count(l->claimed);

	return proven > claimed ? proven : claimed;
}

void listener_punish(struct listener *l, const struct maddr_ip *source, int64_t ms)
{
	buckets_punish(l->buckets, source, ms, loop_now(l->loop));
	buckets_punish(l->claimed, source, ms, loop_now(l->loop));
}

int listener_dial(struct listener *l, uint16_t port, const struct maddr_ip *to, int64_t timeout_ms,
	tcp_dialled_fn *on_done, void *arg, struct tcp_dial **ret)
{
	for (size_t i = 0; i < l->door_count; i++)
		if (l->door[i].tcp && !l->door[i].is_wss && l->door[i].asked.family == to->family)
			return tcp_dial_from(l->door[i].tcp, port, to, timeout_ms, on_done, arg, ret);
	return P2P_ERR_UNSUPPORTED;
}

const char *listener_error_text(int err)
{
	switch (err) {
	case P2P_ERR_BUSY: return "the port is in use by another program";
	case P2P_ERR_DENIED: return "permission denied: ports below 1024 require CAP_NET_BIND_SERVICE";
	case P2P_ERR_UNREACHABLE: return "this address family is disabled on this host";
	default: return err_text(err);
	}
}

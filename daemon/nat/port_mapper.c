/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/nat/port_mapper.h"

#include <stdlib.h>

#include "daemon/io/aside.h"
#include "daemon/io/gateway.h"
#include "daemon/io/udp_source.h"
#include "daemon/io/upnp.h"
#include "daemon/io/uv_udp.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

struct router {
	struct router_opts o;
	struct portmap map;
	struct udp_socket *udp; /* NULL: nothing is wanted, or there is no router */
	struct timer timer;
	struct buf out;
	struct errand *errand;    /* UPnP is being spoken; NULL: it is not */
	char url[UPNP_URL_SIZE]; /* of the router that speaks it */
};

static void send_out(struct router *r)
{
	const struct datagram_train train = {
		.path = {.remote = r->map.router, .local = r->map.client}, .ecn = ECN_NONE, .segment = r->out.len};

	udp_send(r->udp, &train, buf_bytes(&r->out));
}

/* ---- UPnP ---- */

struct errand {
	struct router *r; /* NULL: nobody waits for it any more */
	struct upnp_errand e;
};

static void go_on(struct router *r);

static void on_work(void *arg)
{
	struct errand *x = arg;

	upnp_run(&x->e);
}

static void on_done(void *arg)
{
	struct errand *x = arg;
	struct router *r = x->r;

	if (r) {
		r->errand = NULL;
		memcpy(r->url, x->e.url, sizeof(r->url));
		if (portmap_finish_upnp(&r->map, &x->e.ip, x->e.ports, x->e.count, loop_now(r->o.loop)))
			r->o.on_changed(r->o.arg);
		go_on(r);
	}
	free(x);
}

static struct errand *errand_new(struct router *r)
{
	struct errand *x = xcalloc(1, sizeof(*x));

	x->e.client = r->map.client;
	return x;
}

static void ask_by_upnp(struct router *r)
{
	struct portmap_upnp_port ports[PORTMAP_PORTS_MAX];
	size_t count = r->errand ? 0 : portmap_begin_upnp(&r->map, ports, loop_now(r->o.loop));

	if (!count)
		return;
	r->errand = errand_new(r);
	r->errand->r = r;
	r->errand->e.count = count;
	memcpy(r->errand->e.ports, ports, count * sizeof(ports[0]));
	aside(r->o.loop, on_work, on_done, r->errand);
}

/* Its end is not waited for, but by the end of the process. */
static void end_upnp(struct router *r)
{
	struct errand *x = errand_new(r);

	x->e.is_end = true;
	memcpy(x->e.url, r->url, sizeof(r->url));
	for (size_t i = 0; r->map.protocol == PORTMAP_UPNP && i < r->map.count; i++)
		if (r->map.ports[i].outside.family)
			x->e.ports[x->e.count++] =
				(struct portmap_upnp_port){r->map.ports[i].is_udp, r->map.ports[i].inside, r->map.ports[i].outside.port, NULL};
	if (x->e.count)
		aside(r->o.loop, on_work, on_done, x);
	else
		free(x);
}

/* ---- all of them ---- */

static void go_on(struct router *r)
{
	if (!r->udp)
		return;
	while (portmap_send(&r->map, &r->out, loop_now(r->o.loop)))
		send_out(r);
	ask_by_upnp(r);
	loop_timer_set(r->o.loop, &r->timer, portmap_deadline(&r->map));
}

static void on_timer(void *arg, mono_t now)
{
	(void)now;
	go_on(arg);
}

static bool is_router(const struct router *r, const struct maddr_ip *from)
{
	const struct maddr_ip *router = &r->map.router;

	return from->family == router->family && from->port == router->port && memcmp(from->ip, router->ip, sizeof(from->ip)) == 0;
}

static void on_unreachable(void *arg, const struct maddr_ip *remote, int err)
{
	struct router *r = arg;

	if (err != P2P_ERR_REFUSED || !is_router(r, remote))
		return;
	portmap_on_port_unreachable(&r->map, loop_now(r->o.loop));
	go_on(r);
}

static void on_datagram(void *arg, const struct datagram *in)
{
	struct router *r = arg;
	bool is_news;

	if (!is_router(r, &in->path.remote))
		return;
	is_news = portmap_recv(&r->map, in->data, loop_now(r->o.loop));
	go_on(r);
	if (is_news)
		r->o.on_changed(r->o.arg);
}

static const struct udp_handler handler = {.on_datagram = on_datagram, .on_unreachable = on_unreachable};

static void stop(struct router *r)
{
	if (!r->udp)
		return;
	for (size_t i = 0; i < r->map.count; i++)
		if (portmap_put_delete(&r->map, i, &r->out))
			send_out(r);
	end_upnp(r);
	if (r->errand) {
		r->errand->e.is_off = true;
		r->errand->r = NULL;
	}
	r->errand = NULL;
	udp_close(r->udp);
	r->udp = NULL;
	loop_timer_stop(r->o.loop, &r->timer);
	portmap_init(&r->map, r->o.secret);
}

struct router *router_new(const struct router_opts *opts)
{
	struct router *r = xcalloc(1, sizeof(*r));

	r->o = *opts;
	r->timer = TIMER(on_timer, r);
	portmap_init(&r->map, opts->secret);
	return r;
}

void router_free(struct router *r)
{
	if (!r)
		return;
	stop(r);
	buf_deinit(&r->out);
	free(r);
}

static size_t ports_of(const struct listen_door *doors, size_t count, struct portmap_port ret[PORTMAP_PORTS_MAX])
{
	size_t n = 0;

	for (size_t i = 0; i < count && n + 2 <= PORTMAP_PORTS_MAX; i++) {
		/* "Any" is no address that reaches somewhere, and listens everywhere. */
		if (doors[i].ip.family != 4 || maddr_ip_reach(&doors[i].ip) == MADDR_REACH_LOOPBACK)
			continue;
		if (doors[i].has_quic)
			ret[n++] = (struct portmap_port){.is_udp = true, .inside = doors[i].ip.port};
		if (doors[i].has_tcp || doors[i].has_wss)
			ret[n++] = (struct portmap_port){.inside = doors[i].ip.port};
	}
	return n;
}

void router_set(struct router *r, bool wanted, const struct listen_door *doors, size_t count)
{
	struct portmap_port ports[PORTMAP_PORTS_MAX];
	struct maddr_ip gateway, client, any = {.family = 4};
	size_t port_count = wanted ? ports_of(doors, count, ports) : 0;
	mono_t now = loop_now(r->o.loop);

	if (!port_count || !gateway_find(&gateway) || udp_source(&gateway, &client)) {
		stop(r);
		return;
	}
	if (!r->udp && udp_open(r->o.loop, &any, &handler, r, &r->udp))
		return; /* looked at again within a minute */
	gateway.port = PORTMAP_ROUTER_PORT;
	portmap_set_router(&r->map, &gateway, &client, now);
	portmap_set_ports(&r->map, ports, port_count, now);
	go_on(r);
}

const struct portmap *router_view(const struct router *r)
{
	return r->udp ? &r->map : NULL;
}

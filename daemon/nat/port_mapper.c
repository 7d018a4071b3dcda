/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/nat/port_mapper.h"

#include <stdlib.h>

#include "daemon/io/thread_pool.h"
#include "daemon/io/gateway.h"
#include "daemon/io/udp_source.h"
#include "daemon/io/upnp.h"
#include "daemon/io/uv_udp.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

struct port_mapper {
	struct port_mapper_opts o;
	struct portmap map;
	struct udp_socket *udp; /* NULL: no mapping is wanted, or there is no gateway */
	struct timer timer;
	struct buf out;
	struct upnp_job *upnp_job;    /* running in the thread pool; NULL: none */
	char url[UPNP_URL_SIZE]; /* of the UPnP router */
};

static void send_datagram(struct port_mapper *r)
{
	const struct datagram_train train = {
		.path = {.remote = r->map.router, .local = r->map.client}, .ecn = ECN_NONE, .segment = r->out.len};

	udp_send(r->udp, &train, buf_bytes(&r->out));
}

/* ---- UPnP ---- */

struct upnp_job {
	struct port_mapper *r; /* NULL: the result is no longer needed */
	struct upnp_request e;
};

static void advance(struct port_mapper *r);

static void on_work(void *arg)
{
	struct upnp_job *x = arg;

	upnp_run(&x->e);
}

static void on_done(void *arg)
{
	struct upnp_job *x = arg;
	struct port_mapper *r = x->r;

	if (r) {
		r->upnp_job = NULL;
		memcpy(r->url, x->e.url, sizeof(r->url));
		if (portmap_finish_upnp(&r->map, &x->e.ip, x->e.ports, x->e.count, loop_now(r->o.loop)))
			r->o.on_changed(r->o.arg);
		advance(r);
	}
	free(x);
}

static struct upnp_job *upnp_job_new(struct port_mapper *r)
{
	struct upnp_job *x = xcalloc(1, sizeof(*x));

	x->e.client = r->map.client;
	return x;
}

static void start_upnp(struct port_mapper *r)
{
	struct portmap_upnp_port ports[PORTMAP_PORTS_MAX];
	size_t count = r->upnp_job ? 0 : portmap_begin_upnp(&r->map, ports, loop_now(r->o.loop));

	if (!count)
		return;
	r->upnp_job = upnp_job_new(r);
	r->upnp_job->r = r;
	r->upnp_job->e.count = count;
	memcpy(r->upnp_job->e.ports, ports, count * sizeof(ports[0]));
	thread_pool_run(r->o.loop, on_work, on_done, r->upnp_job);
}

/* Only the exit of the process waits for this job. */
static void delete_upnp_mappings(struct port_mapper *r)
{
	struct upnp_job *x = upnp_job_new(r);

	x->e.is_removal = true;
	memcpy(x->e.url, r->url, sizeof(r->url));
	for (size_t i = 0; r->map.protocol == PORTMAP_UPNP && i < r->map.count; i++)
		if (r->map.ports[i].outside.family)
			x->e.ports[x->e.count++] = (struct portmap_upnp_port){
				r->map.ports[i].is_udp, r->map.ports[i].inside, r->map.ports[i].outside.port, NULL};
	if (x->e.count)
		thread_pool_run(r->o.loop, on_work, on_done, x);
	else
		free(x);
}

/* ---- all protocols ---- */

static void advance(struct port_mapper *r)
{
	if (!r->udp)
		return;
	while (portmap_send(&r->map, &r->out, loop_now(r->o.loop)))
		send_datagram(r);
	start_upnp(r);
	loop_timer_set(r->o.loop, &r->timer, portmap_deadline(&r->map));
}

static void on_timer(void *arg, mono_t now)
{
	(void)now;
	advance(arg);
}

static bool is_router(const struct port_mapper *r, const struct maddr_ip *from)
{
	const struct maddr_ip *router = &r->map.router;

	return from->family == router->family && from->port == router->port &&
		memcmp(from->ip, router->ip, sizeof(from->ip)) == 0;
}

static void on_unreachable(void *arg, const struct maddr_ip *remote, int err)
{
	struct port_mapper *r = arg;

	if (err != P2P_ERR_REFUSED || !is_router(r, remote))
		return;
	portmap_on_port_unreachable(&r->map, loop_now(r->o.loop));
	advance(r);
}

static void on_datagram(void *arg, const struct datagram *in)
{
	struct port_mapper *r = arg;
	bool has_changed;

	if (!is_router(r, &in->path.remote))
		return;
	has_changed = portmap_recv(&r->map, in->data, loop_now(r->o.loop));
	advance(r);
	if (has_changed)
		r->o.on_changed(r->o.arg);
}

static const struct udp_handler handler = {.on_datagram = on_datagram, .on_unreachable = on_unreachable};

static void stop_mapping(struct port_mapper *r)
{
	if (!r->udp)
		return;
	for (size_t i = 0; i < r->map.count; i++)
		if (portmap_put_delete(&r->map, i, &r->out))
			send_datagram(r);
	delete_upnp_mappings(r);
	if (r->upnp_job) {
		r->upnp_job->e.is_cancelled = true;
		r->upnp_job->r = NULL;
	}
	r->upnp_job = NULL;
	udp_close(r->udp);
	r->udp = NULL;
	loop_timer_stop(r->o.loop, &r->timer);
	portmap_init(&r->map, r->o.secret);
}

struct port_mapper *port_mapper_new(const struct port_mapper_opts *opts)
{
	struct port_mapper *r = xcalloc(1, sizeof(*r));

	r->o = *opts;
	r->timer = TIMER(on_timer, r);
	portmap_init(&r->map, opts->secret);
	return r;
}

void port_mapper_free(struct port_mapper *r)
{
	if (!r)
		return;
	stop_mapping(r);
	buf_deinit(&r->out);
	free(r);
}

static size_t list_ports(const struct listen_door *sockets, size_t count, struct portmap_port ret[PORTMAP_PORTS_MAX])
{
	size_t n = 0;

	for (size_t i = 0; i < count && n + 2 <= PORTMAP_PORTS_MAX; i++) {
		/* The wildcard address is not reachable itself but listens everywhere, so only loopback is skipped. */
		if (sockets[i].ip.family != 4 || maddr_ip_reach(&sockets[i].ip) == MADDR_REACH_LOOPBACK)
			continue;
		if (sockets[i].has_quic)
			ret[n++] = (struct portmap_port){.is_udp = true, .inside = sockets[i].ip.port};
		if (sockets[i].has_tcp || sockets[i].has_wss)
			ret[n++] = (struct portmap_port){.inside = sockets[i].ip.port};
	}
	return n;
}

void port_mapper_configure(struct port_mapper *r, bool wanted, const struct listen_door *sockets, size_t count)
{
	struct portmap_port ports[PORTMAP_PORTS_MAX];
	struct maddr_ip gateway, client, any = {.family = 4};
	size_t port_count = wanted ? list_ports(sockets, count, ports) : 0;
	mono_t now = loop_now(r->o.loop);

	if (!port_count || !gateway_find(&gateway) || udp_source(&gateway, &client)) {
		stop_mapping(r);
		return;
	}
	if (!r->udp && udp_open(r->o.loop, &any, &handler, r, &r->udp))
		return; /* retried within a minute */
	gateway.port = PORTMAP_ROUTER_PORT;
	portmap_set_router(&r->map, &gateway, &client, now);
	portmap_set_ports(&r->map, ports, port_count, now);
	advance(r);
}

void port_mapper_renew(struct port_mapper *r)
{
	portmap_renew(&r->map, loop_now(r->o.loop));
	advance(r);
}

const struct portmap *port_mapper_view(const struct port_mapper *r)
{
	return r->udp ? &r->map : NULL;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* swarm_route.c: carries the datagrams of a QUIC connection over another path than the one it was made on.
 *
 * QUIC's own migration cannot do this: only the client may start it, and it discards the congestion state. So the
 * addresses are replaced below QUIC, which goes on seeing its original path. */
#include <stdlib.h>

#include "daemon/net/quic_ports.h"
#include "daemon/net/swarm_private.h"
#include "proto/base/mem.h"
#include "proto/quic/datagram.h"

#define LATE_STEPS_MAX 5   /* the interval between reports of one silence doubles so often */
#define VOUCH_MS       100 /* covers the move away from a path that rejects datagrams */

void swarm_set_router(struct swarm *s, const struct swarm_router *router)
{
	s->router = router ? *router : (struct swarm_router){0};
}

bool swarm_get_route(struct swarm *s, uint64_t conn, struct swarm_route *ret)
{
	const struct swarm_entry *e = swarm_entry(s, conn);
	struct conn_info info;

	if (!e || !e->port)
		return false;
	conn_info(e->conn, &info);
	*ret = (struct swarm_route){.origin = info.path, .in_use = e->route ? e->route->ends.in_use : info.path};
	return true;
}

void swarm_set_route(struct swarm *s, uint64_t conn, const struct datagram_path *path, bool reports_lateness)
{
	struct swarm_entry *e = swarm_entry(s, conn);
	struct swarm_route ends;

	if (!swarm_get_route(s, conn, &ends))
		return;
	if (!e->route) {
		e->route = xcalloc(1, sizeof(*e->route));
		*e->route = (struct route){.ends = ends, .late_at = MONO_NEVER};
		s->routed++;
	}
	e->route->reports_lateness = reports_lateness;
	if (!path || datagram_path_eq(path, &ends.in_use))
		return;
	e->route->ends.in_use = *path;
	e->local = path->local;
	e->remote = path->remote;
	/* Its acknowledgement makes QUIC repeat what was lost on the old path, without waiting for a timeout. */
	swarm_ping(s, conn);
}

void swarm_vouch(struct swarm *s, uint64_t conn)
{
	struct swarm_entry *e = swarm_entry(s, conn);

	if (!e || !e->route)
		return;
	e->nobody_by = MONO_NEVER;
	e->route->vouched_until = mono_add_ms(loop_now(s->opts.loop), VOUCH_MS);
}

void route_free(struct swarm_entry *e)
{
	e->swarm->routed -= e->route != NULL;
	free(e->route);
	e->route = NULL;
}

struct quic_port *route_find_port(const struct swarm_entry *e, const struct datagram_path **ret_path)
{
	struct quic_port *port = e->route ? quic_port_find_sibling(e->port, &e->route->ends.in_use.local) : NULL;

	*ret_path = port ? &e->route->ends.in_use : NULL;
	return port ? port : e->port;
}

static void report_lateness(const struct swarm_entry *e)
{
	const struct swarm_router *router = &e->swarm->router;

	if (e->route->reports_lateness && router->on_late)
		router->on_late(router->arg, e->id);
}

bool route_note_unreachable(const struct swarm_entry *e, mono_t now)
{
	if (!e->route)
		return true;
	if (mono_before(now, e->route->vouched_until))
		return false;
	report_lateness(e);
	return true;
}

mono_t route_watch_silence(struct swarm_entry *e, const struct conn_info *info, mono_t now)
{
	struct route *r = e->route;

	if (!r)
		return MONO_NEVER;
	if (!r->reports_lateness || info->send_queued == 0) {
		r->late_at = MONO_NEVER;
		return MONO_NEVER;
	}
	if (mono_is_never(r->late_at) || mono_before(r->heard, info->last_heard)) {
		r->heard = info->last_heard;
		r->late_steps = 0;
	} else if (mono_reached(r->late_at, now)) {
		r->late_steps += r->late_steps < LATE_STEPS_MAX;
		report_lateness(e);
	} else {
		return r->late_at;
	}
	r->late_at = mono_add_ns(now, (SWARM_LATE_MS * NS_PER_MS + 2 * e->rtt_ns) << r->late_steps);
	return r->late_at;
}

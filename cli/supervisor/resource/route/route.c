/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/route/route.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/supervisor/netlink/name_lock.h"
#include "cli/supervisor/resource/route/fib.h"
#include "cli/supervisor/resource/route/guard.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define RETRY_MS   50   /* of a restoration or a removal that failed */
#define RECHECK_MS 500  /* while it is not ready, because a new address or route elsewhere causes no event */
#define GRACE_MS   1000 /* for a restoration, which may have to wait for that of an address */

static const char conflict[] = "another program has a route with the same destination, metric and table";

struct route {
	struct resource base;
	struct route_spec spec;           /* its interface is filled in if the gateway determines it */
	bool needs_gateway, needs_source; /* the server must provide them, because no earlier resource does */
	struct mnl_socket *requests, *events;
	int lock;
	struct route_guard guard;
	int64_t kill_at;

	struct fib_link link;
	bool has_conflict;
	bool is_stale; /* `has_conflict` needs a survey */

	bool may_be_set;
	struct fib_hop hop;    /* with which it was set */
	int error;             /* of the last addition */
	int64_t failing_since; /* of additions, while `error` is set */
};

static bool refuse(const struct route *t, enum cli_exit code, const char *flaw, struct resource_error *ret)
{
	resource_refuse(ret, code, "--%.110s: %s", t->base.label, flaw);
	return false;
}

static bool refuse_error(const struct route *t, int error, struct resource_error *ret)
{
	char flaw[RESOURCE_TEXT_SIZE];

	resource_format(flaw, "cannot manage the routing table: %s", strerror(error));
	return refuse(t, error == EPERM ? CLI_NOPERM : CLI_FAILED, flaw, ret);
}

/* ---- ownership ---- */

/* The protocol number does not tell a leftover from the route of another service, so a supervisor also takes a lock.
 * Returns EBUSY if another supervisor has it. */
static int lock_route(struct route *t)
{
	const struct route_prefix *to = &t->spec.destination;
	struct sockaddr_un name = {.sun_family = AF_UNIX};
	char text[INET6_ADDRSTRLEN];
	int error;

	(void)snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "p2pos/route/%s/%u/%u/%u",
		inet_ntop(to->family, to->bytes, text, sizeof(text)), to->length, t->spec.metric, t->spec.table);
	error = name_lock_take(&name, sizeof(name), &t->lock);
	return error == EADDRINUSE ? 0 : error;
}

static int remove_route(struct route *t)
{
	int error = t->may_be_set ? fib_remove(t->requests, &t->spec, &t->hop) : 0;

	t->may_be_set = error != 0;
	return error;
}

/* The leftover may have another next hop, if the definition has changed. */
static int remove_leftover(struct route *t)
{
	struct fib_survey found = {0};
	int error = fib_survey(t->requests, &t->spec, &found);

	t->has_conflict = found.has_foreign;
	if (!error && found.has_own)
		return fib_remove(t->requests, &t->spec, &found.own);
	if (!error && found.has_foreign && t->spec.gateway.family == AF_INET6) { /* it may be one of their next hops */
		t->is_stale = true;
		return fib_remove(t->requests, &t->spec, &(struct fib_hop){.gateway = t->spec.gateway});
	}
	return error;
}

/* ---- holding the route ---- */

static void add_route(struct route *t)
{
	struct fib_hop hop = {t->spec.gateway, t->link.index};
	int error;

	assert(t->base.state == RESOURCE_RUNNING);
	assert(t->guard.fd >= 0);
	error = t->spec.interface[0] && !hop.index ? ENODEV : fib_add(t->requests, &t->spec, &hop);
	if (!error) {
		t->hop = hop;
		t->may_be_set = true;
		t->has_conflict = t->is_stale = false;
	}
	if (error == EEXIST && t->may_be_set) /* if it is not ours, an event has asked for a survey */
		error = 0;
	if (!t->error)
		t->failing_since = process_now();
	t->error = error;
}

static void read_link(struct route *t)
{
	if (t->spec.interface[0])
		(void)fib_read_link(t->requests, t->spec.interface, &t->link);
}

static void update_route(struct route *t)
{
	struct fib_events e = fib_read_events(t->events, t->requests, &t->spec);
	struct fib_survey found;

	t->is_stale |= e.has_route_changed || (e.has_link_changed && t->has_conflict);
	read_link(t);
	/* IPv6 keeps such a route, but without its source. */
	if (e.has_lost_source && t->spec.source.family == AF_INET6)
		(void)remove_route(t);
	if (t->base.state == RESOURCE_RUNNING && process_now() < t->kill_at)
		add_route(t);
	if (t->is_stale && fib_survey(t->requests, &t->spec, &found) == 0) {
		t->has_conflict = found.has_foreign;
		t->is_stale = false;
	}
}

/* ---- readiness ---- */

static bool find_missing_address(const struct route *t, char ret[RESOURCE_TEXT_SIZE])
{
	if (t->needs_gateway && !fib_find_link(t->requests, &t->spec.gateway, t->link.index))
		resource_format(ret, "its gateway is on no subnet of %s or of an earlier --address",
			t->spec.interface[0] ? t->spec.interface : "this server");
	else if (t->needs_source && !fib_is_local(t->requests, &t->spec.source, t->link.index))
		resource_format(ret, "its source is neither an address of this server nor an earlier --address");
	else
		return false;
	return true;
}

static bool find_obstacle(const struct route *t, char ret[RESOURCE_TEXT_SIZE])
{
	const char *interface = t->spec.interface;
	bool is_running = t->base.state == RESOURCE_RUNNING;

	if (interface[0] && !t->link.index)
		resource_format(ret, "interface %s does not exist", interface);
	else if (interface[0] && !t->link.has_carrier)
		resource_format(ret, "%s %s", interface, t->link.is_up ? "has no carrier" : "is down");
	else if (t->has_conflict)
		resource_format(ret, "%s", conflict);
	else if (is_running && (!t->error || process_now() < t->failing_since + GRACE_MS * NS_PER_MS))
		return false;
	else if (find_missing_address(t, ret))
		return true;
	else if (t->error)
		resource_format(ret, "the kernel refuses it: %s", strerror(t->error));
	else
		return false;
	return true;
}

/* Ends every operation. */
static void publish_state(struct route *t)
{
	struct resource *r = &t->base;
	char obstacle[RESOURCE_TEXT_SIZE] = "";

	if (r->state == RESOURCE_STOPPED)
		assert(!t->may_be_set);
	r->is_ready = !find_obstacle(t, obstacle);
	if (r->state != RESOURCE_FAILED && r->state != RESOURCE_STUCK)
		memcpy(r->reason, obstacle, sizeof(obstacle));
	if (r->state == RESOURCE_STUCK || (t->error && r->is_ready))
		r->wakeup = process_now() + RETRY_MS * NS_PER_MS;
	else
		r->wakeup = r->is_ready && !t->is_stale ? INT64_MAX : process_now() + RECHECK_MS * NS_PER_MS;
}

/* ---- operations ---- */

static bool claim_route(struct resource *r, struct resource_error *ret)
{
	struct route *t = (struct route *)r;
	int error = lock_route(t);

	if (error == EBUSY)
		return refuse(t, CLI_TEMPFAIL, "another service on this server already manages this route", ret);
	if (!error) {
		t->events = fib_open_events(&t->spec);
		error = t->events ? remove_leftover(t) : errno;
	}
	if (!error) /* so that a failover does not wait for the fork */
		error = route_guard_arm(&t->guard, &t->spec, INT64_MAX);
	if (error)
		return refuse_error(t, error, ret);
	r->fd = mnl_socket_get_fd(t->events);
	update_route(t);
	publish_state(t);
	return true;
}

static void set_deadlines(struct resource *r, struct process_deadlines d)
{
	struct route *t = (struct route *)r;
	int error = route_guard_arm(&t->guard, &t->spec, d.kill_at);

	if (process_now() >= t->kill_at) /* the guard has removed the route */
		r->wakeup = 0;
	t->kill_at = d.kill_at;
	if (!error || r->state != RESOURCE_RUNNING)
		return;
	(void)remove_route(t); /* the stop tries again */
	r->state = RESOURCE_FAILED;
	resource_format(r->reason, "cannot start its guard: %s", strerror(error));
}

static void start_route(struct resource *r, uint64_t token, struct process_deadlines d)
{
	struct route *t = (struct route *)r;

	(void)token;
	r->state = RESOURCE_RUNNING;
	set_deadlines(r, d);
	update_route(t);
	if (t->error) {
		r->state = RESOURCE_FAILED;
		(void)find_obstacle(t, r->reason);
	}
	publish_state(t);
}

static void stop_route(struct resource *r)
{
	struct route *t = (struct route *)r;
	int error = remove_route(t);

	t->error = 0;
	t->is_stale |= t->has_conflict;
	r->state = error ? RESOURCE_STUCK : RESOURCE_STOPPED;
	if (error)
		resource_format(r->reason, "cannot remove it: %s", strerror(error));
	else
		(void)route_guard_arm(&t->guard, &t->spec, INT64_MAX);
	publish_state(t);
}

static void step_route(struct resource *r)
{
	struct route *t = (struct route *)r;

	update_route(t);
	if (r->state == RESOURCE_STUCK)
		stop_route(r);
	else
		publish_state(t);
}

static void free_route(struct resource *r)
{
	struct route *t = (struct route *)r;

	(void)remove_route(t);
	route_guard_deinit(&t->guard);
	if (t->lock >= 0)
		close(t->lock);
	if (t->events)
		mnl_socket_close(t->events);
	if (t->requests)
		mnl_socket_close(t->requests);
	free(t);
}

static const struct resource_ops route_ops = {
	.claim = claim_route,
	.start = start_route,
	.set_deadlines = set_deadlines,
	.stop = stop_route,
	.step = step_route,
	.free = free_route,
};

/* ---- construction ---- */

static struct route *open_route(const char *argument, struct resource_error *ret)
{
	struct route *t = xmalloc(sizeof(*t));
	char flaw[RESOURCE_TEXT_SIZE];

	*t = (struct route){.base = {.ops = &route_ops, .fd = -1, .wakeup = INT64_MAX}, .lock = -1};
	t->guard = ROUTE_GUARD_INIT;
	resource_format(t->base.label, "route %s", argument);
	t->requests = fib_open();
	if (!t->requests)
		(void)refuse_error(t, errno, ret);
	else if (!route_spec_parse(argument, &t->spec, flaw))
		(void)refuse(t, CLI_USAGE, flaw, ret);
	else
		return t;
	free_route(&t->base);
	return NULL;
}

/* An earlier resource puts `subnet` on the link of `interface`. */
static void offer_subnet(struct route *t, const struct route_prefix *subnet, const char *interface)
{
	struct route_spec *s = &t->spec;

	if (!t->needs_gateway || !route_prefix_contains(subnet, &s->gateway))
		return;
	if (!s->interface[0])
		(void)text_copy(s->interface, sizeof(s->interface), bytes_str(interface));
	t->needs_gateway = strcmp(s->interface, interface) != 0;
}

/* Returns false if the resource is the same route. */
static bool note_earlier_resource(struct route *t, const struct definition_resource *e)
{
	size_t length = strcspn(e->argument, "@");
	char flaw[RESOURCE_TEXT_SIZE];
	struct route_prefix address;
	struct route_spec other;

	if (e->kind == DEFINITION_ADDRESS && route_prefix_parse(e->argument, length, &address)) {
		t->needs_source &= !route_prefix_has_same_address(&address, &t->spec.source);
		if (e->argument[length]) /* otherwise it is on a subnet of the server */
			offer_subnet(t, &address, e->argument + length + 1);
	} else if (e->kind == DEFINITION_ROUTE && route_spec_parse(e->argument, &other, flaw)) {
		if (route_spec_has_same_key(&other, &t->spec))
			return false;
		if (other.type == RTN_UNICAST && !other.gateway.family)
			offer_subnet(t, &other.destination, other.interface);
	}
	return true;
}

static bool fit_server(struct route *t, const struct resource_context *context, struct resource_error *ret)
{
	struct route_spec *s = &t->spec;
	char flaw[RESOURCE_TEXT_SIZE];

	if (t->needs_gateway && !s->interface[0])
		(void)if_indextoname(fib_find_link(t->requests, &s->gateway, 0), s->interface);
	read_link(t);
	if (s->interface[0] && !t->link.index) {
		(void)find_obstacle(t, flaw);
		return refuse(t, CLI_CONFIG, flaw, ret);
	}
	/* At boot, the interface may get its address later. The route is not ready until then. */
	if (context->is_from_file && t->link.index)
		return true;
	return !find_missing_address(t, flaw) || refuse(t, CLI_CONFIG, flaw, ret);
}

struct resource *route_new(const struct resource_context *context, const struct definition *d,
	const struct definition_resource *entry, struct resource_error *ret)
{
	struct route *t = open_route(entry->argument, ret);
	bool is_valid = true;

	if (!t)
		return NULL;
	t->needs_gateway = t->spec.gateway.family && !t->spec.is_onlink;
	t->needs_source = t->spec.source.family != 0;
	for (const struct definition_resource *e = d->resources; e < entry && is_valid; e++)
		is_valid = note_earlier_resource(t, e) ||
			   refuse(t, CLI_USAGE, "an earlier --route has the same destination, metric and table", ret);
	if (is_valid && fit_server(t, context, ret))
		return &t->base;
	free_route(&t->base);
	return NULL;
}

bool route_check_unused(struct resource *r, struct resource_error *ret)
{
	struct route *t = (struct route *)r;
	char flaw[RESOURCE_TEXT_SIZE];
	struct fib_survey found;
	int error = fib_survey(t->requests, &t->spec, &found);

	if (error)
		return refuse_error(t, error, ret);
	resource_format(flaw, "%s; remove it, or use another metric", conflict);
	return !found.has_foreign || refuse(t, CLI_CONFIG, flaw, ret);
}

void route_remove_leftovers(const char *argument)
{
	struct route *t = open_route(argument, &(struct resource_error){0});

	if (!t)
		return;
	if (lock_route(t) == 0)
		(void)remove_leftover(t);
	free_route(&t->base);
}

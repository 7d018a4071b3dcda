/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/address.h"

#include <assert.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cli/supervisor/resource/address/flowtables.h"
#include "cli/supervisor/resource/address/group.h"
#include "cli/supervisor/resource/address/leftovers.h"
#include "proto/base/mem.h"

#define BLOCK_POLL_MS 5
#define RETRY_MS 100 /* of a removal that failed */
/* The kernel removes an expired address up to a second late, and its timers are up to an eighth too long. */
#define LIFETIME_DELAY_MS 1100

struct address {
	struct resource base;
	const struct resource_context *context;
	struct vip ip;
	char interface[IF_NAMESIZE];
	bool names_interface; /* in its argument */
	struct address_group *group;
	size_t index; /* in the group */
	struct observer *observer;
	struct target *target;
	const struct conflict *conflict;

	/* Copied from the group's survey of this number. */
	struct link_state link;
	struct address_survey survey;
	uint64_t survey_count;

	int64_t kill_at;
	unsigned set_index;   /* the interface on which the address was set; 0: none */
	unsigned set_prefix;  /* with which it was set there */
	int64_t lifetime_end; /* as requested from the kernel */
	uint32_t carrier_changes; /* when the link last worked; a count shows even a flap that is already over */
};

static void fail(struct address *a, const char *action, int error)
{
	a->base.state = RESOURCE_FAILED;
	snprintf(a->base.reason, sizeof(a->base.reason), "cannot %s on %s: %s", action, a->interface, strerror(error));
}

static void describe_answerer(const struct address *a, char ret[RESOURCE_TEXT_SIZE])
{
	const uint8_t *m = a->conflict->answerer;

	snprintf(ret, RESOURCE_TEXT_SIZE, "%s is already in use by %02x:%02x:%02x:%02x:%02x:%02x on %s", a->ip.text,
		m[0], m[1], m[2], m[3], m[4], m[5], a->interface);
}

/* Holding the address */

static bool has_strict_lifetime(const struct address *a)
{
	return !a->group->fence || a->context->term_ms >= ADDRESS_LIFETIME_TERM_MS;
}

/* With a long term the lifetime ends before `kill_at`, and is 0 if that is impossible. With a short term it can only
 * limit the damage when both copies of the fence are gone, and must not end before the fence blocks. */
static int64_t choose_lifetime_s(const struct address *a, int64_t now)
{
	int64_t left_ms = (a->kill_at - now) / NS_PER_MS;
	int64_t lifetime_ms = has_strict_lifetime(a) ? (left_ms - LIFETIME_DELAY_MS) * 8 / 9 : left_ms + 999;

	return lifetime_ms > 0 ? lifetime_ms / 1000 : 0;
}

static bool needs_route(const struct address *a)
{
	return !a->survey.subnet_index && a->ip.prefix < 8 * a->ip.size && a->link.is_up;
}

/* See link.h. An interface that was chosen by its subnet is without an address of its own only briefly. */
static unsigned choose_prefix(const struct address *a)
{
	if (a->ip.family == AF_INET6)
		return 128;
	if (!a->names_interface)
		return 32;
	if (a->survey.subnet_index)
		return 32;
	if (a->survey.shares_prefix)
		return 32;
	return a->ip.prefix;
}

static int remove_address(struct address *a)
{
	int error;

	if (!a->set_index)
		return 0;
	error = link_remove_address(a->group->requests, &a->ip, a->set_prefix, a->set_index);
	if (error)
		return error;
	if (a->ip.family == AF_INET6)
		link_remove_route(a->group->requests, &a->ip, a->set_index);
	a->set_index = 0;
	return 0;
}

static void begin_announcing(struct address *a)
{
	announcer_begin_series(&a->target->announcer);
}

/* A new prefix is added before the old one is removed, so that the routes that need the address stay. */
static int configure_address(struct address *a, uint32_t lifetime_s)
{
	struct mnl_socket *s = a->group->requests;
	const unsigned prefix = choose_prefix(a);
	int error;

	assert(a->base.state == RESOURCE_RUNNING);
	assert(!a->group->fence || fence_has_deadline(a->group->fence));
	assert(lifetime_s > 0);
	error = link_set_address(s, &a->ip, prefix, a->link.index, lifetime_s);
	if (error)
		return error;
	if (a->set_index && a->set_prefix != prefix) {
		error = link_remove_address(s, &a->ip, a->set_prefix, a->set_index);
		if (a->survey.subnet_index) /* our route would take precedence over that of a wider subnet */
			link_remove_route(s, &a->ip, a->set_index);
	}
	if (error)
		(void)link_remove_address(s, &a->ip, prefix, a->link.index);
	else
		a->set_prefix = prefix;
	return error;
}

/* Adds the address or renews its lifetime. */
static void set_address(struct address *a)
{
	int64_t now = process_now(), lifetime_s = choose_lifetime_s(a, now);
	int error;

	if (lifetime_s == 0 || a->set_index != a->link.index) {
		error = remove_address(a);
		if (error) {
			fail(a, "remove the address", error);
			return;
		}
		begin_announcing(a);
	}
	if (lifetime_s == 0 || !a->link.index)
		return;
	error = configure_address(a, (uint32_t)lifetime_s);
	if (error) {
		fail(a, "add the address", error);
		return;
	}
	a->base.was_restored |= !a->set_index;
	a->set_index = a->link.index;
	a->lifetime_end = now + lifetime_s * NS_PER_SEC;
	error = needs_route(a) ? link_set_route(a->group->requests, &a->ip, a->link.index, (uint32_t)lifetime_s) : 0;
	/* These two mean that the link or the address has just gone again, so an event follows. */
	if (error && error != ENETDOWN && error != EINVAL)
		fail(a, "add the route to its subnet", error);
}

/* Watching the interface and the network */

/* Returns whether the group has surveyed the server since the last call. */
static bool read_survey(struct address *a)
{
	const struct address_group *g = a->group;
	const struct link_state *link = &g->links[a->index];

	if (a->survey_count == g->survey_count)
		return false;
	if (link->has_carrier != a->link.has_carrier || memcmp(link->mac, a->link.mac, ETH_ALEN) != 0)
		begin_announcing(a);
	a->link = *link;
	a->survey = g->surveys[a->index];
	a->survey_count = g->survey_count;
	return true;
}

static void check_fence(struct address *a)
{
	int error = a->group->fence ? fence_error(a->group->fence) : 0;

	if (error && a->base.state == RESOURCE_RUNNING)
		fail(a, "renew the nftables fence", error);
}

static bool is_cut_off(const struct address *a)
{
	return a->observer->reach.is_cut_off && a->target == a->observer->targets[OBSERVER_FIRST_ADDRESS];
}

/* A copy on a dummy interface has no lifetime, so only the fence can silence it. */
static bool is_configured_by_another(const struct address *a)
{
	return a->survey.own_index || (a->survey.dummy_index && !a->group->fence);
}

static bool find_obstacle(const struct address *a, char ret[RESOURCE_TEXT_SIZE])
{
	if (!a->link.index)
		snprintf(ret, RESOURCE_TEXT_SIZE, "interface %s does not exist", a->interface);
	else if (!a->link.has_carrier)
		snprintf(ret, RESOURCE_TEXT_SIZE, "%s %s", a->interface, a->link.is_up ? "has no carrier" : "is down");
	else if (is_configured_by_another(a))
		snprintf(ret, RESOURCE_TEXT_SIZE, "another program has configured %s on this server", a->ip.text);
	else if (a->base.state == RESOURCE_RUNNING && !a->set_index) /* the next renewal restores it */
		snprintf(ret, RESOURCE_TEXT_SIZE, "too little of the lease remains to keep the address");
	else if (!a->conflict->is_unused && a->conflict->foreign_answers >= 2) /* the first may be a new holder's */
		describe_answerer(a, ret);
	else if (!a->conflict->is_unused)
		snprintf(ret, RESOURCE_TEXT_SIZE, "checking that no other host uses %s", a->ip.text);
	else if (is_cut_off(a))
		snprintf(ret, RESOURCE_TEXT_SIZE, "%s is cut off from its network, which another server reaches", a->interface);
	else
		return false;
	return true;
}

static bool is_probing(const struct address *a)
{
	if (!a->link.has_carrier || is_configured_by_another(a))
		return false;
	return !a->conflict->is_unused && a->conflict->foreign_answers < 2;
}

static int64_t earlier(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* The first address reports it for all. */
static void report_gap(const struct address *a, const char *gap)
{
	char *risk = a->group->resources[0]->risk;

	if (gap && !a->context->has_fencing)
		resource_format(risk, "%s; change that, or add --watchdog or --no-fencing", gap);
	else
		risk[0] = '\0';
}

/* Ends every operation. The first address wakes for the group. */
static void publish_state(struct address *a)
{
	struct resource *r = &a->base, *first = a->group->resources[0];
	char obstacle[RESOURCE_TEXT_SIZE] = "";

	if (r->state == RESOURCE_STOPPED)
		assert(!a->set_index);
	if (a->group->fence)
		report_gap(a, fence_gap(a->group->fence));
	r->is_ready = !find_obstacle(a, obstacle);
	r->is_probing = is_probing(a);
	if (r->state != RESOURCE_FAILED && r->state != RESOURCE_STUCK)
		memcpy(r->reason, obstacle, sizeof(obstacle));
	a->target->held_until = r->state == RESOURCE_RUNNING && a->set_index ? (mono_t){a->kill_at} : MONO_ZERO;
	r->wakeup = observer_announce(a->observer, a->target, (mono_t){process_now()}).ns;
	if (a->survey_count != a->group->survey_count)
		r->wakeup = 0;
	first->wakeup = earlier(first->wakeup, address_group_wakeup(a->group));
	if (r->state == RESOURCE_RUNNING || r->state == RESOURCE_STOPPING)
		r->wakeup = earlier(r->wakeup, a->kill_at);
	if (r->state == RESOURCE_STOPPING)
		r->wakeup = earlier(r->wakeup, process_now() + BLOCK_POLL_MS * NS_PER_MS);
	if (r->state == RESOURCE_STUCK)
		r->wakeup = earlier(r->wakeup, process_now() + RETRY_MS * NS_PER_MS);
}

/* Operations */

static bool claim_address(struct resource *r, struct resource_error *ret)
{
	struct address *a = (struct address *)r;
	int error;

	if (a->context->term_ms < r->min_term_ms)
		return address_refuse(ret, CLI_USAGE, "", "%s", r->warning);
	if (!address_group_claim(a->group, ret))
		return false;
	(void)read_survey(a);
	error = a->survey.virtual_index ? link_remove_leftover(a->group->requests, &a->ip) : 0;
	a->group->keeps_rules |= error != 0;
	if (error)
		return address_refuse(ret, CLI_FAILED, "", "--address %s: cannot manage the addresses of %s: %s",
			a->ip.text, a->interface, strerror(error));
	if (a->index == 0) /* its step wakes the others */
		r->fd = mnl_socket_get_fd(a->group->events);
	publish_state(a);
	return true;
}

static void move_deadline(struct resource *r, struct process_deadlines d)
{
	struct address *a = (struct address *)r;
	bool is_shorter = d.kill_at < a->kill_at;

	if (d.kill_at == a->kill_at || (r->state != RESOURCE_RUNNING && !is_shorter))
		return;
	a->kill_at = d.kill_at;
	if (a->group->fence && r->state != RESOURCE_STOPPING)
		fence_allow_until(a->group->fence, a->kill_at);
	check_fence(a);
	if (r->state != RESOURCE_RUNNING)
		(void)remove_address(a); /* the stop tries again */
	else if (!a->set_index || is_shorter || a->lifetime_end < a->kill_at)
		set_address(a);
	publish_state(a);
}

static void start_address(struct resource *r, uint64_t token, struct process_deadlines d)
{
	struct address *a = (struct address *)r;

	(void)token;
	/* Setting an address that is the server's own would give it our lifetime, and later remove it. */
	address_group_step(a->group);
	(void)read_survey(a);
	if (is_configured_by_another(a) || !a->conflict->is_unused) {
		(void)find_obstacle(a, r->reason);
		r->state = RESOURCE_FAILED;
		publish_state(a);
		return;
	}
	r->state = RESOURCE_RUNNING;
	a->kill_at = INT64_MIN;
	a->target->announcer.sent_at = MONO_ZERO; /* clients must not wait because of an earlier tenure */
	move_deadline(r, d);
	r->was_restored = false;
	a->carrier_changes = a->link.carrier_changes;
}

/* The lease is released after the stop, so the stop lasts until the fence has blocked or timed out. */
static bool must_await_fence(const struct address *a)
{
	if (!a->group->fence)
		return false;
	if (process_now() >= a->kill_at)
		return false;
	return fence_is_blocking(a->group->fence);
}

static void stop_address(struct resource *r)
{
	struct address *a = (struct address *)r;
	int error = remove_address(a);

	if (error)
		fail(a, "remove the address", error);
	r->state = error ? RESOURCE_STUCK : RESOURCE_STOPPED;
	/* Without the address, the rules still hold back what NAT and open IPv6 connections send. */
	address_group_block_if_idle(a->group);
	if (!error && must_await_fence(a))
		r->state = RESOURCE_STOPPING;
	publish_state(a);
}

static void step_address(struct resource *r)
{
	struct address *a = (struct address *)r;
	bool has_changed;

	address_group_step(a->group);
	has_changed = read_survey(a);
	check_fence(a);
	if (r->state == RESOURCE_STUCK || r->state == RESOURCE_STOPPING)
		stop_address(r);
	if (r->state == RESOURCE_RUNNING && process_now() >= a->kill_at) {
		(void)remove_address(a);
		r->state = RESOURCE_FAILED;
		snprintf(r->reason, sizeof(r->reason), "the lease was not renewed in time");
	}
	if (r->state == RESOURCE_RUNNING && has_changed) {
		bool is_missing = a->survey.virtual_index != a->link.index;

		if (a->link.has_carrier) {
			r->was_restored |= is_missing || a->carrier_changes != a->link.carrier_changes;
			a->carrier_changes = a->link.carrier_changes;
		}
		if (is_missing)
			begin_announcing(a);
		if (is_missing || needs_route(a) || a->set_prefix != choose_prefix(a))
			set_address(a);
	}
	publish_state(a);
}

/* A renewal sets a removed address again without noticing, so the events are read first if a hook must know. */
static void renew_address(struct resource *r, struct process_deadlines d)
{
	struct address *a = (struct address *)r;

	if (a->context->definition->on_change && r->state == RESOURCE_RUNNING && process_now() < a->kill_at)
		step_address(r);
	move_deadline(r, d);
}

static void set_view(struct resource *r, const struct resource_view *view)
{
	struct address *a = (struct address *)r;

	if (a->index == 0)
		address_group_set_view(a->group, view);
}

static void announce_again(struct resource *r)
{
	if (r->state != RESOURCE_RUNNING)
		return;
	begin_announcing((struct address *)r);
	r->wakeup = 0;
}

static void free_address(struct resource *r)
{
	struct address *a = (struct address *)r;

	a->group->keeps_rules |= remove_address(a) != 0;
	json_decref(r->details);
	free(a);
}

static const struct resource_ops address_ops = {
	.claim = claim_address,
	.start = start_address,
	.set_deadlines = renew_address,
	.stop = stop_address,
	.step = step_address,
	.free = free_address,
	.set_view = set_view,
	.announce = announce_again,
};

/* Construction */

static bool read_argument(
	struct address_group *g, const char *argument, struct address_argument *ret, struct resource_error *ret_error)
{
	if (!g->requests)
		g->requests = link_open();
	if (!g->requests)
		return address_refuse(
			ret_error, CLI_FAILED, "", "--address: cannot open a netlink socket: %s", strerror(errno));
	if (!address_resolve(g->requests, argument, ret, ret_error))
		return false;
	for (size_t i = 0; i < g->count; i++)
		if (strcmp(g->ips[i].text, ret->ip.text) == 0)
			return address_refuse(ret_error, CLI_USAGE, "", "--address %s is given twice", ret->ip.text);
	return true;
}

static bool open_sender(struct address_group *g, const struct vip *ip, struct resource_error *ret)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
	bool is_admin = syscall(SYS_capget, &header, sets) == 0 && (sets[0].effective & CAP_TO_MASK(CAP_NET_ADMIN));

	g->sender = is_admin ? packet_open() : -1;
	if (!is_admin || (g->sender < 0 && errno == EPERM))
		return address_refuse(ret, CLI_NOPERM, "run the command as root",
			"--address %s: a virtual IP needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW", ip->text);
	if (g->sender < 0)
		return address_refuse(ret, CLI_FAILED, "", "--address %s: cannot open a packet socket: %s", ip->text,
			strerror(errno));
	return true;
}

/* One warning stands for all addresses of the service. */
static void check_fence_support(struct address *a)
{
	struct address_group *g = a->group;
	bool has_warned = g->fence_support[0] > 0 || g->fence_support[1] > 0;
	int error = address_group_check_fence(g, &a->ip);

	if (!error || has_warned)
		return;
	a->base.min_term_ms = ADDRESS_LIFETIME_TERM_MS;
	snprintf(a->base.warning, sizeof(a->base.warning),
		"--address %s: nftables is not available (%s), so only the lifetime of the address ends it, "
		"and the term must be at least 5s",
		a->ip.text, error == ENETDOWN ? "the interface lo is down" : strerror(error));
}

struct resource *address_new(const struct resource_context *context, const char *argument, struct resource_error *ret)
{
	struct address_group *g = context->addresses;
	struct address_argument resolved = {0};
	struct address *a;

	if (!read_argument(g, argument, &resolved, ret) || (g->sender < 0 && !open_sender(g, &resolved.ip, ret)))
		return NULL;
	a = xmalloc(sizeof(*a));
	*a = (struct address){.base = {.ops = &address_ops, .fd = -1, .wakeup = INT64_MAX},
		.context = context,
		.ip = resolved.ip,
		.names_interface = strchr(argument, '@') != NULL,
		.group = g};
	memcpy(a->interface, resolved.interface, sizeof(a->interface));
	a->index = address_group_add(g, &a->base, &resolved);
	a->observer = g->observers[a->index];
	a->target = g->targets[a->index];
	a->conflict = &a->target->conflict;
	snprintf(a->base.label, sizeof(a->base.label), "address %s", argument);
	check_fence_support(a);
	if (a->index == 0)
		report_gap(a, flowtables_find_gap());
	return &a->base;
}

const char *address_text(const struct resource *r)
{
	return ((const struct address *)r)->ip.text;
}

const struct vip *address_get_ip(const struct resource *r)
{
	return &((const struct address *)r)->ip;
}

const char *address_get_interface(const struct resource *r)
{
	return ((const struct address *)r)->interface;
}

bool address_check_unused(struct resource *r, struct resource_error *ret)
{
	struct address_group *g = ((struct address *)r)->group;
	char text[RESOURCE_TEXT_SIZE];

	(void)address_group_survey(g);
	for (size_t i = 0; i < g->count; i++) { /* this server is the holder of those that it has */
		g->targets[i]->conflict = (struct conflict){.is_unused = g->surveys[i].virtual_index != 0};
		g->targets[i]->evidence = (struct evidence){0};
	}
	for (int round = 0; round <= CONFLICT_PROBES; round++) {
		bool is_probing = false;

		for (size_t i = 0; i < g->interface_count; i++)
			is_probing |= observer_probe_conflicts(g->interfaces[i].observer, g->context);
		if (!is_probing)
			break;
		for (size_t i = 0; i < g->count; i++) {
			if (g->targets[i]->conflict.is_unused || !g->targets[i]->conflict.foreign_answers)
				continue;
			describe_answerer((struct address *)g->resources[i], text);
			return address_refuse(ret, CLI_CONFIG,
				"choose an unused address, or remove this one from that host", "--address %.200s",
				text);
		}
		cli_pause_ms(CONFLICT_INTERVAL_MS);
	}
	return true;
}

void address_remove_leftovers(const char *argument)
{
	struct address_argument parsed = {0};

	if (address_parse(argument, &parsed, &(struct resource_error){0}))
		(void)leftovers_remove(&parsed.ip);
}

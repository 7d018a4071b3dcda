/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/address.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cli/service/address_argument.h"
#include "cli/service/address_neighbor.h"
#include "cli/service/fence.h"
#include "proto/base/mem.h"

#define PROBE_COUNT       4 /* unanswered in a row, after which the address counts as unused */
#define PROBE_INTERVAL_MS 50
#define PROBE_PAUSE_MS    250 /* after an answer */
#define RETRY_MS          100 /* of a removal or a survey that failed */
/* The kernel removes an expired address up to a second late, and its timers are up to an eighth too long. */
#define LIFETIME_DELAY_MS 1100

/* Pauses between announcements, which may be lost. The last one repeats, for switches that were restarted. */
static const int announce_pauses_ms[] = {20, 80, 200, 700, 1000, 3000, 10000};

struct address {
	struct resource base;
	const struct resource_context *context;
	struct vip ip;
	char interface[IF_NAMESIZE];
	struct mnl_socket *requests, *events;
	struct fence *fence; /* NULL without nftables, and before the claim */
	int announcer;       /* socket */

	struct link_state link;
	struct address_survey survey;
	int64_t survey_at; /* INT64_MAX unless the last survey failed */

	bool is_unused;  /* no foreign host has the address */
	int listener;    /* socket for answers to probes; -1 unless probing */
	int probes_sent; /* since the last answer */
	int answers;
	uint8_t answerer[ETH_ALEN];
	int64_t probe_at;

	int64_t kill_at;
	unsigned set_index;   /* the interface on which the address was set; 0: none */
	int64_t lifetime_end; /* as requested from the kernel */
	size_t announcements;
	int64_t announce_at;
};

static void fail(struct address *a, const char *action, int error)
{
	a->base.state = RESOURCE_FAILED;
	snprintf(a->base.reason, sizeof(a->base.reason), "cannot %s on %s: %s", action, a->interface, strerror(error));
}

static void describe_answerer(const struct address *a, char ret[RESOURCE_TEXT_SIZE])
{
	const uint8_t *m = a->answerer;

	snprintf(ret, RESOURCE_TEXT_SIZE, "%s is already in use by %02x:%02x:%02x:%02x:%02x:%02x on %s", a->ip.text,
		m[0], m[1], m[2], m[3], m[4], m[5], a->interface);
}

/* Holding the address */

static bool has_strict_lifetime(const struct address *a)
{
	return !a->fence || a->context->term_ms >= ADDRESS_LIFETIME_TERM_MS;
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

static int remove_address(struct address *a)
{
	int error;

	if (!a->set_index)
		return 0;
	error = link_remove_address(a->requests, &a->ip, a->set_index);
	if (error)
		return error;
	if (a->ip.family == AF_INET6)
		link_remove_route(a->requests, &a->ip, a->set_index);
	a->set_index = 0;
	return 0;
}

static void begin_announcing(struct address *a)
{
	a->announcements = 0;
	a->announce_at = 0;
}

/* Adds the address or renews its lifetime. */
static void set_address(struct address *a)
{
	int64_t now = supervisor_now(), lifetime_s = choose_lifetime_s(a, now);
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
	error = link_set_address(a->requests, &a->ip, a->link.index, (uint32_t)lifetime_s);
	if (error) {
		fail(a, "add the address", error);
		return;
	}
	a->set_index = a->link.index;
	a->lifetime_end = now + lifetime_s * NS_PER_SEC;
	error = needs_route(a) ? link_set_route(a->requests, &a->ip, a->link.index, (uint32_t)lifetime_s) : 0;
	/* These two mean that the link or the address has just gone again, so an event follows. */
	if (error && error != ENETDOWN && error != EINVAL)
		fail(a, "add the route to its subnet", error);
}

static void announce_address(struct address *a)
{
	const size_t last = MNL_ARRAY_SIZE(announce_pauses_ms) - 1;
	int64_t now = supervisor_now();

	if (now < a->announce_at || now >= a->kill_at)
		return;
	if (a->set_index && a->link.has_carrier && a->link.has_neighbors)
		neighbor_announce(a->announcer, &a->ip, &a->link, a->interface);
	a->announce_at = now + announce_pauses_ms[a->announcements] * NS_PER_MS;
	if (a->announcements < last)
		a->announcements++;
}

/* Watching the interface and the network */

static void stop_probing(struct address *a)
{
	if (a->listener >= 0)
		close(a->listener);
	a->listener = -1;
	a->probes_sent = 0;
}

static bool is_probing(const struct address *a)
{
	return !a->is_unused && a->link.has_carrier;
}

static void probe_network(struct address *a)
{
	int64_t now = supervisor_now();

	if (a->context->runs_elsewhere || (a->link.has_carrier && !a->link.has_neighbors))
		a->is_unused = true;
	if (!is_probing(a)) {
		stop_probing(a);
		return;
	}
	if (now < a->probe_at)
		return;
	a->probe_at = now + PROBE_INTERVAL_MS * NS_PER_MS;
	if (a->listener < 0)
		a->listener = neighbor_open_listener(&a->ip, a->link.index);
	if (a->listener < 0)
		return;
	if (neighbor_read_claim(a->listener, a->answerer)) {
		a->answers += a->answers < 2;
		a->probes_sent = 0;
		a->probe_at = now + PROBE_PAUSE_MS * NS_PER_MS;
	} else if (a->probes_sent == PROBE_COUNT) {
		a->is_unused = true;
		stop_probing(a);
	} else {
		a->probes_sent += neighbor_probe(a->listener, &a->ip, &a->link);
	}
}

static int survey_server(struct address *a)
{
	struct link_state before = a->link;
	int error = link_read_state(a->requests, a->interface, &a->link);

	if (!error)
		error = link_survey_addresses(a->requests, &a->ip, a->link.index, &a->survey);
	a->survey_at = error ? supervisor_now() + RETRY_MS * NS_PER_MS : INT64_MAX;
	if (a->link.index != before.index)
		stop_probing(a);
	if (a->link.has_carrier != before.has_carrier || memcmp(a->link.mac, before.mac, ETH_ALEN) != 0)
		begin_announcing(a);
	return error;
}

static bool find_obstacle(const struct address *a, char ret[RESOURCE_TEXT_SIZE])
{
	if (!a->link.index)
		snprintf(ret, RESOURCE_TEXT_SIZE, "interface %s does not exist", a->interface);
	else if (!a->link.has_carrier)
		snprintf(ret, RESOURCE_TEXT_SIZE, "%s %s", a->interface, a->link.is_up ? "has no carrier" : "is down");
	else if (a->survey.own_index)
		snprintf(ret, RESOURCE_TEXT_SIZE, "another program has configured %s on this server", a->ip.text);
	else if (a->base.state == RESOURCE_RUNNING && !a->set_index) /* the next renewal restores it */
		snprintf(ret, RESOURCE_TEXT_SIZE, "too little of the lease remains to keep the address");
	else if (!a->is_unused && a->answers >= 2) /* the first may come from a holder that is not known here yet */
		describe_answerer(a, ret);
	else if (!a->is_unused)
		snprintf(ret, RESOURCE_TEXT_SIZE, "checking that no other host uses %s", a->ip.text);
	else
		return false;
	return true;
}

static int64_t earlier(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* Ends every operation. */
static void publish_state(struct address *a)
{
	struct resource *r = &a->base;
	char obstacle[RESOURCE_TEXT_SIZE] = "";

	r->is_ready = !find_obstacle(a, obstacle);
	if (r->state != RESOURCE_FAILED && r->state != RESOURCE_STUCK)
		memcpy(r->reason, obstacle, sizeof(obstacle));
	r->wakeup = a->survey_at;
	if (is_probing(a))
		r->wakeup = earlier(r->wakeup, a->probe_at);
	if (r->state == RESOURCE_RUNNING)
		r->wakeup = earlier(r->wakeup, earlier(a->announce_at, a->kill_at));
	if (r->state == RESOURCE_STUCK)
		r->wakeup = earlier(r->wakeup, supervisor_now() + RETRY_MS * NS_PER_MS);
}

/* Operations */

static bool claim_address(struct resource *r, struct resource_error *ret)
{
	struct address *a = (struct address *)r;
	int error = r->min_term_ms ? 0 : fence_new(&a->ip, &a->fence);

	if (a->context->term_ms < r->min_term_ms)
		return address_refuse(ret, CLI_USAGE, "", "%s", r->warning);
	if (error == EBUSY)
		return address_refuse(ret, CLI_TEMPFAIL, "",
			"--address %s: another service on this server already manages this address", a->ip.text);
	if (error)
		return address_refuse(ret, CLI_FAILED, "", "--address %s: cannot install its nftables rules: %s",
			a->ip.text, strerror(error));
	a->events = link_open_events(a->ip.family);
	error = a->events ? survey_server(a) : errno;
	if (!error) {
		a->set_index = a->survey.virtual_index; /* left by a supervisor that was killed */
		error = remove_address(a);
	}
	if (error)
		return address_refuse(ret, CLI_FAILED, "", "--address %s: cannot manage the addresses of %s: %s",
			a->ip.text, a->interface, strerror(error));
	r->fd = mnl_socket_get_fd(a->events);
	probe_network(a);
	publish_state(a);
	return true;
}

static void move_deadline(struct resource *r, struct supervisor_deadlines d)
{
	struct address *a = (struct address *)r;
	bool is_shorter = d.kill_at < a->kill_at;
	int error;

	if (d.kill_at == a->kill_at || (r->state != RESOURCE_RUNNING && !is_shorter))
		return;
	a->kill_at = d.kill_at;
	error = a->fence ? fence_allow_until(a->fence, a->kill_at) : 0;
	if (error && r->state == RESOURCE_RUNNING)
		fail(a, "update the nftables rules", error);
	if (r->state != RESOURCE_RUNNING)
		(void)remove_address(a); /* the stop tries again */
	else if (!a->set_index || is_shorter || a->lifetime_end < a->kill_at)
		set_address(a);
	if (r->state == RESOURCE_RUNNING)
		announce_address(a);
	publish_state(a);
}

static void start_address(struct resource *r, uint64_t token, struct supervisor_deadlines d)
{
	struct address *a = (struct address *)r;

	(void)token;
	/* Setting an address that is the server's own would give it our lifetime, and later remove it. */
	if (link_drain_events(a->events))
		(void)survey_server(a);
	if (a->survey.own_index || !a->is_unused) {
		(void)find_obstacle(a, r->reason);
		r->state = RESOURCE_FAILED;
		publish_state(a);
		return;
	}
	r->state = RESOURCE_RUNNING;
	a->kill_at = INT64_MIN;
	move_deadline(r, d);
}

static void stop_address(struct resource *r)
{
	struct address *a = (struct address *)r;
	int error = remove_address(a);

	/* Without the address, the rules only hold back what open IPv6 connections still send. */
	if (a->fence)
		(void)fence_block(a->fence);
	if (error)
		fail(a, "remove the address", error);
	r->state = error ? RESOURCE_STUCK : RESOURCE_STOPPED;
	publish_state(a);
}

static void step_address(struct resource *r)
{
	struct address *a = (struct address *)r;
	bool has_changed = link_drain_events(a->events) || supervisor_now() >= a->survey_at;

	if (has_changed)
		(void)survey_server(a);
	if (r->state == RESOURCE_STUCK)
		stop_address(r);
	if (r->state == RESOURCE_RUNNING && supervisor_now() >= a->kill_at) {
		(void)remove_address(a);
		r->state = RESOURCE_FAILED;
		snprintf(r->reason, sizeof(r->reason), "the lease was not renewed in time");
	}
	if (r->state == RESOURCE_RUNNING && has_changed) {
		bool is_missing = a->survey.virtual_index != a->link.index;

		if (is_missing)
			begin_announcing(a);
		if (is_missing || needs_route(a))
			set_address(a);
	}
	if (r->state == RESOURCE_RUNNING)
		announce_address(a);
	probe_network(a);
	publish_state(a);
}

static void free_address(struct resource *r)
{
	struct address *a = (struct address *)r;

	fence_free(a->fence, remove_address(a) != 0);
	stop_probing(a);
	if (a->announcer >= 0)
		close(a->announcer);
	if (a->events)
		mnl_socket_close(a->events);
	if (a->requests)
		mnl_socket_close(a->requests);
	free(a);
}

static const struct resource_ops address_ops = {
	.claim = claim_address,
	.start = start_address,
	.set_deadlines = move_deadline,
	.stop = stop_address,
	.step = step_address,
	.free = free_address,
};

/* Construction */

static bool read_argument(struct address *a, const char *argument, struct resource_error *ret)
{
	struct address_argument resolved;

	a->requests = link_open();
	if (!a->requests)
		return address_refuse(
			ret, CLI_FAILED, "", "--address: cannot open a netlink socket: %s", strerror(errno));
	if (!address_resolve(a->requests, argument, &resolved, ret))
		return false;
	a->ip = resolved.ip;
	memcpy(a->interface, resolved.interface, sizeof(a->interface));
	return true;
}

static bool check_privileges(struct address *a, struct resource_error *ret)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
	bool is_admin = syscall(SYS_capget, &header, sets) == 0 && (sets[0].effective & CAP_TO_MASK(CAP_NET_ADMIN));

	a->announcer = is_admin ? neighbor_open() : -1;
	if (!is_admin || (a->announcer < 0 && errno == EPERM))
		return address_refuse(ret, CLI_NOPERM, "run the command as root",
			"--address %s: a virtual IP needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW", a->ip.text);
	if (a->announcer < 0)
		return address_refuse(ret, CLI_FAILED, "", "--address %s: cannot open a packet socket: %s", a->ip.text,
			strerror(errno));
	return true;
}

struct resource *address_new(const struct resource_context *context, const char *argument, struct resource_error *ret)
{
	struct address *a = xmalloc(sizeof(*a));
	struct resource *r = &a->base;
	int error;

	*a = (struct address){.base = {.ops = &address_ops, .fd = -1, .wakeup = INT64_MAX},
		.context = context,
		.announcer = -1,
		.listener = -1,
		.survey_at = INT64_MAX};
	if (!read_argument(a, argument, ret) || !check_privileges(a, ret)) {
		free_address(r);
		return NULL;
	}
	snprintf(r->label, sizeof(r->label), "address %s", argument);
	error = fence_check_support(&a->ip);
	if (error) {
		r->min_term_ms = ADDRESS_LIFETIME_TERM_MS;
		snprintf(r->warning, sizeof(r->warning),
			"--address %s: nftables is not available (%s), so only the lifetime of the address ends it, "
			"and the term must be at least 5s",
			a->ip.text, strerror(error));
	}
	return r;
}

bool address_check_unused(struct resource *r, struct resource_error *ret)
{
	struct address *a = (struct address *)r;
	char text[RESOURCE_TEXT_SIZE];

	(void)survey_server(a);
	for (int i = 0; i <= PROBE_COUNT && is_probing(a) && !a->answers; i++) {
		if (i > 0)
			cli_pause_ms(PROBE_INTERVAL_MS);
		a->probe_at = 0;
		probe_network(a);
	}
	if (!a->answers)
		return true;
	describe_answerer(a, text);
	return address_refuse(ret, CLI_CONFIG, "choose an unused address, or remove this one from that host",
		"--address %.200s", text);
}

void address_remove_leftovers(const char *argument)
{
	struct address_argument parsed = {0};
	struct resource_error error;
	struct address a = {0};
	bool is_gone;

	if (!address_parse(argument, &parsed, &error) || fence_new(&parsed.ip, &a.fence) != 0)
		return;
	a.ip = parsed.ip;
	a.requests = link_open();
	is_gone = a.requests && link_survey_addresses(a.requests, &a.ip, 0, &a.survey) == 0;
	a.set_index = a.survey.virtual_index;
	is_gone = is_gone && remove_address(&a) == 0;
	fence_free(a.fence, !is_gone);
	if (a.requests)
		mnl_socket_close(a.requests);
}

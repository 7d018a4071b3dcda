/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/probe_targets.h"

#include <string.h>

#include "proto/base/text.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/ip.h"

#define SSH_PORT           22    /* its clients are admins, and probes would use up their limit of connections */
#define EPHEMERAL_PORT_MIN 32768 /* the default; tuned servers lower it below the ports of applications */

static void format_ip(const struct maddr_ip *ip, char ret[PROBE_IP_SIZE])
{
	struct buf text = BUF_INIT;

	(void)(ip->family == 4 ? ip4_put(&text, ip->ip) : ip6_put(&text, ip->ip));
	(void)text_copy(ret, PROBE_IP_SIZE, buf_bytes(&text));
	buf_deinit(&text);
}

/* Returns false if there is no room. */
static bool add_target(struct probe_targets *t, const struct probe_target *target)
{
	for (size_t i = 0; i < t->count; i++)
		if (t->at[i].port == target->port && strcmp(t->at[i].ip, target->ip) == 0)
			return true;
	if (t->count == PROBE_TARGETS_MAX)
		return false;
	t->at[t->count++] = *target;
	return true;
}

/* ---- the ports of the definition ---- */

void probe_add_port(
	struct probe_targets *ports, const struct definition *d, const char *ip, uint16_t port, bool runs_everywhere)
{
	struct probe_target target = {.port = port};

	(void)text_copy(target.ip, sizeof(target.ip), bytes_str(ip ? ip : ""));
	if (!d->probe)
		(void)add_target(ports, &target);
	/* A check of the virtual IP does not show that a standby listens. */
	for (size_t i = 0; i < ports->count; i++)
		ports->at[i].runs_everywhere |= runs_everywhere && !ip && ports->at[i].port == port;
}

static const char *parse_port(const struct definition *d, struct bytes text, struct probe_target *target)
{
	struct endpoint e;

	if (endpoint_parse_port(text, &target->port) && target->port)
		return NULL;
	if (endpoint_parse(text, &e) || e.name.len || !e.ip.port)
		return "must be 'off', or PORT or ADDRESS:PORT, separated by commas";
	target->port = e.ip.port;
	format_ip(&e.ip, target->ip);
	return definition_has_virtual_ip(d, target->ip) ? NULL : "may name only a virtual IP of this service";
}

const char *probe_parse_ports(const struct definition *d, struct probe_targets *ret)
{
	bool has_family[2] = {false, false};
	size_t count = 0;

	*ret = (struct probe_targets){0};
	if (strcmp(d->probe, "off") == 0)
		return NULL;
	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++)
		if (r->kind == DEFINITION_ADDRESS)
			has_family[r->argument[strcspn(r->argument, ":@")] == ':'] = true;
	for (const char *at = d->probe;; at++) {
		/* A hook may start the application only on the holder. */
		struct probe_target target = {
			.is_explicit = true, .runs_everywhere = definition_has_only_addresses(d) && !d->on_change};
		const size_t len = strcspn(at, ","), before = ret->count;
		const char *flaw = parse_port(d, bytes_of(at, len), &target);
		const bool fits = !flaw && add_target(ret, &target);

		count += (ret->count - before) * (!target.ip[0] && has_family[0] && has_family[1] ? 2 : 1);
		if (!flaw && (!fits || count > PROBE_TARGETS_MAX))
			return "has more than 8 targets; a port counts once for IPv4 and once for IPv6";
		at += len;
		if (flaw || !*at)
			return flaw;
	}
}

/* ---- networks ---- */

static const struct probe_address *find_address(const struct probe_addresses *list, const struct maddr_ip *ip)
{
	for (const struct probe_address *a = list->at; a < list->at + list->count; a++)
		if (subnet_is_same_ip(&a->net.ip, ip))
			return a;
	return NULL;
}

struct network {
	struct subnet net; /* of a routed address: all addresses of its family */
	unsigned interface;
};

static struct network find_network(const struct probe_host *h, const struct probe_address *vip)
{
	const bool is_host = vip->net.bits == (vip->net.ip.family == 4 ? 32 : 128);
	struct network n = {{vip->net.ip, is_host ? 0 : vip->net.bits}, vip->interface};

	for (const struct probe_address *a = h->own.at; a < h->own.at + h->own.count; a++) {
		if (a->interface != vip->interface || a->net.ip.family != vip->net.ip.family)
			continue;
		if (subnet_contains(&a->net, &vip->net.ip))
			return (struct network){{vip->net.ip, is_host ? a->net.bits : n.net.bits}, a->interface};
	}
	return n;
}

static bool is_same_network(const struct probe_host *h, const struct probe_address *a, const struct probe_address *b)
{
	const struct network x = find_network(h, a), y = find_network(h, b);

	if (x.interface != y.interface || x.net.ip.family != y.net.ip.family)
		return false;
	if (x.net.bits == 0 || y.net.bits == 0)
		return x.net.bits == y.net.bits;
	return subnet_contains(&x.net, &y.net.ip) || subnet_contains(&y.net, &x.net.ip);
}

/* ---- targets ---- */

static const struct probe_address *find_virtual_ip(const struct probe_host *h, const char *text)
{
	struct maddr_ip ip;

	return ip_parse(bytes_str(text), &ip) ? find_address(&h->virtual, &ip) : NULL;
}

/* Unless `is_named`, it does nothing if the port has a target in that network. */
static void add_at(struct probe_targets *t, const struct probe_host *h, const struct probe_address *vip,
	struct probe_target target, bool is_named)
{
	if (!vip || t->count == PROBE_TARGETS_MAX)
		return;
	for (size_t i = 0; i < t->count && !is_named; i++)
		if (t->at[i].port == target.port && is_same_network(h, vip, find_virtual_ip(h, t->at[i].ip)))
			return;
	memset(target.ip, 0, sizeof(target.ip));
	format_ip(&vip->net.ip, target.ip);
	target.is_routed = find_network(h, vip).net.bits == 0;
	(void)add_target(t, &target);
}

static const struct probe_address *find_first_ip(const struct probe_host *h, unsigned family)
{
	for (const struct probe_address *a = h->virtual.at; a < h->virtual.at + h->virtual.count; a++)
		if (a->net.ip.family == family)
			return a;
	return NULL;
}

/* Each port gets a target before any gets a further network. */
struct probe_targets probe_list_targets(const struct definition *d, const struct probe_host *h,
	const struct probe_targets *ports, const struct probe_seen *seen)
{
	struct probe_targets t = {0};

	for (const struct probe_target *p = ports->at; p < ports->at + ports->count; p++) {
		if (h->virtual.count == 0 && p->is_explicit) {
			t.at[t.count] = *p;
			t.at[t.count++].is_routed = true;
		} else if (p->ip[0]) {
			add_at(&t, h, find_virtual_ip(h, p->ip), *p, true);
		} else {
			add_at(&t, h, find_first_ip(h, 4), *p, true);
			add_at(&t, h, find_first_ip(h, 6), *p, true);
		}
	}
	for (const struct probe_address *a = h->virtual.at; a < h->virtual.at + h->virtual.count; a++)
		for (size_t i = 0; i < ports->count; i++) {
			struct probe_target further = ports->at[i];

			further.is_explicit = false; /* the port may be meant only for the first network */
			if (!ports->at[i].is_explicit || !further.ip[0])
				add_at(&t, h, a, further, false);
		}
	for (const struct probe_seen_port *s = seen->at; s < seen->at + seen->count; s++)
		if (s->is_lasting && !d->probe)
			add_at(&t, h, find_address(&h->virtual, &s->at),
				(struct probe_target){.port = s->at.port,
					.is_seen = true,
					.runs_everywhere = definition_has_only_addresses(d) && !d->on_change},
				false);
	for (size_t i = 0; i < t.count; i++)
		t.at[i].opens_late = t.at[i].runs_everywhere ? d->on_change != NULL : h->forwards;
	return t;
}

/* ---- the ports of clients ---- */

bool probe_is_new_client(const struct probe_host *h, const struct probe_seen *seen, const struct maddr_ip *local,
	const struct maddr_ip *remote)
{
	const struct probe_address *vip = find_address(&h->virtual, local);

	if (!vip || local->port >= EPHEMERAL_PORT_MIN || local->port == SSH_PORT || seen->count == PROBE_TARGETS_MAX)
		return false;
	for (const struct probe_seen_port *s = seen->at; s < seen->at + seen->count; s++) {
		const struct probe_address *other =
			s->at.port == local->port ? find_address(&h->virtual, &s->at) : NULL;

		if (other && is_same_network(h, vip, other))
			return false;
	}
	return !find_address(&h->virtual, remote) && !find_address(&h->own, remote);
}

void probe_note_listener(struct probe_seen *seen, struct maddr_ip at, uint64_t listener)
{
	struct probe_seen_port *s = seen->at, *const end = seen->at + seen->count;

	while (s < end && (s->at.port != at.port || !subnet_is_same_ip(&s->at, &at)))
		s++;
	if (s < end && listener) {
		s->is_lasting |= s->listener == listener;
		s->listener = listener;
	} else if (s < end) {
		memmove(s, s + 1, (size_t)(end - s - 1) * sizeof(*s));
		seen->count--;
	} else if (listener && seen->count < PROBE_TARGETS_MAX) {
		seen->at[seen->count++] = (struct probe_seen_port){at, listener, false};
	}
}

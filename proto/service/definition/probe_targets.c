/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/probe_targets.h"

#include <string.h>

#include "proto/base/text.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/ip.h"
#include "proto/service/definition/definition.h"

static void format_ip(const struct maddr_ip *ip, char ret[PROBE_IP_SIZE])
{
	struct buf text = BUF_INIT;

	(void)(ip->family == 4 ? ip4_put(&text, ip->ip) : ip6_put(&text, ip->ip));
	(void)text_copy(ret, PROBE_IP_SIZE, buf_bytes(&text));
	buf_deinit(&text);
}

static bool find_first_ip(const struct definition *d, unsigned family, char ret[PROBE_IP_SIZE])
{
	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++) {
		struct maddr_ip ip;

		if (r->kind != DEFINITION_ADDRESS || !ip_parse(bytes_of(r->argument, strcspn(r->argument, "/@")), &ip))
			continue;
		if (ip.family != family)
			continue;
		format_ip(&ip, ret);
		return true;
	}
	return false;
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

static bool add_virtual_ips(struct probe_targets *t, const struct definition *d, struct probe_target target)
{
	bool fits = true;

	if (find_first_ip(d, 4, target.ip))
		fits = add_target(t, &target);
	if (find_first_ip(d, 6, target.ip))
		fits &= add_target(t, &target);
	return fits;
}

void probe_add_check(struct probe_targets *t, const struct definition *d, const char *ip, uint16_t port)
{
	/* A check of the virtual IP does not show that a standby listens. */
	struct probe_target target = {.port = port, .runs_everywhere = !ip && definition_has_only_addresses(d)};

	if (!ip) {
		(void)add_virtual_ips(t, d, target);
		return;
	}
	(void)text_copy(target.ip, sizeof(target.ip), bytes_str(ip));
	(void)add_target(t, &target);
}

static const char *parse_target(const struct definition *d, struct bytes text, struct probe_targets *t)
{
	static const char too_many[] = "has more than 4 targets; a port counts once for IPv4 and once for IPv6";
	/* A hook may start the application only on the holder. */
	struct probe_target target = {
		.is_explicit = true, .runs_everywhere = definition_has_only_addresses(d) && !d->on_change};
	struct endpoint e;

	if (endpoint_parse_port(text, &target.port) && target.port) {
		if (definition_count(d, DEFINITION_ADDRESS) == 0)
			return add_target(t, &target) ? NULL : too_many;
		return add_virtual_ips(t, d, target) ? NULL : too_many;
	}
	if (endpoint_parse(text, &e) || e.name.len || !e.ip.port)
		return "must be 'off', or PORT or ADDRESS:PORT, separated by commas";
	target.port = e.ip.port;
	format_ip(&e.ip, target.ip);
	if (!definition_has_virtual_ip(d, target.ip))
		return "may name only a virtual IP of this service";
	return add_target(t, &target) ? NULL : too_many;
}

const char *probe_parse_targets(const struct definition *d, struct probe_targets *ret)
{
	*ret = (struct probe_targets){0};
	if (strcmp(d->probe, "off") == 0)
		return NULL;
	for (const char *at = d->probe;; at++) {
		const size_t len = strcspn(at, ",");
		const char *flaw = parse_target(d, bytes_of(at, len), ret);

		at += len;
		if (flaw || !*at)
			return flaw;
	}
}

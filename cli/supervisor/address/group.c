/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/group.h"

#include <assert.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define RETRY_MS 100 /* of a survey that failed */

struct address_group *address_group_new(const struct resource_context *context)
{
	struct address_group *g = xcalloc(1, sizeof(*g));

	g->sender = g->fence_support[0] = g->fence_support[1] = -1;
	g->survey_at = g->probe_at = INT64_MAX;
	g->check = (struct conflict_check){
		.context = context, .ips = g->ips, .links = g->links, .conflicts = g->conflicts, .listeners = {-1, -1}};
	return g;
}

void address_group_free(struct address_group *g)
{
	if (!g)
		return;
	fence_free(g->fence, g->keeps_rules);
	conflict_close_listeners(&g->check);
	if (g->sender >= 0)
		close(g->sender);
	if (g->events)
		mnl_socket_close(g->events);
	if (g->requests)
		mnl_socket_close(g->requests);
	free(g);
}

size_t address_group_add(struct address_group *g, struct resource *r, const struct address_argument *a)
{
	size_t i = g->count++;

	assert(i < DEFINITION_ADDRESSES_MAX && !g->events);
	g->resources[i] = r;
	g->ips[i] = a->ip;
	memcpy(g->interfaces[i], a->interface, IF_NAMESIZE);
	g->check.count = g->count;
	g->check.sender = g->sender;
	return i;
}

int address_group_check_fence(struct address_group *g, const struct vip *ip)
{
	int *support = &g->fence_support[ip->family == AF_INET6];

	if (*support < 0)
		*support = fence_check_support(g->requests, ip);
	return *support;
}

static void wake_resources(struct address_group *g)
{
	for (size_t i = 0; i < g->count; i++)
		g->resources[i]->wakeup = 0;
}

int address_group_survey(struct address_group *g)
{
	int error = 0;

	for (size_t i = 0; i < g->count && !error; i++) {
		if (i > 0 && strcmp(g->interfaces[i], g->interfaces[i - 1]) == 0)
			g->links[i] = g->links[i - 1];
		else
			error = link_read_state(g->requests, g->interfaces[i], &g->links[i]);
	}
	if (!error)
		error = link_survey_all(g->requests, g->ips, g->links, g->count, g->surveys);
	g->survey_at = error ? process_now() + RETRY_MS * NS_PER_MS : INT64_MAX;
	g->survey_count++;
	for (size_t i = 0; i < g->count; i++)
		if (!g->conflicts[i].is_unused && g->probe_at == INT64_MAX) /* the carrier may have come */
			g->probe_at = 0;
	wake_resources(g);
	return error;
}

bool address_group_claim(struct address_group *g, struct resource_error *ret)
{
	const struct fence_opts o = {g->ips, g->count, g->check.context->term_ms, g->requests, g->sender};
	size_t at = 0;
	int error = 0;

	if (g->events)
		return true;
	if (g->fence_support[0] <= 0 && g->fence_support[1] <= 0)
		error = fence_new(&o, &g->fence, &at);
	if (error == EBUSY)
		return address_refuse(ret, CLI_TEMPFAIL, "",
			"--address %s: another service on this server already manages this address", g->ips[at].text);
	if (error)
		return address_refuse(ret, CLI_FAILED, "", "--address %s: cannot install its nftables rules: %s",
			g->ips[0].text, strerror(error));
	g->events = link_open_events(link_find_family(g->ips, g->count));
	error = g->events ? address_group_survey(g) : errno;
	if (error)
		return address_refuse(ret, CLI_FAILED, "", "--address %s: cannot manage the addresses of %s: %s",
			g->ips[0].text, g->interfaces[0], strerror(error));
	return true;
}

void address_group_step(struct address_group *g)
{
	if (link_drain_events(g->events) || process_now() >= g->survey_at)
		(void)address_group_survey(g);
	if (process_now() >= g->probe_at) {
		g->probe_at =
			conflict_probe_all(&g->check) ? process_now() + CONFLICT_INTERVAL_MS * NS_PER_MS : INT64_MAX;
		wake_resources(g);
	}
	if (g->fence)
		fence_step(g->fence);
}

int64_t address_group_wakeup(const struct address_group *g)
{
	int64_t at = g->survey_at < g->probe_at ? g->survey_at : g->probe_at;

	return g->fence && fence_wakeup(g->fence) < at ? fence_wakeup(g->fence) : at;
}

void address_group_block_if_idle(struct address_group *g)
{
	for (size_t i = 0; i < g->count; i++)
		if (g->resources[i]->state == RESOURCE_RUNNING)
			return;
	if (g->fence)
		fence_block(g->fence);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/group.h"

#include <assert.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/resource/address/nat.h"
#include "proto/base/mem.h"
#include "proto/view/service.h"

#define RETRY_MS 100 /* of a survey that failed */
#define KEY_SIZE 32

struct address_group *address_group_new(const struct resource_context *context)
{
	struct address_group *g = xcalloc(1, sizeof(*g));

	g->sender = g->inherited = g->fence_support[0] = g->fence_support[1] = -1;
	g->survey_at = INT64_MAX;
	g->context = context;
	return g;
}

void address_group_free(struct address_group *g)
{
	if (!g)
		return;
	fence_free(g->fence, g->keeps_rules);
	for (size_t i = 0; i < g->interface_count; i++)
		observer_free(g->interfaces[i].observer);
	for (size_t i = 0; i < g->count; i++)
		free(g->targets[i]);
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
	struct group_interface *on = g->interfaces;
	size_t i = g->count++;

	assert(i < DEFINITION_ADDRESSES_MAX && !g->events);
	g->resources[i] = r;
	g->ips[i] = a->ip;
	while (on->observer && strcmp(on->observer->interface, a->interface) != 0)
		on++;
	if (!on->observer) {
		*on = (struct group_interface){observer_new(a->interface, g->requests, g->sender), i};
		g->interface_count++;
	}
	g->observers[i] = on->observer;
	g->targets[i] = xcalloc(1, sizeof(struct target));
	g->targets[i]->ip = a->ip;
	observer_add_address(on->observer, g->targets[i]);
	return i;
}

int address_group_check_fence(struct address_group *g, const struct vip *ip)
{
	int *support = &g->fence_support[ip->family == AF_INET6];

	if (*support < 0)
		*support = fence_check_support(g->requests, ip);
	return *support;
}

static bool supports_fence(const struct address_group *g)
{
	return g->fence_support[0] <= 0 && g->fence_support[1] <= 0;
}

/* A watchdog does not help, because the connections also outlast an orderly stop. */
void address_group_check_nat(struct address_group *g)
{
	struct mnl_socket *s;
	enum nat_use use;

	if (supports_fence(g))
		return;
	if (g->context->definition->no_fencing)
		return;
	s = nft_open();
	use = nat_detect(s);
	if (s)
		mnl_socket_close(s);
	if (use == NAT_PRESENT)
		resource_format(g->resources[0]->risk,
			"NAT or IPVS connections would outlast the lease without the fence, which needs nftables, "
			"Linux 5.13 and lo up; --no-fencing accepts the risk");
}

static void wake_resources(struct address_group *g)
{
	for (size_t i = 0; i < g->count; i++)
		g->resources[i]->wakeup = 0;
}

int address_group_survey(struct address_group *g)
{
	int error = 0;

	for (size_t i = 0; i < g->interface_count && !error; i++) {
		struct observer *o = g->interfaces[i].observer;
		struct link_state link;

		error = link_read_state(g->requests, o->interface, &link);
		if (!error)
			observer_set_link(o, &link);
	}
	for (size_t i = 0; i < g->count; i++)
		g->links[i] = g->observers[i]->link;
	if (!error)
		error = link_survey_all(g->requests, g->ips, g->links, g->count, g->surveys);
	g->survey_at = error ? process_now() + RETRY_MS * NS_PER_MS : INT64_MAX;
	g->survey_count++;
	wake_resources(g);
	return error;
}

void address_group_inherit_socket(struct address_group *g, int fd)
{
	g->inherited = fd;
}

int address_group_get_socket(const struct address_group *g)
{
	return g->fence ? fence_socket(g->fence) : -1;
}

bool address_group_claim(struct address_group *g, struct resource_error *ret)
{
	const struct fence_opts o = {g->ips, g->count, g->context->term_ms, g->requests, g->sender, g->inherited};
	size_t at = 0;
	int error = 0;

	if (g->events)
		return true;
	if (supports_fence(g))
		error = fence_new(&o, &g->fence, &at);
	if (error == EUSERS)
		return address_refuse(ret, CLI_TEMPFAIL, "",
			"--address %s: cannot share the fence: the other supervisors are frozen or run as other users",
			g->ips[at].text);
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
			g->ips[0].text, g->observers[0]->interface, strerror(error));
	return true;
}

/* The number in the key is the position of the address among the resources, which is the same on all candidates. */
static void name_detail(const struct definition *d, size_t address, char ret[KEY_SIZE])
{
	size_t number = 0;

	for (size_t seen = 0; number < d->resource_count; number++)
		if (d->resources[number].kind == DEFINITION_ADDRESS && seen++ == address)
			break;
	(void)snprintf(ret, KEY_SIZE, "reach%zu", number);
}

/* What the other supervisors that are running say about an interface. */
static void collect_messages(const struct view_service *view, const char *key, struct reach_view *v)
{
	for (size_t i = 0; i < view->candidate_count && v->count < POLICY_PEERS_MAX; i++) {
		const struct view_candidate *c = &view->candidates[i];
		const char *message = view_find_detail(c, key);

		if (message && !c->is_self && c->is_online && c->state != REPORT_STOPPED)
			v->messages[v->count++] = message;
	}
}

static void publish_messages(struct address_group *g)
{
	struct resource *first = g->resources[0];
	char key[KEY_SIZE];

	json_decref(first->details);
	first->details = NULL;
	first->has_new_details = true;
	for (const struct group_interface *on = g->interfaces; on < g->interfaces + g->interface_count; on++)
		if (on->observer->reach.message[0]) {
			name_detail(g->context->definition, on->first, key);
			first->details = first->details ? first->details : json_object();
			json_object_set_new(first->details, key, json_string(on->observer->reach.message));
		}
}

void address_group_set_view(struct address_group *g, const struct resource_view *view)
{
	for (size_t i = 0; i < g->interface_count && i < CUTOFF_INTERFACES_MAX; i++) {
		const struct group_interface *on = &g->interfaces[i];
		struct reach_view v = {0};
		char key[KEY_SIZE];

		if (view->token && g->resources[on->first]->state == RESOURCE_RUNNING)
			v = (struct reach_view){.role = REACH_HOLDER, .token = view->token};
		else if (!view->token && view->holder && view->holder->token)
			v = (struct reach_view){.role = REACH_STANDBY, .token = view->holder->token};
		v.is_held = view->token || view->service->holder_id;
		name_detail(g->context->definition, on->first, key);
		collect_messages(view->service, key, &v);
		reach_set_view(&on->observer->reach, &v, (mono_t){process_now()});
		g->resources[on->first]->wakeup = 0;
	}
	publish_messages(g);
}

void address_group_step(struct address_group *g)
{
	if (link_drain_events(g->events) || process_now() >= g->survey_at)
		(void)address_group_survey(g);
	for (size_t i = 0; i < g->interface_count; i++)
		if (observer_step(g->interfaces[i].observer, g->context)) {
			publish_messages(g);
			wake_resources(g);
		}
	if (g->fence)
		fence_step(g->fence);
}

int64_t address_group_wakeup(const struct address_group *g)
{
	mono_t first = {g->survey_at};
	int64_t at;

	for (size_t i = 0; i < g->interface_count; i++)
		first = mono_min(first, observer_deadline(g->interfaces[i].observer));
	at = first.ns;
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

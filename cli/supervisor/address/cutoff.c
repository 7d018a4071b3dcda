/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/cutoff.h"

#include <arpa/inet.h>
#include <libmnl/libmnl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/address/argument.h"
#include "cli/supervisor/address/probe.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/service/reach.h"

#define PACKETS_MAX 512 /* read at a time; more than a socket holds by default */

struct interface {
	const struct resource *resource;
	struct address_argument address;
	char key[32], obstacle[RESOURCE_TEXT_SIZE];
	struct reach reach;
	struct link_state link;

	int fd;                                  /* -1 before the first round */
	struct vip targets[1 + REACH_HOSTS_MAX]; /* the virtual IP, and the hosts of the last round */
	size_t target_count;
};

struct cutoff {
	struct mnl_socket *requests; /* NULL without addresses */
	struct interface at[CUTOFF_INTERFACES_MAX];
	size_t count;
	bool is_changed; /* by a view, since the last step */
};

struct cutoff *cutoff_new(void)
{
	return xcalloc(1, sizeof(struct cutoff));
}

void cutoff_free(struct cutoff *s)
{
	for (size_t i = 0; i < s->count; i++)
		if (s->at[i].fd >= 0)
			close(s->at[i].fd);
	if (s->requests)
		mnl_socket_close(s->requests);
	free(s);
}

void cutoff_add_address(struct cutoff *s, const struct resource *address, size_t number, const char *argument)
{
	struct interface g = {.resource = address, .fd = -1};
	struct resource_error error;

	if (!s->requests)
		s->requests = link_open();
	/* The resource has reported whatever is wrong with the argument. */
	if (s->count == CUTOFF_INTERFACES_MAX || !s->requests || !address_resolve(s->requests, argument, &g.address, &error))
		return;
	for (size_t i = 0; i < s->count; i++)
		if (strcmp(s->at[i].address.interface, g.address.interface) == 0)
			return;
	(void)snprintf(g.key, sizeof(g.key), "reach%zu", number);
	resource_format(g.obstacle, "%s is cut off from its network, which another server reaches", g.address.interface);
	s->at[s->count++] = g;
}

void cutoff_set_view(struct cutoff *s, const json_t *view, const json_t *holder, uint64_t token)
{
	for (struct interface *g = s->at; g < s->at + s->count; g++) {
		const struct reach before = g->reach;
		struct reach_view v = {0};
		const json_t *c;
		size_t i;

		if (token && g->resource->state == RESOURCE_RUNNING)
			v = (struct reach_view){.role = REACH_HOLDER, .token = token};
		else if (!token && json_is_integer(json_object_get(holder, "token")))
			v = (struct reach_view){.role = REACH_STANDBY,
				.token = (uint64_t)json_integer_value(json_object_get(holder, "token"))};
		v.is_held = token || json_is_string(json_object_get(view, "holder"));
		json_array_foreach(json_object_get(view, "candidates"), i, c) {
			const char *message = json_string_value(json_object_get(json_object_get(c, "details"), g->key));

			if (message && v.count < POLICY_PEERS_MAX && json_is_true(json_object_get(c, "online")) &&
				!json_is_true(json_object_get(c, "self")) &&
				strcmp(out_text(c, "state"), report_state_name(REPORT_STOPPED)) != 0)
				v.messages[v.count++] = message;
		}
		reach_set_view(&g->reach, &v, (mono_t){process_now()});
		s->is_changed |= before.is_cut_off != g->reach.is_cut_off || strcmp(before.message, g->reach.message) != 0;
	}
}

static void read_answers(struct interface *g)
{
	struct probe_packet p;

	for (int i = 0; g->fd >= 0 && i < PACKETS_MAX && probe_read(g->fd, g->targets, g->target_count, &p); i++)
		if (p.kind == PROBE_REPLY)
			reach_note_answer(&g->reach, p.target ? g->targets[p.target].text : NULL);
}

static bool read_link(struct cutoff *s, struct interface *g)
{
	return link_read_state(s->requests, g->address.interface, &g->link) == 0 && g->link.has_carrier &&
	       g->link.has_neighbors;
}

static bool prepare_socket(struct interface *g)
{
	g->targets[0] = g->address.ip;
	g->target_count = 1;
	for (size_t i = 0; i < g->reach.asked_count; i++) {
		struct vip *to = &g->targets[g->target_count];

		*to = g->address.ip;
		memcpy(to->text, g->reach.hosts[i].address, sizeof(to->text));
		g->target_count += inet_pton(to->family, to->text, to->bytes) == 1;
	}
	if (g->fd >= 0)
		return probe_set_targets(g->fd, g->targets, g->target_count, g->link.index);
	g->fd = probe_open(g->targets, g->target_count, g->link.index);
	return g->fd >= 0;
}

static bool send_round(struct cutoff *s, struct interface *g)
{
	bool is_sent = true;

	if ((!reach_is_answered(&g->reach) || g->target_count != 1) && !(read_link(s, g) && prepare_socket(g)))
		return false;
	/* Without a source, the request changes no neighbor cache. */
	if (g->reach.role == REACH_STANDBY)
		is_sent = probe_send(g->fd, &g->link, NULL, &g->targets[0], NULL);
	for (size_t i = 1; i < g->target_count; i++) {
		struct vip source = probe_find_source(s->requests, &g->targets[i], g->link.index);

		is_sent &= probe_send(g->fd, &g->link, &source, &g->targets[i], NULL);
	}
	return is_sent;
}

bool cutoff_step(struct cutoff *s)
{
	mono_t now = {process_now()};
	bool has_stepped = s->is_changed;

	s->is_changed = false;
	for (struct interface *g = s->at; g < s->at + s->count; g++) {
		if (!mono_reached(reach_deadline(&g->reach), now))
			continue;
		has_stepped = true;
		read_answers(g);
		if (reach_needs_neighbors(&g->reach, now) && read_link(s, g)) {
			struct reach_host hosts[REACH_HOSTS_MAX];
			size_t count = link_list_hosts(s->requests, &g->address.ip, g->link.index, hosts);

			reach_set_neighbors(&g->reach, hosts, count, now);
		}
		if (reach_step(&g->reach, now) && !send_round(s, g))
			reach_cancel_round(&g->reach, now);
	}
	return has_stepped;
}

int64_t cutoff_wakeup(const struct cutoff *s)
{
	mono_t at = s->is_changed ? MONO_ZERO : MONO_NEVER;

	for (size_t i = 0; i < s->count; i++)
		at = mono_min(at, reach_deadline(&s->at[i].reach));
	return at.ns;
}

const char *cutoff_find_obstacle(const struct cutoff *s, const struct resource *address)
{
	for (const struct interface *g = s->at; g < s->at + s->count; g++)
		if (g->resource == address && g->reach.is_cut_off)
			return g->obstacle;
	return NULL;
}

json_t *cutoff_encode_details(const struct cutoff *s)
{
	json_t *details = NULL;

	for (const struct interface *g = s->at; g < s->at + s->count; g++)
		if (g->reach.message[0]) {
			details = details ? details : json_object();
			json_object_set_new(details, g->key, json_string(g->reach.message));
		}
	return details;
}

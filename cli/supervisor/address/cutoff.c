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
#include "proto/base/mem.h"
#include "proto/service/network/reach.h"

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
	struct interface iface = {.resource = address, .fd = -1};
	struct resource_error error;

	if (!s->requests)
		s->requests = link_open();
	/* The resource has reported whatever is wrong with the argument. */
	if (s->count == CUTOFF_INTERFACES_MAX || !s->requests || !address_resolve(s->requests, argument, &iface.address, &error))
		return;
	for (size_t i = 0; i < s->count; i++)
		if (strcmp(s->at[i].address.interface, iface.address.interface) == 0)
			return;
	(void)snprintf(iface.key, sizeof(iface.key), "reach%zu", number);
	resource_format(iface.obstacle, "%s is cut off from its network, which another server reaches", iface.address.interface);
	s->at[s->count++] = iface;
}

/* What the other supervisors that are running say about this interface. */
static void collect_messages(const struct interface *iface, const struct view_service *view, struct reach_view *v)
{
	for (size_t i = 0; i < view->candidate_count && v->count < POLICY_PEERS_MAX; i++) {
		const struct view_candidate *c = &view->candidates[i];
		const char *message = view_find_detail(c, iface->key);

		if (c->is_self || !c->is_online || c->state == REPORT_STOPPED)
			continue;
		if (message)
			v->messages[v->count++] = message;
	}
}

void cutoff_set_view(
	struct cutoff *s, const struct view_service *view, const struct view_candidate *holder, uint64_t token)
{
	for (struct interface *iface = s->at; iface < s->at + s->count; iface++) {
		const struct reach before = iface->reach;
		struct reach_view v = {0};

		if (token && iface->resource->state == RESOURCE_RUNNING)
			v = (struct reach_view){.role = REACH_HOLDER, .token = token};
		else if (!token && holder && holder->token)
			v = (struct reach_view){.role = REACH_STANDBY, .token = holder->token};
		v.is_held = token || view->holder_id;
		collect_messages(iface, view, &v);
		reach_set_view(&iface->reach, &v, (mono_t){process_now()});
		s->is_changed |= before.is_cut_off != iface->reach.is_cut_off;
		s->is_changed |= strcmp(before.message, iface->reach.message) != 0;
	}
}

static void read_answers(struct interface *iface)
{
	struct probe_packet p;

	for (int i = 0; iface->fd >= 0 && i < PACKETS_MAX && probe_read(iface->fd, iface->targets, iface->target_count, &p); i++)
		if (p.kind == PROBE_REPLY)
			reach_note_answer(&iface->reach, p.target ? iface->targets[p.target].text : NULL);
}

static bool read_link(struct cutoff *s, struct interface *iface)
{
	return link_read_state(s->requests, iface->address.interface, &iface->link) == 0 && iface->link.has_carrier &&
	       iface->link.has_neighbors;
}

static bool prepare_socket(struct interface *iface)
{
	iface->targets[0] = iface->address.ip;
	iface->target_count = 1;
	for (size_t i = 0; i < iface->reach.asked_count; i++) {
		struct vip *to = &iface->targets[iface->target_count];

		*to = iface->address.ip;
		memcpy(to->text, iface->reach.hosts[i].address, sizeof(to->text));
		iface->target_count += inet_pton(to->family, to->text, to->bytes) == 1;
	}
	if (iface->fd >= 0)
		return probe_set_targets(iface->fd, iface->targets, iface->target_count, iface->link.index);
	iface->fd = probe_open(iface->targets, iface->target_count, iface->link.index);
	return iface->fd >= 0;
}

/* In the steady state the last round was answered and probed only the virtual IP. The link and the socket are then
 * known to work, and the next round needs no netlink request. */
static bool prepare_round(struct cutoff *s, struct interface *iface)
{
	bool probed_only_vip = iface->target_count == 1;

	if (reach_is_answered(&iface->reach) && probed_only_vip)
		return true;
	if (!read_link(s, iface))
		return false;
	return prepare_socket(iface);
}

static bool send_round(struct cutoff *s, struct interface *iface)
{
	bool is_sent = true;

	if (!prepare_round(s, iface))
		return false;
	/* Without a source, the request changes no neighbor cache. */
	if (iface->reach.role == REACH_STANDBY)
		is_sent = probe_send(iface->fd, &iface->link, NULL, &iface->targets[0], NULL);
	for (size_t i = 1; i < iface->target_count; i++) {
		struct vip source = probe_find_source(s->requests, &iface->targets[i], iface->link.index);

		is_sent &= probe_send(iface->fd, &iface->link, &source, &iface->targets[i], NULL);
	}
	return is_sent;
}

bool cutoff_step(struct cutoff *s)
{
	mono_t now = {process_now()};
	bool has_stepped = s->is_changed;

	s->is_changed = false;
	for (struct interface *iface = s->at; iface < s->at + s->count; iface++) {
		if (!mono_reached(reach_deadline(&iface->reach), now))
			continue;
		has_stepped = true;
		read_answers(iface);
		if (reach_needs_neighbors(&iface->reach, now) && read_link(s, iface)) {
			struct reach_host hosts[REACH_HOSTS_MAX];
			size_t count = link_list_hosts(s->requests, &iface->address.ip, iface->link.index, hosts);

			reach_set_neighbors(&iface->reach, hosts, count, now);
		}
		if (reach_step(&iface->reach, now) && !send_round(s, iface))
			reach_cancel_round(&iface->reach, now);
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
	for (const struct interface *iface = s->at; iface < s->at + s->count; iface++)
		if (iface->resource == address && iface->reach.is_cut_off)
			return iface->obstacle;
	return NULL;
}

json_t *cutoff_encode_details(const struct cutoff *s)
{
	json_t *details = NULL;

	for (const struct interface *iface = s->at; iface < s->at + s->count; iface++)
		if (iface->reach.message[0]) {
			details = details ? details : json_object();
			json_object_set_new(details, iface->key, json_string(iface->reach.message));
		}
	return details;
}

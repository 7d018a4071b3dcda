/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/stopper.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/resource/address/address.h"
#include "cli/supervisor/resource/address/connections.h"
#include "cli/supervisor/resource/command/command.h"
#include "cli/supervisor/log.h"
#include "proto/base/mem.h"

#define WAIT_MS 1000 /* then the stop goes on, and some clients may get no reset */

/* An address without a carrier, for example, reaches no client. */
static bool can_send(const struct plan *p, size_t i)
{
	if (p->policy.resources[i].kind != POLICY_ADDRESS)
		return false;
	return p->resources[i]->state == RESOURCE_RUNNING && p->resources[i]->is_ready;
}

static void warn(const struct stopper *s, int error)
{
	service_log(s->c, true, "warning: cannot reset the open connections, so clients may keep waiting: %s",
		error == EOPNOTSUPP ? "the kernel lacks CONFIG_INET_DIAG_DESTROY" : strerror(error));
}

static void end_reset(struct stopper *s)
{
	if (s->reset >= 0)
		connections_end_reset(s->reset);
	s->reset = -1;
}

/* New connections are held off until then. */
static void end_reset_after_addresses(struct stopper *s)
{
	if (s->reset < 0 || s->fd >= 0)
		return;
	for (size_t i = s->range.first; i < s->range.end; i++)
		if (s->plan->policy.resources[i].kind == POLICY_ADDRESS &&
			s->plan->resources[i]->state == RESOURCE_RUNNING)
			return;
	end_reset(s);
}

static void begin_reset(struct stopper *s, size_t index, struct policy_range range)
{
	struct vip *ips = xcalloc(range.end - range.first, sizeof(*ips));
	size_t count = 0;

	for (size_t i = range.first; i < range.end; i++)
		if (can_send(s->plan, i))
			ips[count++] = *address_get_ip(s->plan->resources[i]);
	if (count > 0) {
		end_reset(s);
		s->fd = s->reset = connections_begin_reset(ips, count);
		if (s->fd < 0)
			warn(s, errno);
		s->range = range;
		s->waiting = index;
		s->give_up_at = process_now() + WAIT_MS * NS_PER_MS;
	}
	free(ips);
}

static void stop_resource(struct stopper *s, size_t index)
{
	struct resource *r = s->plan->resources[index];

	r->ops->stop(r);
	if (r == s->plan->command && s->plan->context.has_failed) /* a hung program must not delay the failover */
		command_limit_stop(r, s->plan->definition.stop_timeout_ms * NS_PER_MS);
	end_reset_after_addresses(s);
}

void stopper_stop(struct stopper *s, size_t index, struct policy_range disconnect)
{
	if (s->fd < 0 && disconnect.first < disconnect.end)
		begin_reset(s, index, disconnect);
	if (s->fd < 0 || s->waiting != index)
		stop_resource(s, index);
}

bool stopper_step(struct stopper *s, size_t *ret_index)
{
	int error;

	if (s->fd < 0) {
		end_reset_after_addresses(s); /* they may have failed */
		return false;
	}
	error = connections_read_result(s->fd);
	if (error == EAGAIN && process_now() < stopper_wakeup(s))
		return false;
	if (error)
		warn(s, error == EAGAIN ? ETIMEDOUT : error);
	s->fd = -1;
	stop_resource(s, s->waiting);
	*ret_index = s->waiting;
	return true;
}

int64_t stopper_wakeup(const struct stopper *s)
{
	if (s->fd < 0)
		return INT64_MAX;
	return s->stop_at < s->give_up_at ? s->stop_at : s->give_up_at;
}

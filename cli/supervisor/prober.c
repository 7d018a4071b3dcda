/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/prober.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "cli/supervisor/check/host.h"
#include "proto/base/evidence.h"

void prober_init(struct prober *p)
{
	*p = (struct prober){.fd = -1, .ends_at = INT64_MAX};
}

/* A forked process may have a copy of the socket, so closing it would not remove it from the set. */
static void close_socket(struct prober *p, size_t index)
{
	if (p->sockets[index] < 0)
		return;
	(void)epoll_ctl(p->fd, EPOLL_CTL_DEL, p->sockets[index], NULL);
	close(p->sockets[index]);
	p->sockets[index] = -1;
}

static void end_round(struct prober *p)
{
	for (size_t i = 0; i < p->socket_count; i++)
		close_socket(p, i);
	p->socket_count = 0;
	p->ends_at = INT64_MAX;
}

void prober_deinit(struct prober *p)
{
	end_round(p);
	if (p->fd >= 0)
		close(p->fd);
	p->fd = -1;
}

/* ---- the view ---- */

static bool is_probed(const struct plan *plan, const struct view_service *view, const struct view_candidate *c)
{
	if (c->is_self || !c->is_online || !view_is_same(c->definition, plan->hash))
		return false;
	if (!view->holder->is_self)
		return c->is_holder;
	/* The application of a standby that is not ready may be down, which its own check reports. */
	return c->state == REPORT_STANDBY || !definition_has_only_addresses(&plan->definition);
}

static struct probe_view read_view(const struct plan *plan, const struct view_service *view)
{
	struct probe_view v = {.expected = view->expectation};

	if (!view->holder || view->holder->state != REPORT_RUNNING)
		return v;
	view_each_candidate (view, c)
		if (v.count < EVIDENCE_SILENT_MAX && is_probed(plan, view, c))
			v.peers[v.count++] = (struct probe_peer){c->peer_id, c->ip};
	v.is_holder = view->holder->is_self;
	v.token = v.is_holder || v.count > 0 ? view->token : 0;
	return v;
}

void prober_update(
	struct prober *p, const struct plan *plan, const struct probe_targets *targets, const struct view_service *view)
{
	struct probe_view v = read_view(plan, view);

	if (strcmp(p->hash, plan->hash) != 0) {
		prober_deinit(p);
		probes_init(&p->probes, targets);
		memcpy(p->hash, plan->hash, sizeof(p->hash));
	}
	if (!view->self || !view_is_same(view->self->definition, plan->hash)) /* the view predates a reload */
		v = (struct probe_view){0};
	if (probes_set_view(&p->probes, &v))
		end_round(p);
}

/* ---- rounds ---- */

static void finish_path(struct prober *p, size_t index, int error)
{
	enum probe_outcome failure = error == ECONNREFUSED ? PROBE_REFUSED : PROBE_SILENT;

	close_socket(p, index);
	probes_finish(&p->probes, index, error ? failure : PROBE_ACCEPTED);
}

/* Returns 0 if the connection is under way, or else an errno value. */
static int connect_path(struct prober *p, size_t index)
{
	static const struct linger reset = {.l_onoff = 1};
	static const int off = 0;
	union check_address address;
	const socklen_t len = check_address_parse(p->probes.paths[index].ip, p->probes.paths[index].port, &address);
	const int fd = len ? socket(address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0) : -1;

	p->sockets[index] = fd;
	if (fd < 0)
		return EINVAL;
	(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &off, sizeof(off));
	if (connect(fd, &address.any, len) != 0 && errno != EINPROGRESS)
		return errno;
	return epoll_ctl(p->fd, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLOUT}) == 0 ? 0 : errno;
}

static void begin_round(struct prober *p, int64_t now)
{
	if (p->fd < 0)
		p->fd = epoll_create1(EPOLL_CLOEXEC);
	probes_begin_round(&p->probes, (mono_t){now});
	p->ends_at = now + EVIDENCE_PROBE_TIMEOUT_MS * NS_PER_MS;
	for (p->socket_count = 0; p->socket_count < p->probes.count; p->socket_count++) {
		int error = connect_path(p, p->socket_count);

		if (error)
			finish_path(p, p->socket_count, error);
	}
}

/* The socket is read before the time is compared, so that a stall of this process fails no probe. */
static void read_outcomes(struct prober *p, int64_t now)
{
	bool is_pending = false;

	for (size_t i = 0; i < p->socket_count; i++) {
		int error = ETIMEDOUT;

		if (p->sockets[i] < 0)
			continue;
		if (poll(&(struct pollfd){p->sockets[i], POLLOUT, 0}, 1, 0) > 0) {
			(void)getsockopt(p->sockets[i], SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof(error)});
		} else if (now < p->ends_at) {
			is_pending = true;
			continue;
		}
		finish_path(p, i, error);
	}
	if (!is_pending)
		end_round(p);
}

int64_t prober_wakeup(const struct prober *p)
{
	return p->socket_count > 0 ? p->ends_at : probes_deadline(&p->probes).ns;
}

void prober_step(struct prober *p)
{
	const int64_t now = process_now();

	if (probes_deadline(&p->probes).ns <= now && p->socket_count == 0)
		begin_round(p, now);
	if (p->socket_count > 0)
		read_outcomes(p, now);
}

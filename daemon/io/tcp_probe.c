/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/tcp_probe.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/io/loop_private.h"
#include "proto/base/mem.h"
#include "proto/multi/subnet.h"

struct tcp_probe {
	uv_poll_t uv;
	struct loop *loop;
	struct timer timeout;
	struct maddr_ip to;
	int fd;
	tcp_probed_fn *on_done;
	void *arg;
};

static void on_closed(uv_handle_t *h)
{
	free(h->data);
}

void tcp_probe_cancel(struct tcp_probe *p)
{
	loop_timer_stop(p->loop, &p->timeout);
	uv_close((uv_handle_t *)&p->uv, on_closed);
	close(p->fd);
}

static bool has_icmp_error(int fd)
{
	return recvmsg(fd, &(struct msghdr){0}, MSG_ERRQUEUE) >= 0;
}

/* The socket is read also at the timeout, so that a stall of this process fails no probe. */
static void finish(void *arg, mono_t now)
{
	struct tcp_probe *p = arg;
	int error = ETIMEDOUT;

	(void)now;
	if (poll(&(struct pollfd){p->fd, POLLOUT, 0}, 1, 0) > 0)
		(void)getsockopt(p->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof(error)});
	if (error == ECONNREFUSED && has_icmp_error(p->fd))
		error = EACCES;
	tcp_probe_cancel(p);
	p->on_done(p->arg, error); /* libuv frees it later */
}

static void on_ready(uv_poll_t *h, int status, int events)
{
	struct tcp_probe *p = h->data;

	(void)status, (void)events;
	loop_wake_up(p->loop);
	finish(p, MONO_ZERO);
}

struct tcp_probe *tcp_probe_start(
	struct loop *l, const struct maddr_ip *to, int64_t timeout_ms, tcp_probed_fn *on_done, void *arg)
{
	struct sockaddr_storage address;
	const socklen_t len = ip_to_sockaddr(to, &address);
	const int fd = socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct tcp_probe *p;

	if (fd < 0)
		return NULL;
	(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &(int){0}, sizeof(int)); /* which delays the last packet */
	(void)setsockopt(fd, to->family == 4 ? IPPROTO_IP : IPPROTO_IPV6, to->family == 4 ? IP_RECVERR : IPV6_RECVERR,
		&(int){1}, sizeof(int));
	p = xcalloc(1, sizeof(*p));
	*p = (struct tcp_probe){
		.loop = l, .timeout = TIMER(finish, p), .to = *to, .fd = fd, .on_done = on_done, .arg = arg};
	if ((connect(fd, (struct sockaddr *)&address, len) && errno != EINPROGRESS) ||
		uv_poll_init(loop_uv(l), &p->uv, fd)) {
		close(fd);
		free(p);
		return NULL;
	}
	p->uv.data = p;
	(void)uv_poll_start(&p->uv, UV_WRITABLE, on_ready);
	loop_timer_set(l, &p->timeout, mono_add_ms(loop_clock(l), timeout_ms));
	return p;
}

/* The kernel sends to one of its own addresses from that address. */
bool tcp_probe_is_local(const struct tcp_probe *p)
{
	struct sockaddr_storage address;
	struct maddr_ip source;

	return getsockname(p->fd, (struct sockaddr *)&address, &(socklen_t){sizeof(address)}) == 0 &&
	       ip_from_sockaddr((struct sockaddr *)&address, &source) && subnet_is_same_ip(&source, &p->to);
}

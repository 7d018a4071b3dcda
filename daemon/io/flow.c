/* SPDX-License-Identifier: Apache-2.0 */
/* flow.c: reading through the loop's shared buffer, writing to the kernel first and keeping the
 * rest. An idle flow owns no buffer. */
#include "daemon/io/flow.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/io/loop_private.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

struct flow_write {
	uv_write_t uv;
	struct flow *flow;
	struct buf data;
};

/* After the end of input a socket is always readable, so reading cannot show when the other side closes. This watches
 * for the hangup alone. It needs a duplicate of the descriptor, because libuv allows one handle for each. */
struct hangup_watch {
	uv_poll_t uv;
	struct flow *flow;
	int fd;
};

static void send_gathered(void *arg);
static void on_tell(void *arg);
static void on_linger_over(void *arg, mono_t now);

static struct flow *flow_new(struct loop *l)
{
	struct flow *f = xcalloc(1, sizeof(*f));

	f->loop = l;
	f->queue = BUF_WITH_MAX(FLOW_QUEUE_BYTES_MAX);
	f->soon = BUF_WITH_MAX(FLOW_SOON_BYTES_MAX);
	f->send = (struct turn_end){.run = send_gathered, .arg = f};
	f->tell = (struct turn_end){.run = on_tell, .arg = f};
	f->linger = TIMER(on_linger_over, f);
	return f;
}

struct flow *flow_new_tcp(struct loop *l)
{
	struct flow *f = flow_new(l);

	(void)uv_tcp_init(loop_uv(l), &f->uv.tcp); /* cannot fail: it makes no socket yet */
	f->uv.handle.data = f;
	return f;
}

struct flow *flow_new_pipe(struct loop *l)
{
	struct flow *f = flow_new(l);

	(void)uv_pipe_init(loop_uv(l), &f->uv.pipe, 1); /* likewise; 1: it receives open files */
	f->uv.handle.data = f;
	return f;
}

static void on_closed(uv_handle_t *h)
{
	struct flow *f = h->data;

	assert(!f->write);
	while (f->file_count)
		close(flow_take_file(f));
	buf_deinit(&f->queue);
	free(f);
}

static void free_handle(uv_handle_t *h)
{
	free(h);
}

static void unwatch_hangup(struct flow *f)
{
	if (!f->hangup)
		return;
	uv_close((uv_handle_t *)&f->hangup->uv, free_handle);
	close(f->hangup->fd);
	f->hangup = NULL;
}

void flow_close(struct flow *f)
{
	if (!f)
		return;
	unwatch_hangup(f);
	send_gathered(f); /* it would have left before */
	f->handler = NULL;
	f->err = P2P_ERR_CLOSED;
	loop_timer_stop(f->loop, &f->linger);
	loop_turn_end_cancel(&f->send);
	loop_turn_end_cancel(&f->tell);
	uv_close(&f->uv.handle, on_closed);
}

/* Tells the owner that it is over, once. */
static void end(struct flow *f, int err)
{
	const struct flow_handler *handler = f->handler;

	if (!f->err)
		f->err = err;
	if (f->is_lingering) {
		flow_close(f);
		return;
	}
	f->handler = NULL;
	f->is_reading = false;
	unwatch_hangup(f);
	(void)uv_read_stop(&f->uv.stream); /* never fails */
	if (handler)
		handler->on_end(f->arg, f->err);
}

static void on_tell(void *arg)
{
	struct flow *f = arg;

	end(f, f->err);
}

static void fail(struct flow *f, int err)
{
	f->err = err;
	buf_reset(&f->queue);
	loop_at_turn_end(f->loop, &f->tell);
}

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *ret)
{
	struct flow *f = h->data;

	(void)suggested;
	*ret = uv_buf_init((char *)loop_read_buffer(f->loop), LOOP_READ_BYTES);
	if (f->read_max && f->read_max < ret->len)
		ret->len = f->read_max;
}

/* libuv hands out a received descriptor only inside a new handle, so a duplicate is kept and the handle closed. */
static void collect_files(struct flow *f)
{
	while (f->uv.handle.type == UV_NAMED_PIPE && uv_pipe_pending_count(&f->uv.pipe) > 0) {
		uv_pipe_t *carrier = xcalloc(1, sizeof(*carrier));
		uv_os_fd_t fd;

		(void)uv_pipe_init(loop_uv(f->loop), carrier, 0);
		if (uv_accept(&f->uv.stream, (uv_stream_t *)carrier) == 0 && f->file_count < FLOW_FILES_MAX &&
			uv_fileno((uv_handle_t *)carrier, &fd) == 0 && (fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)) >= 0)
			f->files[f->file_count++] = fd;
		uv_close((uv_handle_t *)carrier, free_handle);
	}
}

int flow_take_file(struct flow *f)
{
	int fd;

	if (!f->file_count)
		return -1;
	fd = f->files[0];
	memmove(f->files, f->files + 1, --f->file_count * sizeof(*f->files));
	return fd;
}

static void on_hangup(uv_poll_t *p, int status, int events)
{
	struct flow *f = ((struct hangup_watch *)p)->flow;

	(void)status;
	(void)events;
	loop_wake_up(f->loop);
	end(f, P2P_ERR_CLOSED);
}

static bool watch_hangup(struct flow *f)
{
	struct hangup_watch *w = xcalloc(1, sizeof(*w));
	uv_os_fd_t fd = -1;

	(void)uv_fileno(&f->uv.handle, &fd);
	*w = (struct hangup_watch){.flow = f, .fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)};
	if (w->fd < 0 || uv_poll_init(loop_uv(f->loop), &w->uv, w->fd) != 0) {
		if (w->fd >= 0)
			close(w->fd);
		free(w);
		return false;
	}
	/* epoll reports a hangup whatever is requested, and urgent data cannot arrive any more. */
	(void)uv_poll_start(&w->uv, UV_PRIORITIZED, on_hangup);
	f->hangup = w;
	return true;
}

static void end_input(struct flow *f)
{
	flow_pause(f);
	f->has_input_ended = true;
	f->handler->on_input_end(f->arg);
	if (f->handler && !watch_hangup(f)) /* the owner must never miss the hangup */
		end(f, P2P_ERR_CLOSED);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *in)
{
	struct flow *f = s->data;

	loop_wake_up(f->loop);
	if (n == UV_EOF && f->handler && f->handler->on_input_end) {
		end_input(f);
		return;
	}
	if (n < 0) {
		end(f, io_error((int)n));
		return;
	}
	f->bytes_in += (uint64_t)n;
	collect_files(f);
	if (n > 0 && f->handler)
		f->handler->on_data(f->arg, bytes_of(in->base, (size_t)n));
}

void flow_resume(struct flow *f)
{
	int err;

	if (f->is_reading || f->has_input_ended || !f->handler)
		return;
	err = uv_read_start(&f->uv.stream, on_alloc, on_read);
	if (err)
		fail(f, io_error(err));
	else
		f->is_reading = true;
}

void flow_pause(struct flow *f)
{
	(void)uv_read_stop(&f->uv.stream);
	f->is_reading = false;
}

void flow_start(struct flow *f, const struct flow_handler *handler, void *arg)
{
	assert(!f->handler && handler->on_data && handler->on_end);
	f->handler = handler;
	f->arg = arg;
	flow_resume(f);
}

void flow_limit_reads(struct flow *f, size_t bytes)
{
	f->read_max = bytes;
}

void flow_restart(struct flow *f)
{
	flow_pause(f);
	f->handler = NULL;
	f->read_max = 0;
	f->bytes_in = 0;
	f->bytes_taken = flow_queued(f);
}

static void write_queue(struct flow *f);

static void on_written(uv_write_t *req, int status)
{
	struct flow_write *w = req->data;
	struct flow *f = w->flow;

	f->write = NULL;
	buf_deinit(&w->data);
	free(w);
	if (uv_is_closing(&f->uv.handle))
		return;
	loop_wake_up(f->loop);
	if (status) {
		if (!f->err)
			fail(f, io_error(status));
	} else if (f->queue.len) {
		write_queue(f);
	} else if (f->is_lingering) {
		flow_close(f);
	} else if (f->handler && f->handler->on_room) {
		f->handler->on_room(f->arg);
	}
}

/* Hands the queue to libuv, which holds it until the kernel has taken all. */
static void write_queue(struct flow *f)
{
	struct flow_write *w = xcalloc(1, sizeof(*w));
	uv_buf_t out;
	int err;

	w->flow = f;
	w->uv.data = w;
	buf_swap(&w->data, &f->queue);
	f->queue.max = FLOW_QUEUE_BYTES_MAX;
	out = uv_buf_init((char *)w->data.data, (unsigned)w->data.len);
	err = uv_write(&w->uv, &f->uv.stream, &out, 1, on_written);
	if (err) {
		buf_deinit(&w->data);
		free(w);
		fail(f, io_error(err));
		return;
	}
	f->write = w;
}

static int write_now(struct flow *f, struct bytes data)
{
	if (f->err)
		return P2P_ERR_CLOSED;
	if (flow_queued(f) + data.len > FLOW_QUEUE_BYTES_MAX)
		return P2P_ERR_FULL;
	if (!f->write && !f->queue.len) {
		uv_buf_t out = uv_buf_init((char *)(uintptr_t)data.at, (unsigned)data.len);
		int n = uv_try_write(&f->uv.stream, &out, 1);

		if (n < 0 && n != UV_EAGAIN) {
			fail(f, io_error(n));
			return P2P_ERR_CLOSED;
		}
		if (n > 0) {
			f->bytes_taken += (uint64_t)n;
			data = bytes_from(data, (size_t)n);
		}
	}
	if (!data.len)
		return 0;
	if (buf_put(&f->queue, data))
		return P2P_ERR_FULL;
	f->bytes_taken += data.len;
	if (!f->write)
		write_queue(f);
	return f->err ? P2P_ERR_CLOSED : 0;
}

static void send_gathered(void *arg)
{
	struct flow *f = arg;
	struct buf all = BUF_INIT;

	if (!f->soon.len)
		return;
	buf_swap(&all, &f->soon);
	f->soon.max = FLOW_SOON_BYTES_MAX;
	(void)write_now(f, buf_bytes(&all)); /* its error is told at the end of the turn */
	buf_deinit(&all);
}

int flow_write(struct flow *f, struct bytes data)
{
	send_gathered(f);
	return write_now(f, data);
}

int flow_write_soon(struct flow *f, struct bytes data)
{
	if (f->err || f->soon.len + data.len > FLOW_SOON_BYTES_MAX)
		return flow_write(f, data);
	loop_at_turn_end(f->loop, &f->send);
	return buf_put(&f->soon, data);
}

int flow_give_file(struct flow *f, int fd)
{
	char control[CMSG_SPACE(sizeof(fd))] __attribute__((aligned(sizeof(size_t)))) = {0};
	struct iovec space = {(char[]){' '}, 1};
	struct msghdr m = {.msg_iov = &space, .msg_iovlen = 1, .msg_control = control,
		.msg_controllen = sizeof(control)};
	struct cmsghdr *c = CMSG_FIRSTHDR(&m);
	uv_os_fd_t to;

	send_gathered(f);
	if (f->err || uv_fileno(&f->uv.handle, &to) != 0)
		return P2P_ERR_CLOSED;
	if (flow_queued(f))
		return P2P_ERR_BUSY;
	*c = (struct cmsghdr){.cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS, .cmsg_len = CMSG_LEN(sizeof(fd))};
	memcpy(CMSG_DATA(c), &fd, sizeof(fd));
	if (sendmsg(to, &m, MSG_NOSIGNAL | MSG_DONTWAIT) != 1)
		return errno == EAGAIN ? P2P_ERR_BUSY : P2P_ERR_IO;
	f->bytes_taken++;
	return 0;
}

void flow_limit_unread(struct flow *f, int bytes)
{
	(void)uv_send_buffer_size(&f->uv.handle, &bytes); /* without it, it takes more */
}

void flow_set_dscp(struct flow *f, uint8_t dscp)
{
	int traffic_class = dscp << 2;
	uv_os_fd_t fd;

	if (uv_fileno(&f->uv.handle, &fd) != 0)
		return;
	/* The first call fails on an IPv4 socket. An unmarked connection still works. */
	if (setsockopt(fd, IPPROTO_IPV6, IPV6_TCLASS, &traffic_class, sizeof(traffic_class)) != 0)
		(void)setsockopt(fd, IPPROTO_IP, IP_TOS, &traffic_class, sizeof(traffic_class));
}

size_t flow_count_unacked(const struct flow *f)
{
	uv_os_fd_t fd;
	int bytes = 0;

	if (uv_fileno(&f->uv.handle, &fd) != 0 || ioctl(fd, TIOCOUTQ, &bytes) != 0)
		return 0;
	return (size_t)bytes;
}

size_t flow_queued(const struct flow *f)
{
	return f->queue.len + uv_stream_get_write_queue_size(&f->uv.stream);
}

uint64_t flow_bytes_in(const struct flow *f)
{
	return f->bytes_in;
}

uint64_t flow_bytes_out(const struct flow *f)
{
	return f->bytes_taken - flow_queued(f);
}

void flow_end_output(struct flow *f)
{
	uv_os_fd_t fd;

	if (uv_fileno(&f->uv.handle, &fd) == 0)
		(void)shutdown(fd, SHUT_WR);
}

static void on_linger_over(void *arg, mono_t now)
{
	(void)now;
	flow_close(arg);
}

void flow_close_after_write(struct flow *f, int64_t linger_ms)
{
	send_gathered(f);
	if (f->err || !flow_queued(f)) {
		flow_close(f);
		return;
	}
	f->handler = NULL;
	f->is_lingering = true;
	unwatch_hangup(f);
	flow_pause(f);
	loop_timer_in_ms(f->loop, &f->linger, linger_ms);
}

void flow_end_lingering(uv_handle_t *h, void *arg)
{
	(void)arg;
	if (uv_is_closing(h))
		return;
	assert((h->type == UV_TCP || h->type == UV_NAMED_PIPE) && ((struct flow *)h->data)->is_lingering);
	flow_close(h->data);
}

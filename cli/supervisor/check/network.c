/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/check/network.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <poll.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/http/http1.h"
#include "proto/tls/tls.h"
#include "proto/tls/web.h"

#define RESPONSE_BYTES_MAX (1024 * 1024) /* then the connection is closed */
#define LOOKUP_MS_MIN      15000         /* a slow lookup outlasts its run, so that a later run can use it */
#define NOBODY             65534

/* What the process keeps between runs. */
struct worker {
	struct network_target *target;
	int control_fd;
	struct web_cert *cert;
	unsigned first; /* the address with which a run begins */
	bool has_failed;
};

struct run {
	struct worker *w;
	struct network_result result;
	int64_t deadline;
	int fd;
	struct web tls;
	struct buf unsent, response;
	size_t received;
	bool is_finished, is_superseded, has_status, is_request_sealed;
};

/* The first failure of a run is its reason. */
__attribute__((format(printf, 2, 3))) static void fail(struct run *r, const char *format, ...)
{
	va_list args;

	if (r->is_finished)
		return;
	va_start(args, format);
	(void)vsnprintf(r->result.reason, sizeof(r->result.reason), format, args);
	va_end(args);
	r->is_finished = true;
}

static void fail_with_errno(struct run *r, int err)
{
	const char *text = strerror(err);

	fail(r, "%c%s", tolower((unsigned char)text[0]), text + 1);
}

/* Returns false, and fails the run, if the time is up or the supervisor has started another run. */
static bool wait_for(struct run *r, int fd, short events, const char *activity)
{
	struct pollfd p[] = {{fd, events, 0}, {r->w->control_fd, POLLIN, 0}};
	int64_t left_ms = (r->deadline - process_now() + NS_PER_MS - 1) / NS_PER_MS;

	(void)poll(p, 2, left_ms > 0 ? (int)left_ms : 0);
	r->is_superseded = p[1].revents != 0;
	if (p[0].revents && !r->is_superseded)
		return true;
	fail(r, "timed out after %g s while %s", (double)r->w->target->timeout_ms / 1000, activity);
	return false;
}

/* Called before each step. If this process was paused, the server has not had its time yet. */
static void renew_deadline(struct run *r)
{
	if (process_now() >= r->deadline)
		r->deadline = process_now() + r->w->target->timeout_ms * NS_PER_MS;
}

/* ---- connecting ---- */

static void resolve_host(struct run *r)
{
	struct check_host *h = &r->w->target->host;
	const struct child_result *lookup = &h->lookup.result;
	int64_t timeout_ms = r->w->target->timeout_ms;

	check_host_step(h);
	check_host_refresh(h, r->w->has_failed, timeout_ms > LOOKUP_MS_MIN ? timeout_ms : LOOKUP_MS_MIN);
	while (h->count == 0 && h->lookup.is_running && wait_for(r, h->lookup.fd, POLLIN, "resolving the host name"))
		check_host_step(h);
	if (h->count == 0)
		fail(r, "cannot resolve %s: %s", h->name, lookup->code == 1 ? lookup->errors : lookup->reason);
}

/* Returns 0 or an errno value. */
static int connect_address(struct run *r, const union check_address *a)
{
	int family = a->any.sa_family, err = 0;

	(void)inet_ntop(family, family == AF_INET ? (const void *)&a->v4.sin_addr : &a->v6.sin6_addr, r->result.address,
		sizeof(r->result.address));
	r->fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (r->fd < 0 || (connect(r->fd, &a->any, sizeof(*a)) && errno != EINPROGRESS))
		return errno;
	if (!wait_for(r, r->fd, POLLOUT, "connecting"))
		return ETIMEDOUT;
	return getsockopt(r->fd, SOL_SOCKET, SO_ERROR, &err, &(socklen_t){sizeof(err)}) ? errno : err;
}

/* Tries the addresses in turn. The next run goes on after one that timed out, so that it cannot hide the others. */
static void connect_host(struct run *r)
{
	const struct check_host *h = &r->w->target->host;
	int first_error = 0;

	for (unsigned tried = 0; tried < h->count && !r->is_finished; tried++, r->w->first++) {
		int err = connect_address(r, &h->addresses[r->w->first % h->count]);

		if (!err)
			return;
		if (!first_error)
			first_error = err;
		if (r->fd >= 0)
			close(r->fd);
		r->fd = -1;
	}
	fail_with_errno(r, first_error);
}

/* ---- HTTP ---- */

/* Only the status line is parsed, so that a long or sloppy header field does not cause a failover. */
static void read_status(struct run *r)
{
	for (;;) {
		struct bytes in = buf_bytes(&r->response);
		const uint8_t *end = in.len ? memchr(in.at, '\n', in.len) : NULL;
		struct buf line = BUF_INIT;
		struct http1_head head;
		int err;

		if (!end && in.len <= HTTP1_HEAD_BYTES_MAX)
			return;
		(void)buf_put(&line, text_trim(bytes_head(in, end ? (size_t)(end - in.at) : 0)));
		(void)buf_put_str(&line, line.len == strlen("HTTP/1.1 200") ? " \r\n\r\n" : "\r\n\r\n");
		err = http1_response_head(buf_bytes(&line), &head);
		buf_deinit(&line);
		if (err) {
			fail(r, "the response is not HTTP/1");
			return;
		}
		if (head.status >= 200) {
			if (head.status >= 400)
				fail(r, "HTTP status %u", head.status);
			r->has_status = r->is_finished = true;
			return;
		}
		end = memmem(in.at, in.len, "\r\n\r\n", 4); /* skip an interim response */
		if (!end)
			return;
		buf_drop(&r->response, (size_t)(end - in.at) + 4);
	}
}

static void decrypt(struct run *r, struct bytes in)
{
	int err = web_recv(&r->tls, in, &r->response);

	if (r->tls.is_ready && !r->is_request_sealed) {
		r->is_request_sealed = true;
		err = web_seal(&r->tls, buf_bytes(&r->w->target->request));
	}
	read_status(r);
	if (err == P2P_ERR_CLOSED)
		fail(r, "the server closed the connection without a response");
	else if (err)
		fail(r, "TLS failed: %s", r->tls.detail ? r->tls.detail : "protocol error");
}

/* Returns whether more data may follow. What arrives after the status is discarded. */
static bool receive(struct run *r)
{
	uint8_t data[16384];
	ssize_t n = recv(r->fd, data, sizeof(data), 0);

	if (n < 0 && errno == EAGAIN)
		return true;
	r->received += n > 0 ? (size_t)n : 0;
	if (n < 0) {
		fail_with_errno(r, errno);
	} else if (n == 0) {
		fail(r, "the server closed the connection without a response");
	} else if (r->received > RESPONSE_BYTES_MAX) {
		fail(r, "the server sent more than 1 MiB without a final status");
	} else if (!r->has_status && r->w->cert) {
		decrypt(r, bytes_of(data, (size_t)n));
	} else if (!r->has_status) {
		(void)buf_put(&r->response, bytes_of(data, (size_t)n));
		read_status(r);
	}
	return n > 0 && r->received <= RESPONSE_BYTES_MAX;
}

static void send_pending(struct run *r)
{
	ssize_t n;

	(void)buf_put(&r->unsent, buf_bytes(&r->tls.wire));
	buf_reset(&r->tls.wire);
	n = r->unsent.len ? send(r->fd, r->unsent.data, r->unsent.len, MSG_NOSIGNAL) : 0;
	if (n > 0)
		buf_drop(&r->unsent, (size_t)n);
	else if (n < 0 && errno != EAGAIN)
		fail_with_errno(r, errno);
}

static void request_status(struct run *r)
{
	if (r->w->cert)
		web_init(&r->tls, r->w->cert, r->w->target->host.name);
	else
		(void)buf_put(&r->unsent, buf_bytes(&r->w->target->request));
	while (!r->is_finished) {
		send_pending(r);
		if (!r->is_finished &&
			wait_for(r, r->fd, r->unsent.len ? POLLIN | POLLOUT : POLLIN, "waiting for the response"))
			(void)receive(r);
	}
}

/* ---- the process ---- */

static void run_check(struct worker *w, uint32_t number)
{
	struct run r = {.w = w, .result.run = number, .fd = -1};

	renew_deadline(&r);
	if (w->target->scheme == NETWORK_HTTPS && !w->cert)
		fail(&r, "cannot initialize TLS");
	resolve_host(&r);
	renew_deadline(&r);
	connect_host(&r);
	renew_deadline(&r);
	if (!r.is_finished && w->target->scheme != NETWORK_TCP)
		request_status(&r);
	w->has_failed = r.result.reason[0];
	if (!r.is_superseded)
		(void)send(w->control_fd, &r.result, sizeof(r.result), MSG_NOSIGNAL);
	/* Closing with unread data would make the server log a reset. */
	while (r.has_status && wait_for(&r, r.fd, POLLIN, "reading the body") && receive(&r))
		;
	if (r.fd >= 0)
		close(r.fd);
	web_deinit(&r.tls);
	buf_deinit(&r.unsent);
	buf_deinit(&r.response);
}

/* The user stays the same only where the kernel forbids the change: without CAP_SETUID and CAP_SETGID, or in a user
 * namespace that does not map the new one. The capabilities are dropped in any case. */
static bool drop_privileges(void)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};

	if (geteuid() == 0) {
		const struct passwd *user = getpwnam(NETWORK_USER);
		uid_t uid = user ? user->pw_uid : NOBODY;
		gid_t gid = user ? user->pw_gid : NOBODY;

		if ((setgroups(0, NULL) || setresgid(gid, gid, gid) || setresuid(uid, uid, uid)) && errno != EPERM &&
			errno != EINVAL)
			return false;
	}
	return syscall(SYS_capset, &header, none) == 0 && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
	       prctl(PR_SET_DUMPABLE, 0) == 0;
}

void network_serve(void *target, int control_fd)
{
	struct worker w = {.target = target, .control_fd = control_fd};
	uint32_t number;

	if (!drop_privileges())
		return;
	(void)prctl(PR_SET_NAME, "p2pos-check");
	if (w.target->scheme == NETWORK_HTTPS && tls_global_init() == 0)
		w.cert = web_cert_unverified_client();
	while (recv(control_fd, &number, sizeof(number), 0) == sizeof(number))
		run_check(&w, number);
}

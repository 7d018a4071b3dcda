/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/check.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/service/check_host.h"
#include "cli/service/refuse.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/http/http1.h"
#include "proto/tls/tls.h"
#include "proto/tls/web.h"

#define RESPONSE_BYTES_MAX (1024 * 1024) /* then the connection is closed */
#define LOOKUP_MS_MIN      15000         /* a slow lookup outlasts its run, so that a later run can use it */

enum kind { KIND_COMMAND, KIND_TCP, KIND_HTTP, KIND_HTTPS };

enum phase {
	PHASE_IDLE,
	PHASE_COMMAND,
	PHASE_RESOLVING,
	PHASE_CONNECTING,
	PHASE_REQUESTING,
	PHASE_DRAINING, /* the result is known; closing with unread data would make the server log a reset */
};

struct check {
	enum kind kind;
	enum phase phase;
	int64_t timeout_ms;
	enum check_result result; /* until check_step() has returned it */
	char reason[RESOURCE_TEXT_SIZE];

	char *shell;
	char *const *argv;
	struct child child;

	struct check_host host;
	unsigned first, tried; /* the address with which a run begins, and how many this run has given up */
	int connect_error;     /* of the first address */
	int fd;
	int64_t deadline;
	struct buf request, unsent, response;
	size_t received;
	struct web_cert *cert;
	struct web tls;
	bool is_request_sealed;
};

/* ---- construction ---- */

static struct check *allocate_check(enum kind kind, int64_t timeout_ms)
{
	struct check *c = xcalloc(1, sizeof(*c));

	c->kind = kind;
	c->timeout_ms = timeout_ms;
	c->child = c->host.lookup = CHILD_INIT;
	c->fd = -1;
	return c;
}

struct check *check_new_command(char *const *argv, int64_t timeout_ms)
{
	struct check *c = allocate_check(KIND_COMMAND, timeout_ms);

	c->argv = argv;
	return c;
}

/* `rest` follows the scheme. url_parse() knows only https, which differs from the others in the default port. */
static bool parse_url(struct check *c, const char *rest)
{
	struct buf text = BUF_INIT;
	struct url u;
	bool is_valid;

	(void)buf_printf(&text, "https://%s", rest);
	is_valid = url_parse(buf_bytes(&text), &u) == 0;
	if (is_valid) {
		bool has_port = u.authority.len > strlen(u.host) + (u.family == 6 ? 2 : 0);

		if (!has_port && c->kind == KIND_HTTP)
			u.port = 80;
		is_valid = c->kind != KIND_TCP || (has_port && u.target.len == 1);
		check_host_init(&c->host, &u);
		(void)buf_printf(&c->request,
			"GET %.*s HTTP/1.1\r\nHost: %.*s\r\nUser-Agent: p2pos-check\r\n"
			"Accept: */*\r\nConnection: close\r\n\r\n",
			(int)u.target.len, u.target.at, (int)u.authority.len, u.authority.at);
	}
	buf_deinit(&text);
	return is_valid;
}

struct check *check_new(const char *option, const char *text, int64_t timeout_ms, struct resource_error *ret)
{
	static const char *const schemes[] = {[KIND_TCP] = "tcp", [KIND_HTTP] = "http", [KIND_HTTPS] = "https"};
	struct check *c = allocate_check(KIND_COMMAND, timeout_ms);
	size_t len = 0;

	while (isalnum((unsigned char)text[len]))
		len++;
	if (text_trim(bytes_str(text)).len == 0) {
		resource_refuse(ret, CLI_USAGE, "%s is empty", option);
		goto fail;
	}
	if (strncmp(text + len, "://", 3) != 0) {
		c->shell = xstrdup(text);
		return c;
	}
	for (enum kind k = KIND_TCP; k <= KIND_HTTPS; k++)
		if (strlen(schemes[k]) == len && strncasecmp(text, schemes[k], len) == 0)
			c->kind = k;
	if (c->kind == KIND_COMMAND) {
		resource_refuse(ret, CLI_USAGE,
			"%s must be an http://, https:// or tcp:// URL or a shell command, not %s", option, text);
		goto fail;
	}
	if (!parse_url(c, text + len + 3)) {
		resource_refuse(ret, CLI_USAGE, "%s must have the form %s://HOST%s, not %s", option, schemes[c->kind],
			c->kind == KIND_TCP ? ":PORT" : "[:PORT][/PATH]", text);
		goto fail;
	}
	if (c->kind == KIND_HTTPS && (tls_global_init() || !(c->cert = web_cert_unverified_client()))) {
		resource_refuse(ret, CLI_SOFTWARE, "%s: cannot initialize TLS", option);
		goto fail;
	}
	return c;
fail:
	check_free(c);
	return NULL;
}

void check_free(struct check *c)
{
	if (!c)
		return;
	check_cancel(c);
	child_cancel(&c->host.lookup);
	web_cert_release(c->cert);
	buf_deinit(&c->request);
	free(c->shell);
	free(c);
}

/* ---- the end of a run ---- */

static void close_connection(struct check *c)
{
	if (c->fd >= 0)
		close(c->fd);
	c->fd = -1;
	web_deinit(&c->tls);
	buf_deinit(&c->unsent);
	buf_deinit(&c->response);
	c->phase = PHASE_IDLE;
}

void check_cancel(struct check *c)
{
	child_cancel(&c->child);
	close_connection(c);
	c->result = CHECK_NOTHING;
}

static void pass(struct check *c)
{
	c->result = CHECK_PASSED;
	c->reason[0] = '\0';
}

__attribute__((format(printf, 2, 3))) static void fail(struct check *c, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	(void)vsnprintf(c->reason, sizeof(c->reason), format, args);
	va_end(args);
	c->result = CHECK_FAILED;
}

static void fail_with_errno(struct check *c, int err)
{
	fail(c, "%s", strerror(err));
	c->reason[0] = (char)tolower((unsigned char)c->reason[0]);
}

/* ---- HTTP ---- */

/* Only the status line is parsed, so that a long or sloppy header field does not cause a failover. */
static void read_status(struct check *c)
{
	for (;;) {
		struct bytes in = buf_bytes(&c->response);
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
			fail(c, "the response is not HTTP/1");
			return;
		}
		if (head.status >= 200) {
			if (head.status < 400)
				pass(c);
			else
				fail(c, "HTTP status %u", head.status);
			c->phase = PHASE_DRAINING;
			return;
		}
		end = memmem(in.at, in.len, "\r\n\r\n", 4); /* skip an interim response */
		if (!end)
			return;
		buf_drop(&c->response, (size_t)(end - in.at) + 4);
	}
}

static void decrypt(struct check *c, struct bytes in)
{
	int err = web_recv(&c->tls, in, &c->response);

	if (c->tls.is_ready && !c->is_request_sealed) {
		c->is_request_sealed = true;
		err = web_seal(&c->tls, buf_bytes(&c->request));
	}
	read_status(c);
	if (err == P2P_ERR_CLOSED && !c->result)
		fail(c, "the server closed the connection without a response");
	else if (err && !c->result)
		fail(c, "TLS failed: %s", c->tls.detail ? c->tls.detail : "protocol error");
}

static void send_pending(struct check *c)
{
	ssize_t n;

	(void)buf_put(&c->unsent, buf_bytes(&c->tls.wire));
	buf_reset(&c->tls.wire);
	if (c->unsent.len == 0)
		return;
	n = send(c->fd, c->unsent.data, c->unsent.len, MSG_NOSIGNAL);
	if (n > 0)
		buf_drop(&c->unsent, (size_t)n);
	else if (errno != EAGAIN)
		fail_with_errno(c, errno);
}

static void exchange(struct check *c)
{
	uint8_t data[16384];
	ssize_t n = recv(c->fd, data, sizeof(data), 0);

	if (n > 0)
		c->received += (size_t)n;
	if (n < 0 && errno != EAGAIN) {
		fail_with_errno(c, errno);
	} else if (n == 0) {
		fail(c, "the server closed the connection without a response");
	} else if (c->received > RESPONSE_BYTES_MAX) {
		fail(c, "the server sent more than 1 MiB without a final status");
	} else if (n > 0 && c->kind == KIND_HTTPS) {
		decrypt(c, bytes_of(data, (size_t)n));
	} else if (n > 0) {
		(void)buf_put(&c->response, bytes_of(data, (size_t)n));
		read_status(c);
	}
	if (!c->result)
		send_pending(c);
}

static void drain(struct check *c)
{
	uint8_t data[16384];
	ssize_t n = recv(c->fd, data, sizeof(data), 0);

	if (n > 0)
		c->received += (size_t)n;
	if (n == 0 || (n < 0 && errno != EAGAIN) || c->received > RESPONSE_BYTES_MAX || supervisor_now() >= c->deadline)
		close_connection(c);
}

/* ---- connecting ---- */

static void on_connected(struct check *c)
{
	c->first = (c->first + c->tried) % c->host.count;
	if (c->kind == KIND_TCP) {
		pass(c);
		return;
	}
	c->phase = PHASE_REQUESTING;
	c->received = 0;
	c->is_request_sealed = false;
	if (c->kind == KIND_HTTPS)
		web_init(&c->tls, c->cert, c->host.name);
	else
		(void)buf_put(&c->unsent, buf_bytes(&c->request));
	send_pending(c);
}

/* Tries the addresses in turn. Calling connect() again reports the outcome of the attempt. */
static void connect_socket(struct check *c)
{
	for (c->phase = PHASE_CONNECTING; c->tried < c->host.count; c->tried++) {
		const union check_address *a = &c->host.addresses[(c->first + c->tried) % c->host.count];

		if (c->fd < 0)
			c->fd = socket(a->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
		if (c->fd >= 0 && (connect(c->fd, &a->any, sizeof(*a)) == 0 || errno == EISCONN)) {
			on_connected(c);
			return;
		}
		if (errno == EINPROGRESS || errno == EALREADY)
			return;
		if (c->tried == 0)
			c->connect_error = errno;
		if (c->fd >= 0)
			close(c->fd);
		c->fd = -1;
	}
	fail_with_errno(c, c->connect_error);
}

static void await_addresses(struct check *c)
{
	const struct child_result *r = &c->host.lookup.result;

	if (c->host.count > 0)
		connect_socket(c);
	else if (!c->host.lookup.is_running)
		fail(c, "cannot resolve %s: %s", c->host.name, r->code == 1 ? r->errors : r->reason);
}

static void fail_if_late(struct check *c)
{
	if (c->result || !check_is_running(c) || supervisor_now() < c->deadline)
		return;
	fail(c, "timed out after %g s %s", (double)c->timeout_ms / 1000,
		c->phase == PHASE_RESOLVING    ? "while resolving the host name"
		: c->phase == PHASE_CONNECTING ? "while connecting"
					       : "while waiting for the response");
	if (c->phase == PHASE_CONNECTING)
		c->first += c->tried + 1; /* an address that drops packets must not hide the others */
}

/* ---- runs ---- */

void check_start(struct check *c, char *const *env)
{
	check_cancel(c);
	if (c->kind == KIND_COMMAND) {
		c->phase = PHASE_COMMAND;
		child_start(&c->child,
			&(struct child_opts){.shell = c->shell, .argv = c->argv, .env = env,
				.timeout_ms = c->timeout_ms});
		return;
	}
	c->deadline = supervisor_now() + c->timeout_ms * NS_PER_MS;
	c->tried = 0;
	c->phase = PHASE_RESOLVING;
	check_host_step(&c->host);
	check_host_refresh(&c->host, c->reason[0], c->timeout_ms > LOOKUP_MS_MIN ? c->timeout_ms : LOOKUP_MS_MIN);
	await_addresses(c);
	if (c->phase == PHASE_CONNECTING && !c->result) /* on loopback the outcome is known already */
		connect_socket(c);
}

bool check_is_running(const struct check *c)
{
	return c->result || (c->phase != PHASE_IDLE && c->phase != PHASE_DRAINING);
}

struct pollfd check_pollfd(const struct check *c)
{
	if (c->phase == PHASE_COMMAND)
		return (struct pollfd){c->child.fd, POLLIN, 0};
	if (c->fd < 0)
		return (struct pollfd){c->host.lookup.fd, POLLIN, 0};
	if (c->phase == PHASE_CONNECTING)
		return (struct pollfd){c->fd, POLLOUT, 0};
	return (struct pollfd){c->fd, c->phase == PHASE_REQUESTING && c->unsent.len ? POLLIN | POLLOUT : POLLIN, 0};
}

int64_t check_wakeup(const struct check *c)
{
	if (c->result)
		return 0;
	if (c->phase == PHASE_COMMAND)
		return c->child.wakeup;
	return c->phase == PHASE_IDLE ? INT64_MAX : c->deadline;
}

static void advance(struct check *c)
{
	enum phase before = c->phase;

	if (c->kind != KIND_COMMAND && c->fd < 0) /* the addresses must not change during a connection attempt */
		check_host_step(&c->host);
	switch (c->phase) {
	case PHASE_IDLE: return;
	case PHASE_DRAINING: drain(c); return;
	case PHASE_COMMAND:
		if (!child_step(&c->child))
			return;
		if (c->child.result.code == 0)
			pass(c);
		else
			fail(c, "%s", c->child.result.reason);
		return;
	case PHASE_RESOLVING: await_addresses(c); break;
	case PHASE_CONNECTING: connect_socket(c); break;
	case PHASE_REQUESTING: exchange(c); break;
	}
	/* If this process was paused, the server has not had its time yet. */
	if (c->phase != before && supervisor_now() >= c->deadline)
		c->deadline = supervisor_now() + c->timeout_ms * NS_PER_MS;
	fail_if_late(c);
}

enum check_result check_step(struct check *c)
{
	enum check_result result;

	if (!c->result)
		advance(c);
	result = c->result;
	c->result = CHECK_NOTHING;
	if (result && c->phase != PHASE_DRAINING)
		close_connection(c);
	return result;
}

const char *check_reason(const struct check *c)
{
	return c->reason;
}

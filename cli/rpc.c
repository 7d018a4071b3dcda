/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/rpc.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/hello.h"
#include "cli/absent.h"
#include "cli/commands.h"
#include "cli/param_error.h"
#include "cli/reason.h"
#include "cli/ssh.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "config/readers.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/rpc/errors.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/rpc/methods.h"
#include "proto/p2pos/author.h"
#include "proto/view/operation.h"

#define RETRY_MS 50 /* between two tries while --wait waits */
#define REFUSED_RETRY_MS 500 /* between two tries while the daemon has too many clients */
#define CATCH_UP_MS      5000
#define HELD_EVENTS_MAX 256 /* events that arrive while an answer is waited for; older ones go */

struct rpc_client {
	int fd;
	struct ssh_session *ssh; /* with --host; it owns `fd` */
	long long last_id;
	struct rpc_lines lines;
	json_t *events; /* held back while an answer was waited for */
	int file;       /* that came with an answer; -1: none */
};

const char *rpc_socket_path(const struct cli *c)
{
	const char *env = getenv("P2POS_SOCKET");

	if (c->socket)
		return c->socket;
	return env && *env ? env : CLI_SOCKET_DEFAULT;
}

int64_t rpc_get_deadline_ms(const struct cli *c, int64_t default_ms)
{
	const int64_t ms = c->has_timeout ? c->timeout_ms : default_ms;

	return ms < 0 ? INT64_MAX : cli_clock_ms() + ms;
}

void rpc_close(struct cli *c)
{
	if (!c->client)
		return;
	if (c->client->ssh)
		ssh_close(c->client->ssh);
	else if (c->client->fd >= 0)
		close(c->client->fd);
	if (c->client->file >= 0)
		close(c->client->file);
	rpc_lines_deinit(&c->client->lines);
	json_decref(c->client->events);
	free(c->client);
	c->client = NULL;
}

/* 0 or an errno. */
static int connect_to(const char *path, bool may_block, int *ret_fd)
{
	struct sockaddr_un addr = {.sun_family = AF_UNIX};
	int fd;

	if (strlen(path) >= sizeof(addr.sun_path))
		return ENAMETOOLONG;
	memcpy(addr.sun_path, path, strlen(path) + 1);
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | (may_block ? 0 : SOCK_NONBLOCK), 0);
	if (fd < 0)
		return errno;
	if (connect(fd, (struct sockaddr *)&addr, sizeof(addr)) != 0 || fcntl(fd, F_SETFL, 0) != 0) {
		int e = errno;

		close(fd);
		return e;
	}
	*ret_fd = fd;
	return 0;
}

/* Whom the socket does not let in, the readers' door may: the kernel knows which. */
static int connect_once(const char *path, bool may_block, int *ret_fd)
{
	char readers[READERS_PATH_SIZE];
	int e = connect_to(path, may_block, ret_fd), again;

	if (e != EACCES || !readers_path(path, readers))
		return e;
	again = connect_to(readers, may_block, ret_fd);
	return again == ENOENT || again == EACCES ? e : again;
}

static int fail_connect(struct cli *c, const char *path, int e)
{
	char config[ABSENT_CAUSE_SIZE];

	if (e == EACCES || e == EPERM)
		return out_fail_error(c, RPC_ERR_PERMISSION_DENIED,
			"use sudo, or add your user to the p2pos group: usermod -aG p2pos YOU", NULL,
			"permission denied: cannot open %s", path);
	if (e == ENAMETOOLONG)
		return out_fail(c, CLI_USAGE, "use a socket path of at most 107 characters",
			"the socket path is too long: %s", path);
	if (absent_has_no_config(c, config))
		return out_fail(c, CLI_UNAVAILABLE, ABSENT_MAKE_ONE,
			"p2posd is not running (no %s at %s): there is no configuration (%s)",
			e == ENOENT ? "socket" : "answer", path, config);
	return out_fail(c, CLI_UNAVAILABLE,
		"start it: systemctl start p2posd; see why it stopped: journalctl -u p2posd -n 30",
		"p2posd is not running (no %s at %s)", e == ENOENT ? "socket" : "answer", path);
}

static int connect_local(struct cli *c, int64_t until, bool print, int *ret_fd)
{
	const char *path = rpc_socket_path(c);
	int e;

	while ((e = connect_once(path, until != 0, ret_fd)) != 0) {
		bool may_come = e == ENOENT || e == ECONNREFUSED || e == EAGAIN;

		if (!may_come || cli_clock_ms() >= until)
			return print				   ? fail_connect(c, path, e)
			       : e == EACCES || e == EPERM ? CLI_NOPERM
							   : CLI_UNAVAILABLE;
		(void)poll(NULL, 0, RETRY_MS);
	}
	return 0;
}

static int send_all(int fd, struct bytes b)
{
	while (b.len) {
		ssize_t n = send(fd, b.at, b.len, MSG_NOSIGNAL);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return P2P_ERR_IO;
		b = bytes_from(b, (size_t)n);
	}
	return 0;
}

/* A notification, so that nothing is waited for. A daemon that does not know the parameter ignores it. */
static void send_hello(const struct cli *c, int fd)
{
	json_t *params = hello_describe_caller(c);
	json_t *hello = params ? rpc_notification("rpc.hello", params) : NULL;
	struct buf out = BUF_INIT;

	if (hello && rpc_put(&out, hello) == 0)
		(void)send_all(fd, buf_bytes(&out)); /* the next request meets the same error */
	json_decref(hello);
	buf_deinit(&out);
}

/* With `until` 0 it does not wait, not even for room in the backlog of a daemon that is frozen. */
static int ensure_connected(struct cli *c, int64_t until, bool print)
{
	struct ssh_session *ssh = NULL;
	int fd = -1, code;

	if (c->client)
		return 0;
	code = c->host ? ssh_open(c, until, print, &ssh) : connect_local(c, until, print, &fd);
	if (code)
		return code;
	if (!ssh) /* on the server, `rpc bridge` does this */
		send_hello(c, fd);
	c->client = xcalloc(1, sizeof(*c->client));
	c->client->ssh = ssh;
	c->client->fd = ssh ? ssh_fd(ssh) : fd;
	c->client->file = -1;
	c->client->events = json_array();
	rpc_lines_init(&c->client->lines, RPC_ANSWER_BYTES_MAX);
	return 0;
}

int rpc_connect(struct cli *c)
{
	return ensure_connected(c, cli_clock_ms() + c->wait_ms, true);
}

int64_t rpc_clock_offset_s(const struct cli *c)
{
	return c->client && c->client->ssh ? ssh_clock_offset_s(c->client->ssh) : 0;
}

/* As read(), and an open file that comes along is kept. */
static ssize_t receive(struct rpc_client *cl, void *to, size_t size)
{
	char control[CMSG_SPACE(sizeof(int))] __attribute__((aligned(sizeof(size_t)))) = {0};
	struct iovec part = {to, size};
	struct msghdr m = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = control,
		.msg_controllen = sizeof(control)};
	ssize_t n = recvmsg(cl->fd, &m, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
	struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&m) : NULL;

	if (c && c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_RIGHTS && c->cmsg_len == CMSG_LEN(sizeof(int))) {
		if (cl->file >= 0)
			close(cl->file);
		memcpy(&cl->file, CMSG_DATA(c), sizeof(cl->file));
	}
	return n;
}

/* Buffers what has arrived, without waiting. Returns 0, P2P_ERR_TIMEOUT if nothing has, or P2P_ERR_CLOSED. */
static int read_socket(struct rpc_client *cl)
{
	uint8_t chunk[65536];
	ssize_t n = receive(cl, chunk, sizeof(chunk));

	if (n < 0 && (errno == EINTR || errno == EAGAIN))
		return P2P_ERR_TIMEOUT;
	if (n <= 0)
		return P2P_ERR_CLOSED;
	rpc_lines_feed(&cl->lines, bytes_of(chunk, (size_t)n));
	return 0;
}

/* One line of the daemon, or P2P_ERR_TIMEOUT, P2P_ERR_CLOSED, P2P_ERR_PROTOCOL. */
static int next_reply(struct rpc_client *cl, int64_t until, struct rpc_reply *ret)
{
	for (;;) {
		struct pollfd p = {.fd = cl->fd, .events = POLLIN};
		struct bytes line;
		int64_t left = until < 0 ? -1 : until - cli_clock_ms();
		int got = rpc_lines_next(&cl->lines, &line);

		if (got < 0)
			return P2P_ERR_PROTOCOL;
		if (got > 0)
			return rpc_reply_parse(line, ret) ? P2P_ERR_PROTOCOL : 0;
		if (until >= 0 && left <= 0)
			return P2P_ERR_TIMEOUT;
		if (poll(&p, 1, left < 0 || left > INT32_MAX ? -1 : (int)left) <= 0)
			continue;
		if (read_socket(cl) == P2P_ERR_CLOSED)
			return P2P_ERR_CLOSED;
	}
}

/* Such a call may wait without limit, so the operator must see why. */
static bool is_waiting(const json_t *progress)
{
	return strcmp(out_text(progress, "stage"), "waiting") == 0;
}

/* Notifications that come before the answer: progress is shown on a terminal, events are kept. */
static void take_notification(struct cli *c, struct rpc_reply *r)
{
	json_t *held = c->client->events;

	if (strcmp(r->method, "event") == 0) {
		if (json_array_size(held) >= HELD_EVENTS_MAX)
			json_array_remove(held, 0);
		json_array_append(held, r->params);
	} else if (strcmp(r->method, "progress") == 0 && (c->verbose || is_waiting(r->params))) {
		out_note(c, "%s: %s", out_text(r->params, "stage"), out_text(r->params, "message"));
	}
}

static bool has_sent_reason; /* not in struct cli, because a command copies that for each further connection */

void reason_warn_if_ignored(const struct cli *c)
{
	if (c->reason && !has_sent_reason && !cli_given(c, "dry-run"))
		out_note(c, "warning: --reason was ignored: this command has recorded no author in the timeline");
}

/* Returns a new reference, or NULL for no parameters. */
static json_t *add_reason(const struct cli *c, const char *method, json_t *params)
{
	const struct rpc_method *m = c->reason ? rpc_method_find(method) : NULL;
	json_t *extended;

	if (!m || !rpc_method_is_operation(m))
		return json_incref(params);
	has_sent_reason = true;
	extended = json_pack("{s:s}", "reason", c->reason);
	(void)json_object_update(extended, params);
	return extended;
}

static int send_request(struct cli *c, const char *method, json_t *params)
{
	struct rpc_client *cl = c->client;
	json_t *request = rpc_request_new(++cl->last_id, method, add_reason(c, method, params));
	struct buf out = BUF_INIT;
	int err = rpc_put(&out, request);

	json_decref(request);
	if (!err)
		err = send_all(cl->fd, buf_bytes(&out));
	buf_deinit(&out);
	return err;
}

/* The daemon has too many clients. It has refused the connection, and has read no request from it. */
static bool is_refusal(const struct rpc_reply *r)
{
	return r->kind == RPC_REPLY_ERROR && r->id < 0 && r->code == RPC_ERR_BUSY;
}

static int exchange(struct cli *c, const char *method, json_t *params, int64_t until,
	struct rpc_reply *ret)
{
	struct rpc_client *cl = c->client;
	int err = send_request(c, method, params);

	/* A daemon that refuses a client may have closed the connection already, after writing the reason. */
	if (err == P2P_ERR_IO && next_reply(cl, cli_clock_ms() + RETRY_MS, ret) == 0) {
		if (ret->kind == RPC_REPLY_ERROR && ret->id < 0)
			return 0;
		rpc_reply_deinit(ret);
	}
	while (!err) {
		err = next_reply(cl, until, ret);
		if (err)
			break;
		if (ret->kind == RPC_REPLY_NOTIFICATION)
			take_notification(c, ret);
		else if (ret->id == cl->last_id || ret->id < 0)
			return 0;
		rpc_reply_deinit(ret);
	}
	return err;
}

static int fail_exchange(struct cli *c, int err, const char *method)
{
	if (err == P2P_ERR_TIMEOUT)
		return out_fail_error(c, RPC_ERR_TIMEOUT,
			"try again, or allow more time: --timeout 1m", NULL, "timed out waiting for the response to %s",
			method);
	if (err == P2P_ERR_PROTOCOL)
		return out_fail(c, CLI_PROTOCOL, "check that this is the control socket of p2posd",
			"invalid response from %s", c->host ? c->host : rpc_socket_path(c));
	if (c->host)
		return out_fail(c, CLI_UNAVAILABLE, "a change may have taken effect; check the node: p2posctl status",
			"lost the connection to p2posd on %s during the request %s", c->host, method);
	return out_fail(c, CLI_UNAVAILABLE, "see why it stopped: journalctl -u p2posd -n 30",
		"p2posd closed the connection during the request %s", method);
}

static int exit_of(const struct rpc_reply *r)
{
	const struct rpc_error_info *info = rpc_error_find(r->code);

	return info ? info->exit_code : CLI_FAILED;
}

/* An unknown parameter has no code of its own, and the wording of released daemons cannot change. */
static bool is_unknown_to_daemon(const struct rpc_reply *r)
{
	return r->code == RPC_ERR_METHOD || (r->code == RPC_ERR_PARAMS && strstr(r->message, "unknown parameter"));
}

int rpc_fail(struct cli *c, const struct rpc_reply *r)
{
	const bool is_own_request = c->command && strcmp(c->command->words, "rpc call") != 0;
	json_t *data = r->data ? json_copy(r->data) : NULL;
	const char *message = r->message, *advice = r->hint;
	struct buf restated = BUF_INIT;
	char hint[128];
	int code;

	if (is_own_request && is_unknown_to_daemon(r)) {
		advice = RPC_HINT_OLDER_DAEMON;
	} else if (is_own_request && r->code == RPC_ERR_PARAMS) {
		if (param_error_restate(c, data, message, &restated))
			message = buf_cstr(&restated);
		/* The daemon's general hint describes the RPC method, which the user did not call directly. */
		snprintf(hint, sizeof(hint), "list the options: p2posctl %s --help", c->command->words);
		if (strcmp(r->hint, rpc_error_find(r->code)->hint) == 0)
			advice = hint;
	} else if (c->host && advice) {
		advice = hint_adapt_sudo(&restated, advice);
	}
	/* These two stand beside it already. */
	json_object_del(data, "reason");
	json_object_del(data, "hint");
	code = out_fail_reason(c, exit_of(r), r->code, r->reason, advice, data, "%s", message);
	buf_deinit(&restated);
	return code;
}

/* The holder completes these requests without this daemon, so a repetition would stop the application again. */
static bool interrupts_each_time(const char *method, const json_t *params)
{
	if (strcmp(method, "service.move") == 0 || strcmp(method, "lease.move") == 0)
		return !json_object_get(params, "peer");
	return strcmp(method, "service.restart") == 0;
}

/* When only the SSH connection was lost, the daemon has probably executed the request. */
static bool may_repeat(const struct cli *c, const char *method, const json_t *params)
{
	const struct rpc_method *known;

	if (!c->host)
		return !interrupts_each_time(method, params);
	known = rpc_method_find(method);
	return known && known->role == RPC_ROLE_READER;
}

/* A daemon that stops refuses requests at first. Then it closes the connection, during a request or between two. */
static bool is_daemon_leaving(int err, const struct rpc_reply *r)
{
	if (err)
		return err == P2P_ERR_CLOSED || err == P2P_ERR_IO;
	return r->kind == RPC_REPLY_ERROR && r->code == RPC_ERR_SHUTTING_DOWN;
}

/* A node that has just started needs a moment to meet the others. */
static int64_t find_grace_ms(const struct rpc_reply *r)
{
	return view_is_same(view_read_publish_error(r->data).detail, RPC_DETAIL_CATCHING_UP) ? CATCH_UP_MS : 0;
}

/* A script must name the reason of the drain, pause or stop that it means. A person is asked instead. */
static bool adopt_reason(struct cli *c, const struct rpc_reply *r)
{
	static char reason[AUTHOR_REASON_MAX + 1];
	const char *own = view_read_own_reason(r->data);
	char question[AUTHOR_REASON_MAX + 40];

	if (!own || c->reason || c->yes || !author_reason_is_valid(bytes_str(own)))
		return false;
	(void)snprintf(question, sizeof(question), "Is this for your request '%s'? [y/N]", own);
	if (!out_confirm(c, question, &(bool){false}))
		return false;
	(void)snprintf(reason, sizeof(reason), "%s", own);
	c->reason = reason;
	return true;
}

/* Asks once or, while --wait lasts, until the daemon is there and ready. */
static int call(struct cli *c, const char *method, json_t *params, int64_t own_ms, bool print,
	int64_t refused_until, json_t **ret_result, char *ret_reason)
{
	int64_t patience = c->timeout_ms ? c->timeout_ms : own_ms ? own_ms : RPC_TIMEOUT_MS_DEFAULT;
	int64_t wait_until = cli_clock_ms() + c->wait_ms;

	for (bool has_noted = false;;) {
		struct rpc_reply r;
		int code = ensure_connected(c, wait_until, print), err;
		const int64_t sent_at = cli_clock_ms();

		if (code)
			return code;
		err = exchange(c, method, params, sent_at + patience, &r);
		if (err && c->is_cancelled) {
			rpc_close(c);
			return CLI_FAILED;
		}
		if (is_daemon_leaving(err, &r) && sent_at < wait_until && may_repeat(c, method, params)) {
			wait_until += cli_clock_ms() - sent_at; /* a long poll is no wait for the daemon */
			if (!err)
				rpc_reply_deinit(&r);
			rpc_close(c);
			(void)poll(NULL, 0, RETRY_MS);
			continue;
		}
		if (err) {
			rpc_close(c);
			if (print)
				return fail_exchange(c, err, method);
			return err == P2P_ERR_TIMEOUT ? CLI_TEMPFAIL : CLI_UNAVAILABLE;
		}
		if (r.kind == RPC_REPLY_RESULT) {
			*ret_result = json_incref(r.result);
			rpc_reply_deinit(&r);
			return 0;
		}
		if (is_refusal(&r))
			rpc_close(c);
		if (is_refusal(&r) && (cli_clock_ms() < wait_until || cli_clock_ms() < refused_until)) {
			if (!has_noted)
				out_note(c, "waiting: %s", r.message);
			has_noted = true;
			rpc_reply_deinit(&r);
			(void)poll(NULL, 0, REFUSED_RETRY_MS);
			continue;
		}
		if ((r.code == RPC_ERR_NOT_READY && cli_clock_ms() < wait_until + (print ? find_grace_ms(&r) : 0)) ||
			(print && adopt_reason(c, &r))) {
			rpc_reply_deinit(&r);
			(void)poll(NULL, 0, RETRY_MS);
			continue;
		}
		code = print ? rpc_fail(c, &r) : exit_of(&r);
		if (ret_reason)
			snprintf(ret_reason, 32, "%s", r.reason);
		rpc_reply_deinit(&r);
		return code;
	}
}

int rpc_call(struct cli *c, const char *method, json_t *take_params, int64_t own_ms,
	json_t **ret_result)
{
	int code = call(c, method, take_params, own_ms, true, 0, ret_result, NULL);

	json_decref(take_params);
	return code;
}

int rpc_call_when_accepted(struct cli *c, const char *method, json_t *take_params, int64_t until_ms, json_t **ret)
{
	int code = call(c, method, take_params, 0, true, until_ms, ret, NULL);

	json_decref(take_params);
	return code;
}

int rpc_try(struct cli *c, const char *method, json_t *take_params, int64_t own_ms,
	json_t **ret_result, char *ret_reason)
{
	int code;

	ret_reason[0] = '\0';
	code = call(c, method, take_params, own_ms, false, 0, ret_result, ret_reason);
	json_decref(take_params);
	return code;
}

int rpc_call_for_reply(struct cli *c, const char *method, json_t *take_params, int64_t own_ms, struct rpc_reply *ret)
{
	int code = ensure_connected(c, cli_clock_ms() + c->wait_ms, true), err = 0;

	if (!code)
		err = exchange(c, method, take_params, cli_clock_ms() + (c->timeout_ms ? c->timeout_ms : own_ms), ret);
	json_decref(take_params);
	if (!err)
		return code;
	rpc_close(c);
	return c->is_cancelled ? CLI_FAILED : fail_exchange(c, err, method);
}

int rpc_take_file(struct cli *c)
{
	int fd = c->client ? c->client->file : -1;

	if (c->client)
		c->client->file = -1;
	return fd;
}

int rpc_fd(const struct cli *c)
{
	return c->client ? c->client->fd : -1;
}

bool rpc_has_more(const struct cli *c)
{
	return c->client && (json_array_size(c->client->events) || rpc_lines_is_partial(&c->client->lines));
}

/* 0, or an error of next_reply(). */
static int next_event(struct cli *c, int64_t wait_ms, json_t **ret_event)
{
	int64_t until = wait_ms < 0 ? -1 : cli_clock_ms() + wait_ms;
	struct rpc_reply r;

	if (json_array_size(c->client->events)) {
		*ret_event = json_incref(json_array_get(c->client->events, 0));
		json_array_remove(c->client->events, 0);
		return 0;
	}
	for (;;) {
		int err = next_reply(c->client, until, &r);

		if (err)
			return err;
		if (r.kind == RPC_REPLY_NOTIFICATION && strcmp(r.method, "event") == 0) {
			*ret_event = json_incref(r.params);
			rpc_reply_deinit(&r);
			return 0;
		}
		rpc_reply_deinit(&r);
	}
}

int rpc_poll_event(struct cli *c, int64_t wait_ms, json_t **ret_event)
{
	int err = next_event(c, wait_ms, ret_event);

	return err == P2P_ERR_TIMEOUT ? CLI_TEMPFAIL : err ? CLI_UNAVAILABLE : 0;
}

int rpc_next_event(struct cli *c, int64_t wait_ms, json_t **ret_event)
{
	int err = next_event(c, wait_ms, ret_event);

	if (err == P2P_ERR_TIMEOUT)
		return CLI_TEMPFAIL;
	return err ? fail_exchange(c, err, "events") : 0;
}

int rpc_next_event_by(struct cli *c, int64_t until_ms, json_t **ret_event)
{
	const int64_t left_ms = until_ms - cli_clock_ms();

	return rpc_next_event(c, until_ms == INT64_MAX ? -1 : left_ms > 0 ? left_ms : 0, ret_event);
}

int rpc_ask(struct cli *c, const char *method, json_t *take_params, long long *ret_id)
{
	int code = ensure_connected(c, 0, false);

	if (!code && send_request(c, method, take_params))
		code = CLI_UNAVAILABLE;
	if (!code)
		*ret_id = c->client->last_id;
	json_decref(take_params);
	return code;
}

int rpc_ask_encoded(struct cli *c, const char *method, const char *params, long long *ret_id)
{
	char line[2 * RPC_ENCODED_SIZE];
	int code = ensure_connected(c, 0, false), len;

	if (code)
		return code;
	len = snprintf(line, sizeof(line), "{\"jsonrpc\":\"2.0\",\"id\":%lld,\"method\":\"%s\",\"params\":%s}\n",
		++c->client->last_id, method, params);
	assert(len > 0 && (size_t)len < sizeof(line));
	if (send_all(c->client->fd, bytes_of(line, (size_t)len)))
		return CLI_UNAVAILABLE;
	*ret_id = c->client->last_id;
	return 0;
}

int rpc_ask_with_files(struct cli *c, const char *method, json_t *take_params, const int *files, size_t count,
	long long *ret_id)
{
	char control[CMSG_SPACE(RPC_FILES_MAX * sizeof(int))] __attribute__((aligned(sizeof(size_t)))) = {0};
	struct iovec space = {(char[]){' '}, 1}; /* descriptors need a byte to travel with */
	struct msghdr m = {.msg_iov = &space, .msg_iovlen = 1, .msg_control = control,
		.msg_controllen = CMSG_SPACE(count * sizeof(int))};
	struct cmsghdr *header = (struct cmsghdr *)control;

	assert(count <= RPC_FILES_MAX);
	assert(count == 0 || !c->host);
	*header = (struct cmsghdr){.cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS,
		.cmsg_len = CMSG_LEN(count * sizeof(int))};
	memcpy(CMSG_DATA(header), files, count * sizeof(int));
	if (count > 0 && (ensure_connected(c, 0, false) || sendmsg(c->client->fd, &m, MSG_NOSIGNAL) != 1)) {
		json_decref(take_params);
		return CLI_UNAVAILABLE;
	}
	return rpc_ask(c, method, take_params, ret_id);
}

int rpc_next_reply(struct cli *c, struct rpc_reply *ret)
{
	json_t *event = json_array_get(c->client->events, 0);
	int err;

	/* It arrived during a blocking call. While it is held, rpc_has_more() keeps the caller from sleeping. */
	if (event) {
		*ret = (struct rpc_reply){.kind = RPC_REPLY_NOTIFICATION, .id = -1, .method = "event", .params = event,
			.doc = json_pack("{s:s, s:s, s:O}", "jsonrpc", "2.0", "method", "event", "params", event)};
		json_array_remove(c->client->events, 0);
		return 0;
	}
	err = rpc_has_more(c) ? 0 : read_socket(c->client);
	if (!err) /* the caller does not sleep while a line is incomplete, so this waits briefly for the rest */
		err = next_reply(c->client, cli_clock_ms() + 1, ret);
	return err == P2P_ERR_TIMEOUT ? CLI_TEMPFAIL : err ? CLI_UNAVAILABLE : 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/check/check.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <strings.h>

#include "cli/supervisor/check/listener.h"
#include "cli/supervisor/check/network.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"
#include "proto/base/text.h"

#define WORKER_LATE_MS 2000 /* after the timeout; a process that is late twice is replaced */
#define POLL_MS        20

struct check {
	int64_t timeout_ms;
	bool is_running;
	char reason[RESOURCE_TEXT_SIZE];

	char *text;
	struct child child;
	bool has_named_leftover;

	bool is_network, was_late;
	struct network_target target;
	pid_t worker; /* 0: none */
	int worker_fd;
	uint32_t run;
	int64_t wakeup;
	char address[INET6_ADDRSTRLEN]; /* that the check has reached, or tried to */
	uint64_t listener;              /* the last one that was seen there; 0: none */
};

/* ---- construction ---- */

static struct check *allocate_check(int64_t timeout_ms)
{
	struct check *c = xcalloc(1, sizeof(*c));

	*c = (struct check){.timeout_ms = timeout_ms, .child = CHILD_INIT, .worker_fd = -1};
	return c;
}

/* `rest` follows the scheme. url_parse() knows only https, which differs from the others in the default port. */
static bool parse_url(struct check *c, struct bytes rest)
{
	struct network_target *t = &c->target;
	struct buf text = BUF_INIT;
	struct url u;
	bool is_valid;

	(void)buf_printf(&text, "https://%.*s", (int)rest.len, rest.at);
	is_valid = url_parse(buf_bytes(&text), &u) == 0;
	if (is_valid) {
		bool has_port = u.authority.len > strlen(u.host) + (u.family == 6 ? 2 : 0);

		if (!has_port && t->scheme == NETWORK_HTTP)
			u.port = 80;
		if (u.family)
			(void)inet_ntop(u.family == 4 ? AF_INET : AF_INET6, u.ip, c->address, sizeof(c->address));
		is_valid = t->scheme != NETWORK_TCP || (has_port && u.target.len == 1);
		check_host_init(&t->host, &u);
		(void)buf_printf(&t->request,
			"GET %.*s HTTP/1.1\r\nHost: %.*s\r\nUser-Agent: p2pos-check\r\n"
			"Accept: */*\r\nConnection: close\r\n\r\n",
			(int)u.target.len, u.target.at, (int)u.authority.len, u.authority.at);
	}
	buf_deinit(&text);
	return is_valid;
}

struct check *check_new(const char *option, const char *text, int64_t timeout_ms, struct resource_error *ret)
{
	static const char *const schemes[] = {
		[NETWORK_TCP] = "tcp", [NETWORK_HTTP] = "http", [NETWORK_HTTPS] = "https"};
	struct check *c = allocate_check(timeout_ms);
	struct bytes bare;
	size_t len = 0;

	if (plain_word(bytes_str(text), &bare)) {
		resource_refuse(ret, CLI_USAGE, "%s is empty", option);
		goto fail;
	}
	c->text = xstrdup((const char *)bare.at); /* a command may end with an escaped blank */
	while (isalnum((unsigned char)c->text[len]))
		len++;
	if (strncmp(c->text + len, "://", 3) != 0)
		return c;
	for (enum network_scheme s = NETWORK_TCP; s <= NETWORK_HTTPS; s++)
		if (strlen(schemes[s]) == len && strncasecmp(c->text, schemes[s], len) == 0) {
			c->target = (struct network_target){.scheme = s, .timeout_ms = timeout_ms};
			c->is_network = true;
		}
	if (!c->is_network)
		resource_refuse(ret, CLI_USAGE,
			"%s must be an http://, https:// or tcp:// URL or a shell command, not %s", option, text);
	else if (!parse_url(c, bytes_from(bare, len + 3)))
		resource_refuse(ret, CLI_USAGE, "%s must have the form %s://HOST%s, not %s", option,
			schemes[c->target.scheme], c->target.scheme == NETWORK_TCP ? ":PORT" : "[:PORT][/PATH]", text);
	else
		return c;
fail:
	check_free(c);
	return NULL;
}

static void stop_worker(struct check *c)
{
	if (c->worker)
		child_stop_worker(c->worker, c->worker_fd);
	c->worker = 0;
	c->worker_fd = -1;
}

void check_free(struct check *c)
{
	if (!c)
		return;
	check_cancel(c);
	stop_worker(c);
	buf_deinit(&c->target.request);
	free(c->text);
	free(c);
}

const char *check_text(const struct check *c)
{
	return c->text;
}

bool check_is_network(const struct check *c)
{
	return c->is_network;
}

bool check_targets_address(const struct check *c, const char *address)
{
	size_t len = strlen(address);

	if (c->is_network)
		return strcmp(c->address, address) == 0;
	for (const char *at = c->text; at && (at = strcasestr(at, address)); at++)
		if ((at == c->text || !isxdigit((unsigned char)at[-1])) && !isxdigit((unsigned char)at[len]))
			return true;
	return false;
}

bool check_targets_loopback(const struct check *c)
{
	const union check_address *a = &c->target.host.addresses[0];

	if (!c->target.host.is_fixed)
		return false;
	if (a->any.sa_family == AF_INET6)
		return IN6_IS_ADDR_LOOPBACK(&a->v6.sin6_addr);
	return ntohl(a->v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

uint16_t check_port(const struct check *c)
{
	return c->target.host.port;
}

enum check_listener check_compare_listener(struct check *c)
{
	const uint64_t before = c->listener, present = c->is_network ? listener_identify(c->address, check_port(c)) : 0;

	if (present == LISTENER_NONE)
		return before ? CHECK_LISTENER_CLOSED : CHECK_LISTENER_SAME;
	if (present)
		c->listener = present;
	return before && c->listener != before ? CHECK_LISTENER_REPLACED : CHECK_LISTENER_SAME;
}

void check_forget_listener(struct check *c)
{
	c->listener = 0;
}

/* ---- runs ---- */

static bool send_run(const struct check *c)
{
	return c->worker && send(c->worker_fd, &c->run, sizeof(c->run), MSG_NOSIGNAL | MSG_DONTWAIT) > 0;
}

static void allow_time(struct check *c)
{
	c->wakeup = process_now() + (c->timeout_ms + WORKER_LATE_MS) * NS_PER_MS;
}

/* The process is started for the first run, and again if it has died since. */
static void start_network_run(struct check *c)
{
	pid_t pid;

	c->run++;
	c->was_late = false;
	allow_time(c);
	if (send_run(c))
		return;
	stop_worker(c);
	pid = child_start_worker(network_serve, &c->target, &c->worker_fd);
	c->worker = pid > 0 ? pid : 0;
	if (!send_run(c)) {
		resource_format(c->reason, "could not be started: %s", strerror(errno));
		stop_worker(c);
	}
}

void check_start(struct check *c, char *const *env)
{
	c->is_running = true;
	if (c->is_network)
		start_network_run(c);
	else
		child_start(
			&c->child, &(struct child_opts){
					   .shell = c->text, .env = env, .timeout_ms = c->timeout_ms});
}

void check_cancel(struct check *c)
{
	child_cancel(&c->child);
	c->is_running = false;
}

int check_fd(const struct check *c)
{
	return !c->is_running ? -1 : c->is_network ? c->worker_fd : c->child.fd;
}

int64_t check_wakeup(const struct check *c)
{
	if (!c->is_network)
		return c->child.wakeup;
	return !c->is_running ? INT64_MAX : c->worker ? c->wakeup : 0;
}

static void store_result(struct check *c, const struct network_result *r)
{
	struct buf reason = BUF_INIT;

	(void)text_escape(&reason, bytes_of(r->reason, strnlen(r->reason, sizeof(r->reason))), sizeof(c->reason));
	(void)text_copy(c->reason, sizeof(c->reason), buf_bytes(&reason));
	(void)text_copy(c->address, sizeof(c->address), bytes_of(r->address, strnlen(r->address, sizeof(r->address))));
	buf_deinit(&reason);
}

/* Returns whether the run is over. It reads one message, so that the process cannot keep the supervisor busy. */
static bool step_network_run(struct check *c)
{
	struct network_result r;
	ssize_t n;

	if (!c->worker)
		return true;
	n = recv(c->worker_fd, &r, sizeof(r), MSG_DONTWAIT);
	if (n == sizeof(r) && r.run == c->run) {
		store_result(c, &r);
		return true;
	}
	if (n != sizeof(r) && (n >= 0 || errno != EAGAIN)) {
		resource_format(c->reason, "its process died");
	} else if (process_now() < c->wakeup) {
		return false;
	} else if (c->was_late) {
		resource_format(c->reason, "its process does not respond");
	} else { /* the whole machine may have been paused */
		c->was_late = true;
		allow_time(c);
		return false;
	}
	stop_worker(c);
	return true;
}

/* The server may be a resource that only a lease holder may run, so it cannot stay. The command has tested a server
 * that no longer exists, and a pass would keep the service where no client is served. */
static void store_command_result(struct check *c)
{
	const struct child_result *r = &c->child.result;

	if (r->code == 0 && r->leftover.port)
		resource_format(c->reason,
			"it started %s on port %u, which was killed with the check; start servers with systemctl",
			r->leftover.name, r->leftover.port);
	else
		resource_format(c->reason, "%s", r->reason);
}

enum check_result check_step(struct check *c)
{
	bool is_over = c->is_network ? c->is_running && step_network_run(c) : child_step(&c->child);

	if (!is_over)
		return CHECK_NOTHING;
	if (!c->is_network)
		store_command_result(c);
	c->is_running = false;
	return c->reason[0] ? CHECK_FAILED : CHECK_PASSED;
}

const char *check_reason(const struct check *c)
{
	return c->reason;
}

const char *check_take_leftover(struct check *c)
{
	if (c->has_named_leftover || !c->child.result.leftover.name[0])
		return NULL;
	c->has_named_leftover = true;
	return c->child.result.leftover.name;
}

bool check_run(struct check *c)
{
	enum check_result result;

	check_start(c, NULL);
	while ((result = check_step(c)) == CHECK_NOTHING)
		(void)poll(&(struct pollfd){check_fd(c), POLLIN, 0}, 1, POLL_MS);
	return result == CHECK_PASSED;
}

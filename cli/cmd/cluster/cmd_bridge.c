/* SPDX-License-Identifier: Apache-2.0 */
/* rpc bridge: the server's end of --host. It runs as the SSH user, so the daemon gives it that user's role. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/bridge.h"
#include "cli/cmd.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"

#define TICK_MS 1000 /* between two checks of --timeout */

/* One direction of the copy. It reads only when its buffer is empty, so a slow reader slows the writer down. */
struct direction {
	int from, to;
	size_t len;
	char data[PIPE_BUF]; /* a writable descriptor takes this much without blocking the other direction */
};

static struct pollfd choose_event(const struct direction *d)
{
	if (d->len > 0)
		return (struct pollfd){.fd = d->to, .events = POLLOUT};
	return (struct pollfd){.fd = d->from, .events = POLLIN};
}

/* Reads or writes once. Returns false if that side has closed. */
static bool copy_some(struct direction *d)
{
	ssize_t n = d->len > 0 ? write(d->to, d->data, d->len) : read(d->from, d->data, sizeof(d->data));

	if (n < 0)
		return errno == EINTR || errno == EAGAIN;
	if (d->len > 0) {
		d->len -= (size_t)n;
		memmove(d->data, d->data + n, d->len);
		return true;
	}
	for (ssize_t i = 0; i < n; i++)
		if (d->data[i] != BRIDGE_KEEPALIVE)
			d->data[d->len++] = d->data[i];
	return n > 0;
}

static int copy_streams(struct cli *c)
{
	struct direction requests = {.from = STDIN_FILENO, .to = rpc_fd(c)};
	struct direction responses = {.from = rpc_fd(c), .to = STDOUT_FILENO};
	int64_t last_input_ms = cli_clock_ms();

	for (;;) {
		struct pollfd p[2] = {choose_event(&requests), choose_event(&responses)};

		if (poll(p, 2, TICK_MS) < 0 && errno != EINTR)
			return out_fail(c, CLI_FAILED, NULL, "cannot wait for input: %s", strerror(errno));
		if (p[0].revents)
			last_input_ms = cli_clock_ms();
		if (p[0].revents && !copy_some(&requests)) {
			if (requests.len == 0)
				return CLI_OK;
			requests.len = 0; /* the daemon has closed, but its last response may say why */
		}
		if (p[1].revents && !copy_some(&responses))
			return CLI_OK;
		if (c->timeout_ms && cli_clock_ms() - last_input_ms > c->timeout_ms)
			return out_fail(c, CLI_TEMPFAIL, NULL, "timed out waiting for input from the client");
	}
}

int cmd_rpc_bridge(struct cli *c)
{
	int code;

	if (c->json || c->field)
		return out_fail(c, CLI_USAGE, NULL, "rpc bridge cannot be combined with --json or --field");
	code = rpc_connect(c);
	/* A login script may have left its last line unfinished. */
	printf("\n" BRIDGE_GREETING "%d %lld\n", code, (long long)cli_now().sec);
	if (fflush(stdout) != 0)
		return CLI_IOERR;
	return code ? code : copy_streams(c);
}

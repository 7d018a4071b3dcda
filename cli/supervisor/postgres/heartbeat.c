/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/heartbeat.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LINE_SIZE 320 /* fixed, so that it is overwritten in place, even on a full disk */
#define AWAIT_MS  500 /* the check waits for a promotion, so that the next resource starts at once */

struct heartbeat {
	uint64_t token;
	int64_t until_ms;
	char reason[PG_REASON_SIZE];
};

void pg_heartbeat_write(const struct pg_node *n, int fd, int64_t until_ms, const char *reason)
{
	char line[LINE_SIZE] = "";

	(void)snprintf(line, sizeof(line), "%" PRIu64 " %" PRId64 " %.255s", n->token, until_ms, reason);
	(void)!pwrite(fd, line, sizeof(line), 0); /* if this fails, so does the check */
}

static struct heartbeat read_heartbeat(struct pg_server *s)
{
	struct heartbeat h = {0};
	char *rest;

	if (!pg_read_file(s, s->statedir, "primary", &s->output))
		return h;
	h.token = strtoull(buf_cstr(&s->output), &rest, 10);
	h.until_ms = strtoll(rest, &rest, 10);
	(void)snprintf(h.reason, sizeof(h.reason), "%s", rest + (*rest == ' '));
	return h;
}

bool pg_heartbeat_has_expired(struct pg_node *n)
{
	struct heartbeat h = read_heartbeat(&n->server);

	return h.until_ms && h.until_ms <= cli_clock_ms();
}

/* After a package upgrade, `primary` of the previous release may still run. It has no heartbeat. */
static bool has_token_setting(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	return pg_query(s, "select current_setting('p2pos.token', true) where not pg_is_in_recovery()", PG_QUERY_MS) &&
	       strtoull(buf_cstr(&s->output), NULL, 10) == n->token;
}

bool pg_do_check(struct pg_node *n)
{
	int64_t until = cli_clock_ms() + AWAIT_MS;
	struct heartbeat h = read_heartbeat(&n->server);

	if (h.token != n->token && has_token_setting(n))
		return true;
	while (h.token != n->token || h.until_ms <= cli_clock_ms() || !pg_is_primary_running(n)) {
		if (cli_clock_ms() >= until)
			return pg_fail(&n->server, "%s",
				h.token == n->token && h.until_ms
					? h.reason
					: "PostgreSQL has not been promoted under this lease");
		cli_pause_ms(PG_POLL_MS);
		h = read_heartbeat(&n->server);
	}
	return true;
}

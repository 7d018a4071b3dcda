/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/force.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "proto/base/number.h"

#define RECORD_FILE "force-record"

bool pg_give_force(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	char digest[24];

	(void)snprintf(digest, sizeof(digest), "%" PRIu64, pg_digest_record(n->last, n->record_token));
	return pg_write_file(s, s->statedir, RECORD_FILE, bytes_str(digest)) &&
	       pg_write_file(s, s->statedir, PG_FORCE_FILE, bytes_str(""));
}

void pg_load_force(struct pg_node *n)
{
	struct pg_copy *c = &n->copy;
	struct buf digest = BUF_INIT;
	struct stat st;

	c->is_forced = c->is_chosen = false;
	if (stat(pg_path_in(n->server.statedir, PG_FORCE_FILE).text, &st))
		return;
	if (llabs(cli_now().sec - st.st_mtime) >= PG_FORCE_MINUTES * 60LL)
		return;
	/* The choice ends with the command that has made it, even if that is killed. */
	if (st.st_size > 0 && !pg_is_locked(n, "adopt"))
		return;
	c->is_forced = true;
	c->is_chosen = st.st_size > 0;
	n->forced_ms = wall_to_ms((wall_t){st.st_mtim.tv_sec, (int32_t)st.st_mtim.tv_nsec});
	n->forced_record = 0;
	if (!c->is_chosen && pg_read_file(&n->server, n->server.statedir, RECORD_FILE, &digest))
		n->forced_record = number_first_unsigned(buf_cstr(&digest), 10);
	buf_deinit(&digest);
}

void pg_end_force(struct pg_node *n)
{
	int64_t judged_ms = n->forced_ms;

	pg_load_force(n);
	if (n->copy.is_forced && n->forced_ms == judged_ms)
		pg_remove_file(n->server.statedir, PG_FORCE_FILE);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define PRIMARY_FILE  "pgsql_tmp.p2pos-primary"
#define IDENTITY_FILE "pgsql_tmp.p2pos-identity"
#define MARKER_FILE   "identified" /* in DATADIR.p2pos, where it outlasts the data */
#define TEXT_SIZE     128

/* The first line of a valid identity file. The device number is left out, because a reboot can change it. */
static bool describe_directory(struct pg_node *n, char ret[TEXT_SIZE])
{
	struct pg_path control = pg_path_in(n->server.datadir, "global/pg_control");
	struct statx st = {0};

	if (statx(AT_FDCWD, control.text, 0, STATX_INO | STATX_BTIME, &st))
		return pg_fail(&n->server, "%s: %s", control.text, strerror(errno));
	if (!(st.stx_mask & STATX_BTIME))
		st.stx_btime = (struct statx_timestamp){0};
	(void)snprintf(ret, TEXT_SIZE, "%s %ju %jd.%09u\n", n->copy.name.text, (uintmax_t)st.stx_ino,
		(intmax_t)st.stx_btime.tv_sec, st.stx_btime.tv_nsec);
	return true;
}

static bool has_identity_file(const struct pg_node *n)
{
	return pg_has_file(n->server.datadir, "global/" IDENTITY_FILE);
}

void pg_load_identity(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	struct pg_copy *c = &n->copy;
	char expected[TEXT_SIZE] = "", *rest;
	/* Earlier versions wrote no identity, and kept the name in the directory. An upgrade replaces the name by the
	 * identity, possibly at this moment, so these two are read first. Later, a name shows only an old backup. */
	bool was_identified = pg_has_file(s->statedir, MARKER_FILE);
	bool has_name = !has_identity_file(n) && pg_exposes_name(s, c->name.text);

	c->was_primary = pg_read_file(s, s->datadir, "global/" PRIMARY_FILE, &s->output) &&
			 strcmp(buf_cstr(&s->output), c->name.text) == 0;
	c->catch_up = (struct pg_point){0};
	if (!has_identity_file(n)) {
		c->is_replaced = was_identified || (!c->was_primary && !has_name);
		return;
	}
	c->is_replaced = !describe_directory(n, expected) ||
			 !pg_read_file(s, s->datadir, "global/" IDENTITY_FILE, &s->output) ||
			 strncmp(buf_cstr(&s->output), expected, strlen(expected)) != 0;
	if (c->is_replaced)
		return;
	c->catch_up.timeline = (uint32_t)strtoul(buf_cstr(&s->output) + strlen(expected), &rest, 10);
	c->catch_up.position = strtoull(rest, NULL, 10);
}

static bool write_identity(struct pg_node *n, struct pg_point catch_up)
{
	struct pg_server *s = &n->server;
	char directory[TEXT_SIZE] = "", text[2 * TEXT_SIZE];

	if (!describe_directory(n, directory))
		return false;
	(void)snprintf(
		text, sizeof(text), "%s%" PRIu32 " %" PRIu64 "\n", directory, catch_up.timeline, catch_up.position);
	if (!pg_write_file(s, pg_path_in(s->datadir, "global").text, IDENTITY_FILE, bytes_str(text)) ||
		!pg_write_file(s, s->statedir, MARKER_FILE, bytes_str("")))
		return false;
	n->copy.is_replaced = false;
	n->copy.catch_up = catch_up;
	return true;
}

bool pg_upgrade_identity(struct pg_node *n)
{
	pg_load_identity(n);
	return has_identity_file(n) || n->copy.is_replaced || pg_mark_complete(n);
}

/* The previous directory has stopped, so it has acknowledged nothing beyond the primary's present position. */
bool pg_admit_standby(struct pg_node *n, const char *host, uint32_t port)
{
	struct pg_server *s = &n->server;
	struct pg_point catch_up = {.timeline = n->last->timeline};

	pg_load_identity(n);
	if (!n->copy.is_replaced)
		return true;
	if (!pg_set_has(&n->last->standbys, n->copy.name.text))
		return pg_mark_complete(n);
	return !pg_query_remote(s, host, port, "", "select pg_current_wal_flush_lsn()") ||
	       !pg_lsn_parse(buf_cstr(&s->output), &catch_up.position) || write_identity(n, catch_up);
}

bool pg_mark_complete(struct pg_node *n)
{
	return write_identity(n, (struct pg_point){0});
}

bool pg_mark_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if ((n->copy.is_replaced || n->copy.catch_up.timeline || !has_identity_file(n)) && !pg_mark_complete(n))
		return false;
	if (!n->copy.was_primary)
		n->copy.was_primary = pg_write_file(
			s, pg_path_in(s->datadir, "global").text, PRIMARY_FILE, bytes_str(n->copy.name.text));
	return n->copy.was_primary;
}

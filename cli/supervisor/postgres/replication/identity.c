/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "proto/base/number.h"

#define PRIMARY_FILE  "pgsql_tmp.p2pos-primary"
#define IDENTITY_FILE "pgsql_tmp.p2pos-identity"
#define ADOPTING_FILE "pgsql_tmp.p2pos-adopting"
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
	char expected[TEXT_SIZE] = "";
	const char *line_end;
	struct pg_point catch_up;
	/* Earlier versions wrote no identity, and kept the name in the directory. An upgrade replaces the name by the
	 * identity, possibly at this moment, so these two are read first. Later, a name shows only an old backup. */
	bool was_identified = pg_has_file(s->statedir, MARKER_FILE);
	bool has_name = !has_identity_file(n) && pg_exposes_name(s, c->name.text);

	c->was_primary = pg_read_file(s, s->datadir, "global/" PRIMARY_FILE, &s->output) &&
			 strcmp(buf_cstr(&s->output), c->name.text) == 0;
	c->is_adopting = pg_has_file(s->datadir, "global/" ADOPTING_FILE);
	c->catch_up = (struct pg_point){0};
	c->has_origin = false;
	c->origin = 0;
	if (!has_identity_file(n)) {
		c->is_replaced = was_identified || (!c->was_primary && !has_name);
		return;
	}
	c->is_replaced = true;
	if (!describe_directory(n, expected) || !pg_read_file(s, s->datadir, "global/" IDENTITY_FILE, &s->output))
		return;
	line_end = strchr(buf_cstr(&s->output), '\n');
	if (!line_end)
		return;
	catch_up.timeline = (uint32_t)number_next(&line_end);
	catch_up.position = number_next_unsigned(&line_end, 10);
	/* The origin describes the data, so it holds for a file copy too. */
	c->origin = (uint32_t)number_next(&line_end);
	c->has_origin = true;
	c->is_replaced = strncmp(buf_cstr(&s->output), expected, strlen(expected)) != 0;
	if (!c->is_replaced)
		c->catch_up = catch_up;
}

static bool write_identity(struct pg_node *n, struct pg_point catch_up, uint32_t origin)
{
	struct pg_server *s = &n->server;
	char directory[TEXT_SIZE] = "", text[2 * TEXT_SIZE];

	if (!describe_directory(n, directory))
		return false;
	(void)snprintf(text, sizeof(text), "%s%" PRIu32 " %" PRIu64 " %" PRIu32 "\n", directory, catch_up.timeline,
		catch_up.position, origin);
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
	return has_identity_file(n) || n->copy.is_replaced || write_identity(n, (struct pg_point){0}, 0);
}

/* The previous directory has stopped, so it has acknowledged nothing beyond the primary's present position. */
bool pg_admit_standby(struct pg_node *n, const char *host, uint32_t port)
{
	struct pg_server *s = &n->server;
	struct pg_point catch_up = {.timeline = n->last->timeline};
	uint32_t origin = n->last->origin;

	pg_load_identity(n);
	pg_end_adoption(n);
	if (!n->copy.is_replaced)
		return n->copy.origin == origin || write_identity(n, n->copy.catch_up, origin);
	if (!pg_set_has(&n->last->standbys, n->copy.name.text))
		return pg_mark_complete(n);
	return !pg_query_remote(s, host, port, "", "select pg_current_wal_flush_lsn()") ||
	       !pg_lsn_parse(buf_cstr(&s->output), &catch_up.position) || write_identity(n, catch_up, origin);
}

bool pg_mark_complete(struct pg_node *n)
{
	return write_identity(n, (struct pg_point){0}, n->last->origin);
}

bool pg_has_remote_identity(struct pg_server *s, const char *host, uint32_t port, const struct pg_name *name)
{
	static const char sql[] =
		"select split_part(encode(pg_read_binary_file('global/" IDENTITY_FILE "', 0, 64, true), 'escape'), ' ', 1)";

	if (!pg_query_remote(s, host, port, "", sql))
		return false;
	return strcmp(buf_cstr(&s->output), name->text) == 0 || pg_fail(s, "the server at %s is another copy", host);
}

bool pg_mark_adopting(struct pg_node *n)
{
	return pg_write_file(&n->server, pg_path_in(n->server.datadir, "global").text, ADOPTING_FILE, bytes_str(""));
}

void pg_end_adoption(struct pg_node *n)
{
	pg_remove_file(pg_path_in(n->server.datadir, "global").text, ADOPTING_FILE);
}

bool pg_mark_primary(struct pg_node *n, uint32_t origin)
{
	struct pg_server *s = &n->server;
	bool is_complete = n->copy.has_origin && !n->copy.is_replaced && n->copy.catch_up.timeline == 0;

	if ((!is_complete || n->copy.origin != origin) && !write_identity(n, (struct pg_point){0}, origin))
		return false;
	if (!n->copy.was_primary)
		n->copy.was_primary = pg_write_file(
			s, pg_path_in(s->datadir, "global").text, PRIMARY_FILE, bytes_str(n->copy.name.text));
	return n->copy.was_primary;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/server/promotion_marker.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "proto/service/postgres/markers.h"

#define SIGNAL_FILE "standby.signal"
#define SIGNAL_TEXT "p2pos keeps this file on every copy, also on the primary. Do not delete or replace it.\n"
#define SEALED_FILE "pgsql_tmp.p2pos-sealed"
#define OPENED_FILE "pgsql_tmp.p2pos-opened"
#define FLAG        "s"

static struct pg_path find_marks(const struct pg_server *s)
{
	return pg_path_in(s->datadir, "global");
}

static bool has_text(struct pg_server *s)
{
	return pg_read_file(s, s->datadir, SIGNAL_FILE, &s->output) && strcmp(buf_cstr(&s->output), SIGNAL_TEXT) == 0;
}

static bool is_sealed(struct pg_server *s)
{
	if (!pg_has_file(find_marks(s).text, SEALED_FILE))
		return false;
	if (!pg_read_file(s, s->statedir, "election", &s->output) || s->output.len <= PG_ELECTION_DIGITS)
		return false;
	return s->output.data[PG_ELECTION_DIGITS] == FLAG[0];
}

bool pg_is_marked_opened(const struct pg_server *s)
{
	return pg_has_file(find_marks(s).text, OPENED_FILE);
}

bool pg_mark_opened(struct pg_server *s)
{
	return pg_write_file(s, find_marks(s).text, OPENED_FILE, bytes_str(""));
}

struct marked_copy {
	struct pg_server *server;
	bool is_replaced;
};

static bool has_marker(void *arg, enum pg_marker marker)
{
	const struct marked_copy *c = arg;

	switch (marker) {
	case PG_MARKER_OPENED: return pg_is_marked_opened(c->server);
	case PG_MARKER_SIGNAL_TEXT: return has_text(c->server);
	case PG_MARKER_START_BLOCKED: return pg_is_start_blocked(c->server);
	case PG_MARKER_SIGNAL: return pg_has_file(c->server->datadir, SIGNAL_FILE);
	case PG_MARKER_REPLACED: return c->is_replaced;
	case PG_MARKER_SEALED: break;
	}
	return is_sealed(c->server);
}

bool pg_was_opened(struct pg_server *s, bool is_replaced)
{
	return pg_markers_show_opened(has_marker, &(struct marked_copy){s, is_replaced});
}

/* A full disk has no room for the text. The copy then goes without a seal. */
static bool write_text(struct pg_server *s)
{
	if (has_text(s) || pg_write_file(s, s->datadir, SIGNAL_FILE, bytes_str(SIGNAL_TEXT)))
		return true;
	pg_remove_file(find_marks(s).text, SEALED_FILE);
	return false;
}

static void write_seal(struct pg_server *s)
{
	int fd;

	if (!write_text(s) || is_sealed(s))
		return;
	fd = open(pg_path_in(s->statedir, "election").text, O_WRONLY | O_DSYNC | O_CLOEXEC);
	if (fd < 0)
		return;
	if (pwrite(fd, FLAG, 1, PG_ELECTION_DIGITS) == 1)
		(void)pg_write_file(s, find_marks(s).text, SEALED_FILE, bytes_str(""));
	close(fd);
}

void pg_seal_standby(struct pg_server *s)
{
	/* An operator may have promoted it since the last observation. */
	if (pg_has_file(s->datadir, SIGNAL_FILE))
		write_seal(s);
}

bool pg_seal_primary(struct pg_server *s)
{
	write_seal(s);
	pg_remove_file(find_marks(s).text, OPENED_FILE);
	return pg_make_standby(s);
}

bool pg_make_standby(struct pg_server *s)
{
	if (pg_is_start_blocked(s))
		(void)write_text(s);
	if (!pg_has_file(s->datadir, SIGNAL_FILE) && !pg_write_file(s, s->datadir, SIGNAL_FILE, bytes_str("")))
		return false;
	return pg_unblock_start(s);
}

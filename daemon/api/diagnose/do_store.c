/* SPDX-License-Identifier: Apache-2.0 */
/* timeline.get and db.*: what the database remembers, and its upkeep. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/file.h"
#include "daemon/api/cluster/history_filter.h"
#include "daemon/api/dispatch.h"
#include "daemon/cluster/drive.h"
#include "daemon/cluster/history.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define TIMELINE_EVENTS 200        /* shown unless asked otherwise */
#define DB_CHORE_MS     (10 * 60000) /* a large database on a slow disk takes its time */

/* ---- timeline ---- */

struct timeline {
	struct ticket *t;
	size_t limit;
};

/* Newest first out of the database, so that the limit cuts old ones off; oldest first for people. */
static void on_timeline_rows(void *arg, int err, const struct store_row *rows, size_t count)
{
	struct timeline *call = arg;
	struct ticket *t = call->t;
	bool complete = count < call->limit;
	char hash[SHAPE_HASH_SIZE];
	json_t *list;

	free(call);
	if (err) {
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
		return;
	}
	list = json_array();
	for (size_t i = count; i-- > 0;) {
		const struct history_event e = history_of_row(&rows[i], hash);

		json_array_append_new(list, history_event_json(&e, false));
	}
	peer_names_describe(ticket_node(t), NULL, list);
	ticket_ok(t, json_pack("{s:o, s:b}", "events", list, "complete", complete ? 1 : 0));
}

struct answer *do_TIMELINE_GET(struct call *c)
{
	struct store_query q = {.states = true, .presence = true, .snapshots = true,
		.newest_first = true, .self = *self_peer(call_node(c)->self)};
	struct timeline *call;
	uint64_t limit;
	struct answer *answer = call_time(c, "since", &q.since);

	if (!answer)
		answer = call_time(c, "until", &q.until);
	if (!answer)
		answer = call_uint(c, "limit", 1, STORE_QUERY_ROWS_MAX, TIMELINE_EVENTS, &limit);
	if (!answer)
		answer = call_uint(c, "max_routine", 0, STORE_QUERY_ROWS_MAX, 0, &q.max_routine);
	if (!answer)
		answer = call_history_filter(c, &q.filter);
	if (answer)
		return answer;
	q.limits_routine = json_is_integer(call_param(c, "max_routine"));
	q.limit = (size_t)limit;
	call = xcalloc(1, sizeof(*call));
	call->limit = q.limit;
	answer = call_later(c, &call->t);
	if (store_query(call_node(c)->store, &q, on_timeline_rows, call) != 0) {
		ticket_fail(call->t, RPC_ERR_BUSY, NULL);
		free(call);
	}
	return answer;
}

/* ---- db ---- */

static void on_checked(void *arg, int err, const char *text)
{
	struct ticket *t = arg;
	json_t *problems = json_array();

	if (err)
		json_array_append_new(problems,
			shape_text(text && text[0] ? text : "the check could not be run"));
	ticket_ok(t, json_pack("{s:b, s:o}", "ok", err ? 0 : 1, "problems", problems));
}

struct answer *do_DB_CHECK(struct call *c)
{
	struct ticket *t;
	struct answer *answer = call_later(c, &t);

	ticket_limit(t, DB_CHORE_MS);
	if (store_chore(call_node(c)->store, STORE_CHECK, NULL, on_checked, t) != 0)
		ticket_fail(t, RPC_ERR_BUSY, NULL);
	return answer;
}

struct backup {
	struct ticket *t;
	char *path; /* owned */
};

static void on_backed_up(void *arg, int err, const char *text)
{
	struct backup *b = arg;

	if (err)
		ticket_fail_with(b->t, RPC_ERR_STORAGE, NULL,
			"choose a file that does not exist yet, in a directory that the service can write to",
			"%s", text && text[0] ? text : err_text(err));
	else
		ticket_ok(b->t, json_pack("{s:b, s:o, s:n}", "changed", 1, "path",
					shape_text(b->path), "bytes"));
	free(b->path);
	free(b);
}

/* Our paths are others than the caller's, and so are our rights: he gets the file itself. */
static void on_copied(void *arg, int err, const char *text, int fd)
{
	struct ticket *t = arg;
	struct stat st;

	if (!err && fstat(fd, &st) != 0)
		err = P2P_ERR_IO;
	if (err)
		ticket_fail(t, RPC_ERR_STORAGE, "%s", text && text[0] ? text : err_text(err));
	else if (ticket_give_file(t, fd) != 0)
		ticket_fail(t, RPC_ERR_BUSY,
			"cannot pass the backup's file descriptor: the client has not read earlier responses");
	else
		ticket_ok(t, json_pack("{s:b, s:n, s:I}", "changed", 1, "path", "bytes", (json_int_t)st.st_size));
	if (fd >= 0)
		close(fd);
}

static struct answer *hand_over_copy(struct call *c, enum store_chore which)
{
	struct ticket *t;
	struct answer *answer = call_later(c, &t);

	ticket_limit(t, DB_CHORE_MS);
	if (store_copy(call_node(c)->store, which, on_copied, t) != 0)
		ticket_fail(t, RPC_ERR_BUSY, NULL);
	return answer;
}

struct answer *do_DB_BACKUP(struct call *c)
{
	const char *path = call_text(c, "path");
	struct answer *answer;
	struct backup *b;

	if (call_flag(c, "saved")) {
		if (path || call_flag(c, "contacts"))
			return call_refuse_param(c, "saved", "cannot be combined with other parameters");
		call_node(c)->note_backup(call_node(c)->arg, true);
		return call_ok(c, json_pack("{s:b, s:n, s:n}", "changed", 1, "path", "bytes"));
	}
	if (!core_may_back_up(call_node(c)->core))
		return call_fail_with(c, RPC_ERR_NOT_READY, json_pack("{s:s}", "detail", RPC_DETAIL_CATCHING_UP), NULL,
			"no backup yet: this new server must first get the revoked admin keys from a quorum");
	if (!call_flag(c, "contacts"))
		call_node(c)->note_backup(call_node(c)->arg, false);
	if (!path)
		return hand_over_copy(c, call_flag(c, "contacts") ? STORE_COPY_CONTACTS : STORE_COPY);
	if (call_flag(c, "contacts"))
		return call_refuse_param(c, "contacts", "cannot be combined with path");

	/* Our own directory is another than the caller's: a relative path would surprise him. */
	if (path[0] != '/' || strlen(path) >= CONFIG_PATH_SIZE)
		return call_refuse_param(c, "path", "must be an absolute path");
	b = xcalloc(1, sizeof(*b));
	b->path = xstrdup(path);
	answer = call_later(c, &b->t);
	ticket_limit(b->t, DB_CHORE_MS);
	if (store_chore(call_node(c)->store, STORE_BACKUP, b->path, on_backed_up, b) != 0) {
		ticket_fail(b->t, RPC_ERR_BUSY, NULL);
		free(b->path);
		free(b);
	}
	return answer;
}

/* ---- compact ---- */

struct compacting {
	struct ticket *t;
	uint64_t before;
};

static void on_compacted(void *arg, int err, const char *text)
{
	struct compacting *x = arg;
	struct store_figures f;

	store_figures(ticket_node(x->t)->store, &f);
	if (err)
		ticket_fail(x->t, RPC_ERR_STORAGE, "%s", text && text[0] ? text : err_text(err));
	else
		ticket_ok(x->t, json_pack("{s:b, s:I, s:I}", "changed", f.bytes != x->before, "bytes_before",
					(json_int_t)x->before, "bytes_after", (json_int_t)f.bytes));
	free(x);
}

struct answer *do_DB_COMPACT(struct call *c)
{
	struct compacting *x = xcalloc(1, sizeof(*x));
	struct store_figures f;
	struct answer *answer;

	store_figures(call_node(c)->store, &f);
	x->before = f.bytes;
	answer = call_later(c, &x->t);
	ticket_limit(x->t, DB_CHORE_MS);
	if (store_chore(call_node(c)->store, STORE_COMPACT, NULL, on_compacted, x) != 0) {
		ticket_fail(x->t, RPC_ERR_BUSY, NULL);
		free(x);
	}
	return answer;
}

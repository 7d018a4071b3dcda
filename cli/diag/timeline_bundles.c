/* SPDX-License-Identifier: Apache-2.0 */
/* Reads timelines from support bundles. A bundle holds the events of its own node and of the members that it reached,
 * with their clock offsets. Several bundles together can cover more than any one of them. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "cli/diag/timeline.h"
#include "cli/local/json_input.h"
#include "cli/local/tar.h"
#include "cli/ui/out.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/p2pos/json.h"

#define FILE_BYTES_MAX (64 * 1024 * 1024) /* when decompressed */

struct bundle {
	json_t *node;  /* the node that created it (`status.node`) */
	json_t *nodes; /* NODE objects, including the creator */
};

static void bundle_deinit(struct bundle *b)
{
	json_decref(b->node);
	json_decref(b->nodes);
}

static const char *id_of(const json_t *node)
{
	const char *id = json_string_value(json_object_get(node, "peer_id"));

	return id ? id : "";
}

static json_t *find_node(const json_t *nodes, const char *id)
{
	json_t *n;
	size_t i;

	json_array_foreach(nodes, i, n)
		if (strcmp(id_of(n), id) == 0)
			return n;
	return NULL;
}

/* ---- events from several sources ---- */

static wall_t time_of(const json_t *event)
{
	wall_t at = WALL_ZERO;

	(void)message_time(event, "at", &at); /* an event without a time sorts first and is dropped later */
	return at;
}

/* Each source has all events of one period, so `b` contributes only events before and after those of `a`. Times are
 * compared in milliseconds, because some sources store no more digits. */
static json_t *merge_ranges(const json_t *a, const json_t *b)
{
	const size_t n = json_array_size(a);
	json_t *all = json_array(), *e;
	size_t i;

	json_array_foreach(b, i, e)
		if (n && wall_diff_ms(time_of(json_array_get(a, 0)), time_of(e)) > 0)
			json_array_append(all, e);
	json_array_foreach(a, i, e)
		json_array_append(all, e);
	json_array_foreach(b, i, e)
		if (!n || wall_diff_ms(time_of(e), time_of(json_array_get(a, n - 1))) > 0)
			json_array_append(all, e);
	return all;
}

static void add_events(json_t *node, const json_t *events)
{
	json_object_set_new(node, "events", merge_ranges(json_object_get(node, "events"), events));
}

/* ---- one bundle ---- */

enum part { PART_STATUS, PART_NODES, PART_TIMELINE, PARTS };

/* A file that is no valid JSON is skipped, because the others are still of use. One beyond a limit is refused. */
static int read_part(
	struct cli *c, const char *path, const char *name, struct tar_reader *in, size_t size, json_t **ret)
{
	struct buf text = BUF_INIT;
	json_error_t why = {.position = 1};

	if (size > JSON_INPUT_BYTES_MAX)
		return out_fail(c, CLI_DATAERR, NULL, "%s: %s exceeds the limit of %zu MiB", path, name,
			JSON_INPUT_BYTES_MAX >> 20);
	if (tar_read(in, size, &text))
		*ret = json_input_parse(buf_bytes(&text), JSON_REJECT_DUPLICATES, &why);
	buf_deinit(&text);
	return *ret || why.position ? 0 : out_fail(c, CLI_DATAERR, NULL, "%s: %s: %s", path, name, why.text);
}

/* Finds the relevant files by name, in any directory of the archive. */
static int read_parts(struct cli *c, const char *path, struct tar_reader *in, json_t *parts[PARTS])
{
	static const char *const names[PARTS] = {"status.json", "nodes.json", "timeline.json"};
	char file[TAR_NAME_MAX + 1];
	size_t size;
	int code = 0;

	while (!code && tar_next(in, file, &size)) {
		const char *slash = strrchr(file, '/'), *name = slash ? slash + 1 : file;

		for (size_t i = 0; i < PARTS; i++)
			if (strcmp(names[i], name) == 0 && !parts[i])
				code = read_part(c, path, name, in, size, &parts[i]);
	}
	return code;
}

static int parse_bundle(json_t *const parts[PARTS], struct bundle *ret)
{
	const json_t *status = parts[PART_STATUS], *nodes = parts[PART_NODES], *timeline = parts[PART_TIMELINE];
	json_t *own;

	*ret = (struct bundle){json_incref(json_object_get(status, "node")), json_array()};
	json_array_extend(ret->nodes, json_object_get(nodes, "nodes"));
	own = find_node(ret->nodes, id_of(ret->node));
	if (!own && id_of(ret->node)[0]) {
		own = json_pack("{s:s, s:O?}", "peer_id", id_of(ret->node), "name", json_object_get(ret->node, "name"));
		json_array_append_new(ret->nodes, own);
	}
	if (own)
		add_events(own, json_object_get(timeline, "events"));
	return own ? 0 : P2P_ERR_INVALID;
}

static int read_bundle(struct cli *c, const char *path, struct bundle *ret)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
	json_t *parts[PARTS] = {0};
	struct tar_reader in;
	int err, code;

	if (fd < 0 && errno == EACCES)
		return out_fail(c, CLI_NOPERM, NULL, "%s: %s", path, strerror(errno));
	if (fd < 0)
		return out_fail(c, CLI_NOINPUT, "create a support bundle: p2posctl debug bundle", "%s: %s", path,
			strerror(errno));
	tar_open(&in, fd, FILE_BYTES_MAX);
	code = read_parts(c, path, &in, parts);
	err = tar_close(&in, !code);
	if (!code && err == P2P_ERR_IO)
		code = out_fail(c, CLI_NOINPUT, NULL, "%s: %s", path, strerror(errno));
	else if (!code && err)
		code = out_fail(c, CLI_DATAERR, "create a support bundle: p2posctl debug bundle",
			"%s: the archive is damaged, or larger than %d bytes when decompressed", path, FILE_BYTES_MAX);
	else if (!code && parse_bundle(parts, ret))
		code = out_fail(c, CLI_DATAERR, "create a support bundle: p2posctl debug bundle",
			"%s is not a support bundle",
			path);
	for (size_t i = 0; i < PARTS; i++)
		json_decref(parts[i]);
	return code;
}

/* ---- clocks ---- */

static bool read_clock(const json_t *node, double *ret_ahead, double *ret_within)
{
	const json_t *ahead = json_object_get(node, "clock_ahead_ms"), *within = json_object_get(node, "clock_within_ms");

	*ret_ahead = json_number_value(ahead);
	*ret_within = json_number_value(within);
	return json_is_number(ahead) && json_is_number(within);
}

static void set_clock(json_t *clocks, const char *id, double ahead, double within)
{
	double known, uncertainty;

	if (!read_clock(json_object_get(clocks, id), &known, &uncertainty) || within < uncertainty)
		json_object_set_new(clocks, id,
			json_pack("{s:f, s:f}", "clock_ahead_ms", ahead, "clock_within_ms", within));
}

/* A bundle has clock offsets relative to its own node. `clocks` has them relative to the node of the first bundle, for
 * every node that a chain of measurements connects to it. */
static void propagate_clocks(const struct bundle *b, json_t *clocks)
{
	const char *own = id_of(b->node);
	double base, uncertainty, ahead, within;
	const json_t *n;
	size_t i;

	json_array_foreach(b->nodes, i, n)
		if (read_clock(n, &ahead, &within) && read_clock(json_object_get(clocks, id_of(n)), &base, &uncertainty))
			set_clock(clocks, own, base - ahead, uncertainty + within);
	if (!read_clock(json_object_get(clocks, own), &base, &uncertainty))
		return;
	json_array_foreach(b->nodes, i, n)
		if (read_clock(n, &ahead, &within))
			set_clock(clocks, id_of(n), base + ahead, uncertainty + within);
}

/* ---- all bundles ---- */

static json_t *merge_bundles(const struct bundle *bundles, size_t count)
{
	json_t *all = json_array(), *by_id = json_object(), *clocks = json_object(), *n;
	size_t i;

	set_clock(clocks, id_of(bundles[0].node), 0, 0);
	for (size_t round = 0; round < count; round++)
		for (size_t b = 0; b < count; b++)
			propagate_clocks(&bundles[b], clocks);
	for (size_t b = 0; b < count; b++)
		json_array_foreach(bundles[b].nodes, i, n) {
			json_t *known = json_object_get(by_id, id_of(n));

			if (!known) {
				json_array_append(all, n);
				json_object_set(by_id, id_of(n), n);
				continue;
			}
			add_events(known, json_object_get(n, "events"));
			if (!json_is_string(json_object_get(known, "name")) && json_object_get(n, "name"))
				json_object_set(known, "name", json_object_get(n, "name"));
			/* A node counts as reached if any bundle has its response. */
			if (!json_is_string(json_object_get(n, "error"))) {
				json_object_set_new(known, "error", json_null());
				json_object_set_new(known, "complete",
					json_boolean(!json_is_false(json_object_get(n, "complete"))));
			}
		}
	json_array_foreach(all, i, n) {
		json_object_del(n, "clock_ahead_ms");
		json_object_del(n, "clock_within_ms");
		json_object_update(n, json_object_get(clocks, id_of(n)));
	}
	json_decref(by_id);
	json_decref(clocks);
	return all;
}

int timeline_read_bundles(struct cli *c, json_t **ret_nodes)
{
	const size_t count = (size_t)c->argc;
	struct bundle *bundles = xcalloc(count, sizeof(*bundles));
	int code = 0;

	for (size_t i = 0; i < count && !code; i++)
		code = read_bundle(c, c->argv[i], &bundles[i]);
	if (!code)
		*ret_nodes = merge_bundles(bundles, count);
	for (size_t i = 0; i < count; i++)
		bundle_deinit(&bundles[i]);
	free(bundles);
	return code;
}

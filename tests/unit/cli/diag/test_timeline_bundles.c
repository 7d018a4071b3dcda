/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "cli/diag/timeline.h"

#include <stdio.h>
#include <string.h>

#include "cli/local/tar.h"
#include "cli/ui/out.h"
#include "tests/lib/tempdir.h"

#define BUNDLES_MAX 3
#define EVENT(time) "{\"at\":\"2026-11-20T11:00:" time "Z\"}"

static struct tempdir dir;
static char paths[BUNDLES_MAX][128], *argv[BUNDLES_MAX];
static struct cli c;
static json_t *nodes;

static int set_up(void **state)
{
	(void)state;
	tempdir_make(&dir);
	c = (struct cli){.argv = argv};
	nodes = NULL;
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	json_decref(nodes);
	tempdir_remove(&dir);
	return 0;
}

static void put_file(struct buf *archive, const char *name, const char *before, const char *text, const char *after)
{
	struct buf content = BUF_INIT;

	assert_ok(buf_printf(&content, "%s%s%s", before, text, after));
	assert_ok(tar_put(archive, name, buf_bytes(&content), 0));
	buf_deinit(&content);
}

/* Writes the bundle of node `id` and adds it to the command line. `events` and `others` are elements of JSON arrays. */
static void add_bundle(const char *id, const char *events, const char *others)
{
	struct buf archive = BUF_INIT;
	FILE *file;

	put_file(&archive, "bundle/status.json", "{\"node\":{\"peer_id\":\"", id, "\"}}");
	put_file(&archive, "bundle/timeline.json", "{\"events\":[", events, "]}");
	put_file(&archive, "bundle/nodes.json", "{\"nodes\":[", others, "]}");
	assert_ok(tar_end(&archive));
	(void)snprintf(paths[c.argc], sizeof(paths[0]), "%s/%d.tar", dir.path, c.argc);
	file = fopen(paths[c.argc], "w");
	assert_non_null(file);
	assert_int_equal(fwrite(archive.data, 1, archive.len, file), archive.len);
	assert_int_equal(fclose(file), 0);
	argv[c.argc] = paths[c.argc];
	c.argc++;
	buf_deinit(&archive);
}

static const json_t *get_field(const char *id, const char *key)
{
	const json_t *node;
	size_t i;

	json_array_foreach(nodes, i, node) if (strcmp(out_text(node, "peer_id"), id) == 0) return json_object_get(
		node, key);
	fail_msg("node %s is missing", id);
	return NULL;
}

static void assert_clock(const char *id, int ahead_ms, int within_ms)
{
	assert_int_equal((int)json_number_value(get_field(id, "clock_ahead_ms")), ahead_ms);
	assert_int_equal((int)json_number_value(get_field(id, "clock_within_ms")), within_ms);
}

/* The second bundle can be placed only through the third, which measured a node that the first one measured too. */
static void clock_offsets_are_chained_to_the_first_node(void **state)
{
	(void)state;
	add_bundle("a", "", "{\"peer_id\":\"b\",\"clock_ahead_ms\":100,\"clock_within_ms\":1}");
	add_bundle("d", "", "{\"peer_id\":\"c\",\"clock_ahead_ms\":-5,\"clock_within_ms\":4}");
	add_bundle("c", "", "{\"peer_id\":\"b\",\"clock_ahead_ms\":30,\"clock_within_ms\":2}");
	assert_ok(timeline_read_bundles(&c, &nodes));
	assert_clock("b", 100, 1);
	assert_clock("c", 70, 3);
	assert_clock("d", 75, 7);
}

static void an_offset_without_a_chain_to_the_first_node_is_dropped(void **state)
{
	(void)state;
	add_bundle("a", "", "");
	add_bundle("b", "", "{\"peer_id\":\"c\",\"clock_ahead_ms\":30,\"clock_within_ms\":2}");
	assert_ok(timeline_read_bundles(&c, &nodes));
	assert_null(get_field("b", "clock_ahead_ms"));
	assert_null(get_field("c", "clock_ahead_ms"));
}

/* One copy of the shared event has more digits than the other. */
static void overlapping_histories_are_merged_without_duplicates(void **state)
{
	const json_t *events;

	(void)state;
	add_bundle("a", "", "{\"peer_id\":\"b\",\"events\":[" EVENT("02.500") "]}");
	add_bundle("b", EVENT("01") "," EVENT("02.500999") "," EVENT("03"), "");
	assert_ok(timeline_read_bundles(&c, &nodes));
	events = get_field("b", "events");
	assert_int_equal(json_array_size(events), 3);
	assert_string_equal(out_text(json_array_get(events, 0), "at"), "2026-11-20T11:00:01Z");
	assert_string_equal(out_text(json_array_get(events, 2), "at"), "2026-11-20T11:00:03Z");
}

static void a_node_with_its_own_bundle_is_not_unreachable(void **state)
{
	(void)state;
	add_bundle("a", "", "{\"peer_id\":\"b\",\"error\":\"timeout\"},{\"peer_id\":\"c\",\"error\":\"timeout\"}");
	add_bundle("b", "", "");
	assert_ok(timeline_read_bundles(&c, &nodes));
	assert_true(json_is_null(get_field("b", "error")));
	assert_true(json_is_string(get_field("c", "error")));
}

static void an_archive_without_a_node_is_refused(void **state)
{
	(void)state;
	add_bundle("", "", "");
	assert_int_equal(timeline_read_bundles(&c, &nodes), CLI_DATAERR);
	assert_null(nodes);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(clock_offsets_are_chained_to_the_first_node, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_offset_without_a_chain_to_the_first_node_is_dropped, set_up, tear_down),
		cmocka_unit_test_setup_teardown(overlapping_histories_are_merged_without_duplicates, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_node_with_its_own_bundle_is_not_unreachable, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_archive_without_a_node_is_refused, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

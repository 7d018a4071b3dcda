/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/peer_names.h"

#include "tests/lib/p2ptest.h"

static struct key_pair key;
static struct rng_seeded rng;
static struct control_node node;
static char id[PEER_ID_TEXT_SIZE];

static int make_node(void **state)
{
	const struct metadata meta = {.name = BYTES_LIT("fra1-b")};
	struct core_opts opts = {.identity = &key, .cluster_id = "c", .heartbeat_interval_ms = 30000,
		.heartbeat_timeout_ms = 90000, .dead_after_ms = 4000, .rng = &rng.rng};
	struct peer_id self;

	(void)state;
	rng_seed(&rng, 5);
	key_generate(&rng.rng, &key);
	key_pair_peer_id(&key, &self);
	(void)peer_id_text(&self, id);
	node.core = core_new(&opts, (wall_t){1766000000, 0}, t0);
	core_set_metadata(node.core, &meta, (wall_t){1766000000, 0}, t0);
	return 0;
}

static int free_node(void **state)
{
	(void)state;
	core_free(node.core);
	return 0;
}

static void assert_named(json_t *take_doc, json_t *take_wanted)
{
	assert_non_null(take_doc);
	peer_names_add(&node, take_doc);
	assert_true(json_equal(take_doc, take_wanted));
	json_decref(take_doc);
	json_decref(take_wanted);
}

static void each_peer_id_gets_a_name(void **state)
{
	(void)state;
	assert_named(json_pack("{s:s}", "peer_id", id), json_pack("{s:s, s:s}", "peer_id", id, "name", "fra1-b"));
	assert_named(json_pack("{s:s, s:n}", "peer_id", id, "name"), json_pack("{s:s, s:s}", "peer_id", id, "name", "fra1-b"));
	assert_named(json_pack("{s:s, s:s}", "peer_id", id, "name", "db"),
		json_pack("{s:s, s:s, s:s}", "peer_id", id, "name", "db", "peer_name", "fra1-b"));
	assert_named(json_pack("{s:s, s:s}", "issuer_peer_id", id, "holder", id),
		json_pack("{s:s, s:s, s:s, s:s}", "issuer_peer_id", id, "issuer_name", "fra1-b", "holder", id,
			"holder_name", "fra1-b"));
	assert_named(json_pack("{s:[{s:{s:s}}]}", "a", "b", "peer_id", id),
		json_pack("{s:[{s:{s:s, s:s}}]}", "a", "b", "peer_id", id, "name", "fra1-b"));
}

static void ids_after_a_colon_and_in_arrays_get_names(void **state)
{
	(void)state;
	assert_named(json_pack("{s:s+}", "reason", "lost:", id),
		json_pack("{s:s+, s:s}", "reason", "lost:", id, "reason_name", "fra1-b"));
	assert_named(json_pack("{s:[s,s]}", "added", "12D3KooWx", id),
		json_pack("{s:[s,s], s:[n,s]}", "added", "12D3KooWx", id, "added_names", "fra1-b"));
}

static void signed_objects_and_unknown_peers_are_unchanged(void **state)
{
	(void)state;
	assert_named(json_pack("{s:{s:s, s:s}}", "proof", "peer_id", id, "sig", "x"),
		json_pack("{s:{s:s, s:s}}", "proof", "peer_id", id, "sig", "x"));
	assert_named(json_pack("{s:{s:[s]}}", "draft", "members", id), json_pack("{s:{s:[s]}}", "draft", "members", id));
	assert_named(json_pack("{s:s, s:n, s:[s]}", "peer_id", "12D3KooWx", "name", "ids", "12D3KooWx"),
		json_pack("{s:s, s:n, s:[s]}", "peer_id", "12D3KooWx", "name", "ids", "12D3KooWx"));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_peer_id_gets_a_name),
		cmocka_unit_test(ids_after_a_colon_and_in_arrays_get_names),
		cmocka_unit_test(signed_objects_and_unknown_peers_are_unchanged),
	};

	return cmocka_run_group_tests(tests, make_node, free_node);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* MESSAGE is written directly as text. These tests compare it with a JSON tree that gets its names in the usual way. */
#include <stdlib.h>

#include "daemon/messages/api/message_clients.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/shape.h"
#include "proto/base/jsontext.h"
#include "proto/base/text.h"
#include "tests/lib/p2ptest.h"

static struct key_pair key;
static struct rng_seeded rng;
static struct message_feature messages;
static struct control_node node = {.features[FEATURE_MESSAGES].state = &messages};
static struct peer_id self, non_member;

static int make_node(void **state)
{
	const struct metadata meta = {.name = BYTES_LIT("fra1-b")};
	struct core_opts opts = {.identity = &key, .cluster_id = "c", .heartbeat_interval_ms = 30000,
		.heartbeat_timeout_ms = 90000, .dead_after_ms = 4000, .rng = &rng.rng};
	struct key_pair other;

	(void)state;
	rng_seed(&rng, 7);
	key_generate(&rng.rng, &key);
	key_generate(&rng.rng, &other);
	key_pair_peer_id(&key, &self);
	key_pair_peer_id(&other, &non_member);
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

static json_t *id_or_null(bool is_there, const struct message_id *id)
{
	char text[MESSAGE_ID_TEXT_SIZE];

	return is_there ? json_string(message_id_text(id, text)) : json_null();
}

static json_t *time_of(int64_t unix_ms)
{
	return shape_time((wall_t){unix_ms / 1000, (int32_t)(unix_ms % 1000) * 1000000});
}

static json_t *tree_of(const struct message *m, const struct msgdb_row *row)
{
	struct buf base64 = BUF_INIT;
	json_t *o = json_pack("{s:o, s:I, s:s, s:o, s:s, s:o, s:o, s:o, s:o, s:o, s:I, s:I, s:o, s:o, s:o}", "id",
		id_or_null(true, &m->id), "number", (json_int_t)row->number, "direction", row->is_out ? "out" : "in",
		"peer_id", shape_peer(row->is_out ? &m->to : &m->from), "state", msgdb_state_name(row->state), "topic",
		shape_bytes(m->topic), "type", m->type.len ? shape_bytes(m->type) : json_string(MESSAGE_TYPE_DEFAULT),
		"created_at", time_of(m->created_ms), "expires_at", time_of(m->expires_ms), "changed_at",
		time_of(row->changed_ms), "size", (json_int_t)m->body.len, "tries", (json_int_t)row->tries,
		"in_reply_to", id_or_null(m->is_reply, &m->in_reply_to), "reason",
		row->state == MSGDB_DEAD ? json_string(message_refusal_name(row->why)) : json_null(), "group",
		id_or_null(m->has_group, &m->group));

	json_object_set_new(o, "delivered_at", time_of(row->delivered_ms));
	json_object_set_new(o, "read_at", json_null());
	if (row->is_out && row->state == MSGDB_DEAD) /* each one here is refused as expired before its time */
		json_object_set_new(o, "clocks_differ", json_true());
	if (text_is_utf8(m->body) && !(m->body.len && memchr(m->body.at, '\0', m->body.len))) {
		json_object_set_new(
			o, "body", m->body.len ? json_stringn((const char *)m->body.at, m->body.len) : json_string(""));
	} else {
		assert_ok(text_base64(&base64, m->body));
		json_object_set_new(o, "body_base64", json_string(buf_cstr(&base64)));
		buf_deinit(&base64);
	}
	json_object_set_new(o, "signed_by", json_null());
	return o;
}

static void assert_equals_tree(const struct message *m)
{
	struct msgdb_row row = {.number = (int64_t)rng_below(&rng.rng, 1 << 20),
		.is_out = rng_below(&rng.rng, 2) == 0,
		.state = (enum msgdb_state)rng_below(&rng.rng, MSGDB_DEAD + 1),
		.tries = (unsigned)rng_below(&rng.rng, 6),
		.delivered_ms = m->created_ms + 1,
		.why = MESSAGE_EXPIRED,
		.changed_ms = m->created_ms + (int64_t)rng_below(&rng.rng, 5000)};
	struct buf raw = BUF_INIT, text = BUF_INIT, wanted = BUF_INIT;
	json_t *tree, *shape;

	assert_ok(message_encode(&raw, m));
	row.raw = buf_bytes(&raw);
	tree = tree_of(m, &row);
	shape = message_json(&node, &row, MESSAGE_JSON_WHOLE);
	assert_true(json_equal(shape, tree));
	json_decref(shape);
	peer_names_add(&node, tree);
	assert_ok(jsontext_put(&wanted, tree));
	message_json_write(&text, &node, &row, false);
	assert_string_equal(buf_cstr(&text), buf_cstr(&wanted));
	json_decref(tree);
	buf_deinit(&raw);
	buf_deinit(&text);
	buf_deinit(&wanted);
}

static struct message some_message(struct bytes body)
{
	struct message m = {.from = self,
		.to = non_member,
		.created_ms = 1766000000000 + (int64_t)rng_below(&rng.rng, 1 << 30),
		.body = body};

	message_id_make(&m.id, m.created_ms, &rng.rng);
	m.expires_ms = m.created_ms + MESSAGE_LIFE_MS_DEFAULT;
	m.topic = rng_below(&rng.rng, 2) ? BYTES_LIT("deploy.web-1") : BYTES_NONE;
	m.type = rng_below(&rng.rng, 2) ? BYTES_LIT("text/x; a=\"b\\c\"") : BYTES_NONE;
	m.is_reply = rng_below(&rng.rng, 2) == 0;
	m.has_group = rng_below(&rng.rng, 2) == 0;
	m.in_reply_to = m.group = m.id;
	return m;
}

static void the_written_text_equals_the_json_tree(void **state)
{
	static const char *const pieces[] = {"x", "text ", "\"", "\\", "\n", "\x01", "\x7f", "\303\274", "\xe2\x82\xac",
		"\xf0\x9f\x98\x80", "\xff", ":"};
	struct buf body = BUF_INIT;

	(void)state;
	for (int i = 0; i < 2000; i++) {
		struct message m;

		buf_reset(&body);
		for (uint64_t n = rng_below(&rng.rng, 12); n > 0;
			n--) /* the second to last is not text, and is rare */
			(void)buf_put_str(&body, pieces[rng_below(&rng.rng, rng_below(&rng.rng, 4) ? 10 : 12)]);
		if (rng_below(&rng.rng, 20) == 0)
			(void)buf_put_u8(&body, '\0');
		m = some_message(buf_bytes(&body));
		assert_equals_tree(&m);
	}
	buf_deinit(&body);
}

static void a_peer_id_in_the_body_gets_a_name(void **state)
{
	char id[PEER_ID_TEXT_SIZE];
	struct message m;

	(void)state;
	m = some_message(bytes_str(peer_id_text(&self, id)));
	assert_equals_tree(&m);
	m = some_message(bytes_str(peer_id_text(&non_member, id)));
	assert_equals_tree(&m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_written_text_equals_the_json_tree),
		cmocka_unit_test(a_peer_id_in_the_body_gets_a_name),
	};

	return cmocka_run_group_tests(tests, make_node, free_node);
}

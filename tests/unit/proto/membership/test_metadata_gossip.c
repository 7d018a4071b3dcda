/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/metadata_gossip.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>

#define MEMBERS 3

static const wall_t noon = {1780315200, 0};

struct node {
	struct key_pair key;
	struct peer_id id;
	struct rng_seeded rng;
	struct membership_events events;
	struct gossip g;
	struct gossip_conn conn;
};

/* Starts a node that knows persons 1 to MEMBERS as members, and the next one as a non-member. */
static void start_node(struct node *n, uint8_t who)
{
	*n = (struct node){.key = person(who), .id = person_id(who)};
	rng_seed(&n->rng, who);
	membership_events_init(&n->events);
	gossip_init(&n->g, &n->key, &n->rng.rng, &n->events);
	for (uint8_t i = 1; i <= MEMBERS + 1; i++) {
		struct peer_id id = person_id(i);

		gossip_add_peer(&n->g, &id);
		if (i <= MEMBERS)
			gossip_add_member(&n->g, &id);
	}
}

static void stop_node(struct node *n)
{
	gossip_check(&n->g);
	gossip_deinit(&n->g);
	membership_events_deinit(&n->events);
}

/* Empties the queue, and returns the number of events of one kind. */
static unsigned count_events(struct node *n, enum membership_event_kind kind)
{
	struct membership_event *e;
	unsigned count = 0;

	while ((e = membership_events_next(&n->events))) {
		count += e->kind == kind;
		membership_event_free(e);
	}
	return count;
}

static bool publish(struct node *n, const char *name)
{
	return gossip_publish(&n->g, &(struct metadata){.name = bytes_str(name)}, noon, t0);
}

/* Returns the number of records in the message. */
static size_t deliver(struct node *to, struct buf *take_json)
{
	struct peers m = {0};
	size_t count;

	assert_ok(peers_parse(buf_bytes(take_json), &m));
	gossip_receive(&to->g, &to->conn, &m, noon, t0);
	count = m.metadata_count;
	peers_deinit(&m);
	buf_deinit(take_json);
	return count;
}

static enum gossip_audience flush(struct node *n, bool is_mesh, bool is_forming, struct node *to)
{
	struct buf json = BUF_INIT;
	enum gossip_audience audience = gossip_flush(&n->g, is_mesh, is_forming, &json, t0);

	if (json.len)
		(void)deliver(to, &json);
	return audience;
}

/* Returns the number of records in the response. */
static size_t compare(struct node *from, struct node *to)
{
	struct buf json = BUF_INIT;
	size_t count;

	assert_true(gossip_encode_comparison(&from->g, &json));
	gossip_note_sent(&from->g, &from->conn);
	(void)deliver(to, &json);
	assert_true(gossip_encode_response(&to->g, &to->conn, false, &json, t0));
	count = deliver(from, &json);
	gossip_note_response(&from->conn);
	return count;
}

static void a_record_goes_to_all_from_its_author_and_to_some_from_others(void **state)
{
	struct node a, b, c;

	(void)state;
	start_node(&a, 1);
	start_node(&b, 2);
	start_node(&c, 3);
	assert_true(publish(&a, "db1"));
	assert_int_equal(count_events(&a, MEMBERSHIP_ADVANCE_TIMER), 1);
	assert_false(publish(&a, "db1"));
	assert_int_equal(flush(&a, true, true, &b), GOSSIP_TO_ALL);
	assert_int_equal(count_events(&b, MEMBERSHIP_STORE_NOTE), 2); /* the record and the name */
	assert_int_equal(flush(&b, false, true, &c), GOSSIP_TO_NONE); /* deferred while the cluster is forming */
	assert_int_equal(count_events(&b, MEMBERSHIP_SET_TIMER), 1);
	assert_int_equal(flush(&b, true, false, &c), GOSSIP_TO_SOME);
	assert_string_equal(gossip_find_label(&c.g, &a.id), "db1");
	assert_int_equal(flush(&c, false, false, &b), GOSSIP_TO_ALL); /* beyond a full mesh */
	assert_int_equal(count_events(&b, MEMBERSHIP_STORE_NOTE), 0);
	stop_node(&a);
	stop_node(&b);
	stop_node(&c);
}

static void a_comparison_transfers_records_only_while_the_checksums_differ(void **state)
{
	struct node a, b;

	(void)state;
	start_node(&a, 1);
	start_node(&b, 2);
	assert_true(publish(&a, "db1") && publish(&b, "db2"));
	assert_false(gossip_is_acknowledged(&a.g, &a.conn));
	assert_int_equal(compare(&a, &b), 2);
	assert_string_equal(gossip_find_label(&a.g, &b.id), "db2");
	assert_true(gossip_is_acknowledged(&a.g, &a.conn) && gossip_is_supported(&a.conn));
	assert_int_equal(compare(&a, &b), 0);
	assert_true(publish(&a, "db3"));
	assert_false(gossip_is_acknowledged(&a.g, &a.conn));
	gossip_receive(&a.g, &a.conn, &(struct peers){0}, noon, t0); /* the response of an older release */
	gossip_note_response(&a.conn);
	assert_false(gossip_is_supported(&a.conn));
	stop_node(&a);
	stop_node(&b);
}

static void only_members_have_records(void **state)
{
	struct node a, b, outsider;
	struct peer_id owner;

	(void)state;
	start_node(&a, 1);
	start_node(&b, 2);
	start_node(&outsider, MEMBERS + 1);
	assert_true(publish(&outsider, "web") && publish(&b, "db2"));
	assert_int_equal(flush(&outsider, true, false, &a), GOSSIP_TO_NONE);
	assert_null(gossip_find(&a.g, &outsider.id));
	(void)flush(&b, true, false, &a);
	gossip_remove_member(&a.g, &b.id, noon);
	gossip_remove_member(&b.g, &b.id, noon);
	assert_null(gossip_find(&a.g, &b.id));
	assert_non_null(gossip_find(&b.g, &b.id));
	assert_true(gossip_find_owner(&a.g, BYTES_LIT("db2"), noon, &owner)); /* it is remembered */
	assert_true(peer_id_eq(&owner, &b.id));
	stop_node(&a);
	stop_node(&b);
	stop_node(&outsider);
}

static void a_name_is_contested_until_the_operator_assigns_it(void **state)
{
	struct peer_id named[MEMBERS];
	struct node a, b;

	(void)state;
	start_node(&a, 1);
	start_node(&b, 2);
	assert_true(publish(&a, "db") && publish(&b, "db"));
	(void)flush(&b, true, false, &a);
	assert_int_equal(count_events(&a, MEMBERSHIP_NAME_CONFLICT), 1);
	assert_string_equal(gossip_find_label(&a.g, &b.id), "db?");
	assert_int_equal(gossip_find_named(&a.g, BYTES_LIT("DB"), named, MEMBERS), 2);
	assert_err(gossip_accept_name(&a.g, BYTES_LIT("web"), &b.id, noon), P2P_ERR_NOT_FOUND);
	assert_ok(gossip_accept_name(&a.g, BYTES_LIT("db"), &b.id, noon));
	assert_string_equal(gossip_find_label(&a.g, &b.id), "db");
	assert_string_equal(gossip_find_label(&a.g, &a.id), "db?");
	stop_node(&a);
	stop_node(&b);
}

static void stored_notes_restore_records_and_names(void **state)
{
	struct membership_event *e;
	struct node before, after;

	(void)state;
	start_node(&before, 1);
	start_node(&after, 1);
	assert_true(publish(&before, "db1"));
	while ((e = membership_events_next(&before.events))) {
		gossip_load_name(&after.g, buf_cstr(&e->key), buf_bytes(&e->data), noon);
		gossip_load_record(&after.g, buf_cstr(&e->key), buf_bytes(&e->data), noon, t0);
		membership_event_free(e);
	}
	assert_true(membership_events_is_empty(&after.events));
	assert_false(publish(&after, "db1"));
	gossip_load_record(&after.g, "card:x", BYTES_LIT("invalid"), noon, t0);
	assert_int_equal(count_events(&after, MEMBERSHIP_STORE_NOTE), 1); /* it is deleted */
	stop_node(&before);
	stop_node(&after);
}

static void a_change_stores_and_reports_only_what_has_changed(void **state)
{
	struct metadata what = {.name = BYTES_LIT("db1"), .drained_sec = noon.sec};
	struct node a;

	(void)state;
	start_node(&a, 1);
	assert_true(publish(&a, "db1"));
	assert_int_equal(count_events(&a, MEMBERSHIP_DRAINED), 0);
	assert_true(gossip_publish(&a.g, &what, noon, t0));
	assert_int_equal(count_events(&a, MEMBERSHIP_DRAINED), 1);
	what.leaves = true;
	assert_true(gossip_publish(&a.g, &what, noon, t0));
	assert_int_equal(count_events(&a, MEMBERSHIP_STORE_NOTE), 1);
	assert_string_equal(gossip_find_label(&a.g, &a.id), "db1");
	assert_true(publish(&a, "db2"));
	assert_int_equal(count_events(&a, MEMBERSHIP_STORE_NOTE), 3); /* the record and both names */
	stop_node(&a);
}

static void a_record_from_a_forgotten_run_is_superseded(void **state)
{
	struct node before, after, b;

	(void)state;
	start_node(&before, 1);
	start_node(&after, 1);
	start_node(&b, 2);
	assert_true(publish(&before, "db0") && publish(&before, "db1") && publish(&after, "db2"));
	(void)flush(&before, true, false, &b);
	(void)compare(&after, &b);
	assert_string_equal(gossip_find_label(&b.g, &after.id), "db1");
	assert_int_equal(flush(&after, true, false, &b), GOSSIP_TO_ALL);
	assert_string_equal(gossip_find_label(&b.g, &after.id), "db2");
	stop_node(&before);
	stop_node(&after);
	stop_node(&b);
}

static void a_forgotten_record_with_the_same_sequence_number_is_superseded(void **state)
{
	struct node before, after;
	uint64_t seq;

	(void)state;
	start_node(&before, 1);
	start_node(&after, 1);
	assert_true(publish(&before, "db1") && publish(&after, "db2"));
	seq = held_metadata_seq(gossip_find(&before.g, &before.id));
	assert_int_equal(held_metadata_seq(gossip_find(&after.g, &after.id)), seq);
	(void)flush(&before, true, false, &after);
	assert_int_equal(held_metadata_seq(gossip_find(&after.g, &after.id)), seq + 1);
	assert_string_equal(gossip_find_label(&after.g, &after.id), "db2");
	stop_node(&before);
	stop_node(&after);
}

static void a_removed_peer_is_forgotten_unless_it_is_this_node(void **state)
{
	struct node a, b;

	(void)state;
	start_node(&a, 1);
	start_node(&b, 2);
	assert_true(publish(&a, "db1") && publish(&b, "db2"));
	(void)flush(&b, true, false, &a);
	gossip_remove_peer(&a.g, &b.id);
	assert_null(gossip_find(&a.g, &b.id));
	gossip_remove_peer(&a.g, &a.id);
	assert_non_null(gossip_find(&a.g, &a.id));
	stop_node(&a);
	stop_node(&b);
}

/* Asserts that the next event deletes this key. */
static void assert_deleted(struct node *n, const char *key)
{
	struct membership_event *e = membership_events_next(&n->events);

	assert_non_null(e);
	assert_int_equal(e->kind, MEMBERSHIP_STORE_NOTE);
	assert_string_equal(buf_cstr(&e->key), key);
	assert_int_equal(e->data.len, 0);
	membership_event_free(e);
}

static void invalid_notes_are_deleted(void **state)
{
	struct peer_id owner;
	struct node a;

	(void)state;
	start_node(&a, 1);
	gossip_load_name(&a.g, "name:db", BYTES_LIT("invalid 0"), noon);
	assert_deleted(&a, "name:db");
	assert_false(gossip_find_owner(&a.g, BYTES_LIT("db"), noon, &owner));
	gossip_load_record(&a.g, "card:x", BYTES_LIT("invalid"), noon, t0);
	assert_deleted(&a, "card:x");
	stop_node(&a);
}

static void a_stored_reservation_expires_and_the_name_goes_to_its_next_user(void **state)
{
	struct peer_id former = person_id(MEMBERS);
	char id[PEER_ID_TEXT_SIZE], text[PEER_ID_TEXT_SIZE + 24];
	struct node a;

	(void)state;
	start_node(&a, 1);
	/* The last two digits are not part of the value. */
	(void)snprintf(text, sizeof(text), "%s %lld99", peer_id_text(&former, id), (long long)noon.sec);
	gossip_load_name(&a.g, "name:db", bytes_of(text, strlen(text) - 2), noon);
	assert_true(publish(&a, "db"));
	gossip_review_names(&a.g, wall_add_sec(noon, 60));
	assert_string_equal(gossip_find_label(&a.g, &a.id), "db?");
	gossip_review_names(&a.g, wall_add_sec(noon, INT64_C(365) * 86400));
	assert_string_equal(gossip_find_label(&a.g, &a.id), "db");
	stop_node(&a);
}

static void a_drain_and_its_end_are_reported(void **state)
{
	struct node a;

	(void)state;
	start_node(&a, 1);
	for (int is_drained = 1; is_drained >= 0; is_drained--) {
		struct membership_event *e;

		assert_true(gossip_publish(&a.g, &(struct metadata){.drained_sec = is_drained ? noon.sec : 0}, noon, t0));
		e = membership_events_next(&a.events);
		assert_int_equal(e->kind, MEMBERSHIP_DRAINED);
		assert_int_equal(e->u.is_drained, is_drained);
		membership_event_free(e);
		assert_int_equal(count_events(&a, MEMBERSHIP_DRAINED), 0);
	}
	stop_node(&a);
}

static void a_conflict_is_reported_once_and_lasts_until_the_name_is_dropped(void **state)
{
	struct peer_id named[2];
	struct node a, b;

	(void)state;
	start_node(&a, 1);
	start_node(&b, 2);
	assert_true(publish(&a, "db") && publish(&b, "db"));
	(void)flush(&b, true, false, &a);
	assert_int_equal(gossip_find_named(&a.g, BYTES_LIT("db"), named, 1), 1);
	assert_true(
		gossip_publish(&b.g, &(struct metadata){.name = BYTES_LIT("db"), .version = BYTES_LIT("2")}, noon, t0));
	(void)flush(&b, true, false, &a);
	assert_int_equal(count_events(&a, MEMBERSHIP_NAME_CONFLICT), 1);
	assert_string_equal(gossip_find_label(&a.g, &b.id), "db?");
	assert_true(publish(&b, ""));
	(void)flush(&b, true, false, &a);
	assert_null(gossip_find_label(&a.g, &b.id));
	stop_node(&a);
	stop_node(&b);
}

static void a_record_is_signed_again_only_if_a_tag_has_changed(void **state)
{
	struct metadata what = {.tag_count = 1, .tags = {{BYTES_LIT("site"), BYTES_LIT("a")}}};
	struct node a;

	(void)state;
	start_node(&a, 1);
	assert_true(gossip_publish(&a.g, &what, noon, t0));
	what.tags[1].key = BYTES_LIT("unused");
	assert_false(gossip_publish(&a.g, &what, noon, t0));
	what.tags[0].value = BYTES_LIT("b");
	assert_true(gossip_publish(&a.g, &what, noon, t0));
	what.tags[0].key = BYTES_LIT("rack");
	assert_true(gossip_publish(&a.g, &what, noon, t0));
	stop_node(&a);
}

static void a_comparison_needs_a_member_with_a_record_and_a_response_needs_a_request(void **state)
{
	struct buf json = BUF_INIT;
	struct node a;

	(void)state;
	start_node(&a, 1);
	assert_false(gossip_encode_comparison(&a.g, &json));
	assert_true(publish(&a, "db1"));
	gossip_remove_member(&a.g, &a.id, noon);
	assert_false(gossip_encode_comparison(&a.g, &json));
	assert_false(gossip_encode_response(&a.g, &a.conn, false, &json, t0));
	assert_int_equal(json.len, 0);
	stop_node(&a);
}

/* The audience to which a node beyond a full mesh forwards the new records of so many other members. */
static enum gossip_audience forward_records(uint8_t count)
{
	enum gossip_audience audience;
	struct node a, other;

	start_node(&a, 1);
	for (uint8_t i = 0; i < count; i++) {
		start_node(&other, 0x20 + i);
		gossip_add_peer(&a.g, &other.id);
		gossip_add_member(&a.g, &other.id);
		assert_true(publish(&other, ""));
		(void)flush(&other, true, false, &a);
		stop_node(&other);
	}
	audience = flush(&a, false, false, &a);
	stop_node(&a);
	return audience;
}

static void at_most_eight_records_are_forwarded_to_all_neighbours(void **state)
{
	(void)state;
	assert_int_equal(forward_records(8), GOSSIP_TO_ALL);
	assert_int_equal(forward_records(9), GOSSIP_TO_SOME);
}

static void a_change_of_the_name_or_tags_is_reported_once(void **state)
{
	static const struct {
		const char *name, *role, *version;
		unsigned events;
	} steps[] = {{"a", NULL, "1", 1}, {"a", "web", "1", 1}, {"a", "web", "2", 0}, {"a", "db", "2", 1},
		{"b", "db", "2", 1}, {"b", NULL, "2", 1}};
	struct node a, b;

	(void)state;
	start_node(&a, 1);
	start_node(&b, 2);
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		struct metadata what = {.name = bytes_str(steps[i].name), .version = bytes_str(steps[i].version)};

		if (steps[i].role)
			what.tags[what.tag_count++] =
				(struct metadata_tag){BYTES_LIT("role"), bytes_str(steps[i].role)};
		assert_true(gossip_publish(&a.g, &what, noon, t0));
		(void)flush(&a, true, false, &b);
		(void)compare(&a, &b);
		assert_int_equal(count_events(&a, MEMBERSHIP_METADATA), steps[i].events);
		assert_int_equal(count_events(&b, MEMBERSHIP_METADATA), steps[i].events);
	}
	stop_node(&a);
	stop_node(&b);
}

#define POOL_SIZE  12
#define POOL_NAMES 4

/* The servers of an autoscaler, as one node knows them. */
struct pool {
	struct node observer;
	struct {
		struct peer_id id; /* none: the slot is free */
		char name[8];
		bool is_owner;
	} servers[POOL_SIZE];
};

static void toggle_server(struct pool *p, size_t slot, uint8_t who, unsigned name)
{
	struct gossip *g = &p->observer.g;
	struct node server;

	if (!peer_id_is_none(&p->servers[slot].id)) {
		gossip_remove_member(g, &p->servers[slot].id, noon);
		if (who % 2) /* otherwise it stays connected as a guest */
			gossip_remove_peer(g, &p->servers[slot].id);
		memset(&p->servers[slot], 0, sizeof(p->servers[slot]));
		return;
	}
	start_node(&server, who);
	p->servers[slot].id = server.id;
	(void)snprintf(p->servers[slot].name, sizeof(p->servers[slot].name), "web%c", (char)('0' + name));
	gossip_add_peer(g, &server.id);
	gossip_add_member(g, &server.id);
	assert_true(publish(&server, p->servers[slot].name));
	(void)flush(&server, true, false, &p->observer);
	stop_node(&server);
}

/* Each name in use has exactly one owner among its users, and an owner keeps the name while it is a member. */
static void check_owners(struct pool *p)
{
	unsigned users[POOL_NAMES] = {0}, owners[POOL_NAMES] = {0};

	for (size_t i = 0; i < POOL_SIZE; i++) {
		const struct held_metadata *m = gossip_find(&p->observer.g, &p->servers[i].id);

		if (peer_id_is_none(&p->servers[i].id))
			continue;
		if (p->servers[i].is_owner)
			assert_false(held_metadata_is_contested(m));
		p->servers[i].is_owner = !held_metadata_is_contested(m);
		users[p->servers[i].name[3] - '0']++;
		owners[p->servers[i].name[3] - '0'] += p->servers[i].is_owner;
	}
	for (size_t i = 0; i < POOL_NAMES; i++)
		assert_int_equal(owners[i], users[i] > 0);
}

static void reused_names_have_one_owner_after_any_sequence_of_changes(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 5; seed++) {
		struct pool p = {0};
		struct rng_seeded r;

		rng_seed(&r, seed);
		start_node(&p.observer, 1);
		for (uint8_t who = 0x10; who < 0xff; who++) {
			size_t slot = rng_below(&r.rng, POOL_SIZE);

			toggle_server(&p, slot, who, (unsigned)rng_below(&r.rng, POOL_NAMES));
			if (rng_below(&r.rng, 2)) /* the node skips this snapshot */
				continue;
			gossip_finish_removals(&p.observer.g, noon);
			check_owners(&p);
			(void)count_events(&p.observer, MEMBERSHIP_STORE_NOTE);
		}
		stop_node(&p.observer);
	}
}

static void only_the_latest_names_of_removed_members_are_remembered(void **state)
{
	struct peer_id member = person_id(MEMBERS), removed = person_id(MEMBERS + 1), owner;
	char id[PEER_ID_TEXT_SIZE], key[32], text[PEER_ID_TEXT_SIZE + 24];
	struct node a;

	(void)state;
	start_node(&a, 1);
	for (int i = 0; i < GOSSIP_FORMER_NAMES_MAX + 2; i++) {
		(void)snprintf(key, sizeof(key), "name:n%d", i);
		(void)snprintf(text, sizeof(text), "%s %lld", peer_id_text(i ? &removed : &member, id),
			(long long)noon.sec + i);
		gossip_load_name(&a.g, key, bytes_str(text), noon);
	}
	gossip_finish_removals(&a.g, noon);
	assert_deleted(&a, "name:n1");
	assert_true(membership_events_is_empty(&a.events));
	assert_true(gossip_find_owner(&a.g, BYTES_LIT("n0"), noon, &owner));
	assert_false(gossip_find_owner(&a.g, BYTES_LIT("n1"), noon, &owner));
	stop_node(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_record_goes_to_all_from_its_author_and_to_some_from_others),
		cmocka_unit_test(a_comparison_transfers_records_only_while_the_checksums_differ),
		cmocka_unit_test(only_members_have_records),
		cmocka_unit_test(a_name_is_contested_until_the_operator_assigns_it),
		cmocka_unit_test(stored_notes_restore_records_and_names),
		cmocka_unit_test(a_change_stores_and_reports_only_what_has_changed),
		cmocka_unit_test(a_record_from_a_forgotten_run_is_superseded),
		cmocka_unit_test(a_forgotten_record_with_the_same_sequence_number_is_superseded),
		cmocka_unit_test(a_removed_peer_is_forgotten_unless_it_is_this_node),
		cmocka_unit_test(invalid_notes_are_deleted),
		cmocka_unit_test(a_stored_reservation_expires_and_the_name_goes_to_its_next_user),
		cmocka_unit_test(a_drain_and_its_end_are_reported),
		cmocka_unit_test(a_conflict_is_reported_once_and_lasts_until_the_name_is_dropped),
		cmocka_unit_test(a_record_is_signed_again_only_if_a_tag_has_changed),
		cmocka_unit_test(a_comparison_needs_a_member_with_a_record_and_a_response_needs_a_request),
		cmocka_unit_test(at_most_eight_records_are_forwarded_to_all_neighbours),
		cmocka_unit_test(reused_names_have_one_owner_after_any_sequence_of_changes),
		cmocka_unit_test(only_the_latest_names_of_removed_members_are_remembered),
		cmocka_unit_test(a_change_of_the_name_or_tags_is_reported_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

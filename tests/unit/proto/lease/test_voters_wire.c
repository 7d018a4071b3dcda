/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/voters_wire.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/lease/leases.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static int compare_ids(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

static void fill_set(struct voter_set *set, uint8_t first)
{
	set->count = LEASES_VOTERS_MAX;
	for (size_t i = 0; i < set->count; i++)
		set->ids[i] = person_id((uint8_t)(first + i));
	qsort(set->ids, set->count, sizeof(set->ids[0]), compare_ids);
}

static void the_largest_message_fits_and_every_field_survives(void **state)
{
	const uint64_t large = (uint64_t)LEASE_NUMBER_MAX;
	struct voters_message *m = voters_message_new(VOTERS_FETCH), *read;
	struct lease_export *exports;
	struct value_record *values;
	struct waiter_export *waiters;
	struct buf text = BUF_INIT;

	(void)state;
	m->epoch = m->config.epoch = large - 1;
	m->config.previous_epoch = large - 2;
	m->value.epoch = large;
	m->value.previous_epoch = large - 1;
	fill_set(&m->config.voters, 1);
	fill_set(&m->config.previous, 2);
	fill_set(&m->value.voters, 3);
	fill_set(&m->value.previous, 4);
	m->stamp.reset = 3;
	m->stamp.issued_at.sec = 1800000000;
	m->stamp.issued_at.nsec = 5;
	m->stamp.hash[31] = 7;
	m->ballot = 9;
	m->accepted_ballot = 8;
	m->standing = VOTER_LOST;
	m->imported = large - 3;
	m->highest_token = large - 4;
	m->is_founder = m->is_forced = m->is_ok = m->is_ready = m->is_recovered = true;
	m->longest_ms = LEASE_TERM_MS_MAX;
	m->export_count = LEASES_NAMES_MAX;
	m->exports = xcalloc(m->export_count, sizeof(*m->exports));
	for (size_t i = 0; i < m->export_count; i++) {
		struct lease_export *e = &m->exports[i];

		(void)snprintf(e->name, sizeof(e->name), "%064zu", i);
		e->token = large - i;
		e->granted = e->token - 1;
		e->released = e->token - 2;
		e->client = e->token - 3;
		e->promised_token = e->token - 4;
		e->holder = m->config.voters.ids[i % LEASES_VOTERS_MAX];
		e->left_ms = LEASE_TERM_MS_MAX - 1;
		e->term_ms = LEASE_TERM_MS_MAX;
	}
	m->values_epoch = large - 5;
	m->has_amnesia = m->is_copy_blocked = true;
	m->value_count = LEASES_COPIES_MAX;
	m->values = xcalloc(m->value_count, sizeof(*m->values));
	for (size_t i = 0; i < m->value_count; i++) {
		struct value_record *r = &m->values[i];

		(void)snprintf(r->name, sizeof(r->name), "%064zu", i);
		r->promised = (struct value_ballot){large, large - 1};
		r->accepted = (struct value_ballot){large - 2, large - 3};
		r->value.writer = large - 4;
		r->value.len = LEASE_VALUE_BYTES_MAX;
		memset(r->value.text, (int)i, LEASE_VALUE_BYTES_MAX);
	}
	m->basis_ms = large - 6;
	m->run = large - 7;
	m->cursor = large - 8;
	m->is_settled = m->is_candidate = true;
	m->waiter_count = (size_t)LEASES_NAMES_MAX * LEASES_WAITERS_MAX;
	m->waiters = xcalloc(m->waiter_count, sizeof(*m->waiters));
	for (size_t i = 0; i < m->waiter_count; i++) {
		struct waiter_export *w = &m->waiters[i];

		w->lease = i % LEASES_NAMES_MAX;
		w->peer = m->config.voters.ids[i % LEASES_VOTERS_MAX];
		w->waited_ms = VOTERS_WAITED_MS_MAX;
		w->priority = LEASE_PRIORITY_MAX;
		w->prefer = true;
		w->why = LEASES_WHY_RECOVERING;
	}
	assert_ok(voters_message_print(&text, m));
	assert_ok(voters_message_parse(buf_bytes(&text), &read));
	assert_memory_equal(read->values, m->values, m->value_count * sizeof(*m->values));
	values = read->values;
	read->values = m->values;
	assert_memory_equal(read->exports, m->exports, m->export_count * sizeof(*m->exports));
	exports = read->exports;
	read->exports = m->exports;
	assert_memory_equal(read->waiters, m->waiters, m->waiter_count * sizeof(*m->waiters));
	waiters = read->waiters;
	read->waiters = m->waiters;
	/* A timestamp has padding, which an assignment leaves unspecified. */
	assert_int_equal(read->stamp.issued_at.sec, m->stamp.issued_at.sec);
	assert_int_equal(read->stamp.issued_at.nsec, m->stamp.issued_at.nsec);
	memcpy(&read->stamp.issued_at, &m->stamp.issued_at, sizeof(m->stamp.issued_at));
	assert_memory_equal(read, m, sizeof(*m));
	read->waiters = waiters;
	read->exports = exports;
	read->values = values;
	voters_message_free(read);
	voters_message_free(m);
	buf_deinit(&text);
}

static void malformed_messages_are_refused(void **state)
{
	static const char *const rests[] = {
		",\"epoch\":-1",
		",\"epoch\":2,\"config\":{\"epoch\":3}",
		",\"epoch\":2,\"config\":{\"epoch\":2,\"previous_epoch\":2}",
		",\"epoch\":2,\"config\":{\"epoch\":2,\"voters\":[\"x\"]}",
		",\"epoch\":2,\"config\":{\"epoch\":2,\"voters\":[\"%s\",\"%s\"]}",
		",\"epoch\":2,\"accepted_ballot\":1,\"value\":{\"epoch\":2}",
		",\"leases\":[{\"name\":\"a b\"}]",
		",\"leases\":[{\"name\":\"a\",\"left_ms\":300001}]",
	};
	const struct peer_id id = person_id(1);
	char peer[PEER_ID_TEXT_SIZE], rest[256], text[320];
	struct voters_message *m;

	(void)state;
	(void)peer_id_text(&id, peer);
	assert_ok(voters_message_parse(bytes_str("{\"kind\":\"state\",\"standing\":\"known\",\"later\":1}"), &m));
	voters_message_free(m);
	for (size_t i = 0; i < sizeof(rests) / sizeof(rests[0]); i++) {
		(void)snprintf(rest, sizeof(rest), rests[i], peer, peer);
		(void)snprintf(text, sizeof(text), "{\"kind\":\"state\",\"standing\":\"known\"%s}", rest);
		assert_int_equal(voters_message_parse(bytes_str(text), &m), P2P_ERR_INVALID);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_largest_message_fits_and_every_field_survives),
		cmocka_unit_test(malformed_messages_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

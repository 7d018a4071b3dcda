/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/relay_sessions.h"

#include <stdio.h>

#include "tests/lib/p2ptest.h"

struct fixture {
	struct rng_seeded rng;
	struct relay_sessions all;
	const struct relay_session *made;
	char tokens[2][RELAY_SESSION_TOKEN_SIZE];
};

static void begin(struct fixture *f)
{
	rng_seed(&f->rng, 1);
	relay_sessions_init(&f->all);
	assert_ok(relay_sessions_create(&f->all, &f->rng.rng, "anna", "bob", t0, &f->made));
	for (int i = 0; i < 2; i++)
		memcpy(f->tokens[i], f->made->sides[i].token, RELAY_SESSION_TOKEN_SIZE);
}

static int join(struct fixture *f, int word, const char *name, void *client, mono_t now)
{
	struct relay_session *m;
	unsigned side;
	int err = relay_sessions_join(&f->all, bytes_str(f->tokens[word]), name, client, now, &m, &side);

	assert_true(err || side == (unsigned)word);
	return err;
}

/* http.md H-20 */
static void a_token_admits_its_owner_once(void **state)
{
	struct fixture f;
	int anna, bob;

	(void)state;
	begin(&f);
	assert_int_equal(strlen(f.tokens[0]), 32);
	assert_err(join(&f, 1, "eve", &anna, t0), P2P_ERR_DENIED);
	assert_err(join(&f, 1, "anna", &anna, t0), P2P_ERR_DENIED);
	assert_ok(join(&f, 1, "bob", &bob, t0)); /* failed attempts do not invalidate the token */
	assert_err(join(&f, 1, "bob", &bob, t0), P2P_ERR_NOT_FOUND);
	assert_null(f.made->sides[0].client);
	assert_ok(join(&f, 0, "anna", &anna, t0));
	assert_ptr_equal(f.made->sides[1].client, &bob);
	assert_true(mono_is_never(relay_sessions_deadline(&f.all)));
	relay_sessions_deinit(&f.all);
}

static void a_waiting_session_expires(void **state)
{
	mono_t late = mono_add_ms(t0, RELAY_SESSION_TOKEN_MS), then = mono_add_ms(t0, 1000);
	struct fixture f;
	int anna;

	(void)state;
	begin(&f);
	assert_int_equal(relay_sessions_deadline(&f.all).ns, late.ns);
	assert_err(join(&f, 0, "anna", &anna, late), P2P_ERR_NOT_FOUND);
	assert_ok(join(&f, 0, "anna", &anna, then));
	late = mono_add_ms(then, RELAY_SESSION_WAIT_MS);
	assert_int_equal(relay_sessions_deadline(&f.all).ns, late.ns);
	assert_null(relay_sessions_find_expired(&f.all, mono_add_ms(late, -1)));
	assert_ptr_equal(relay_sessions_find_expired(&f.all, late), f.made);
	relay_sessions_remove(&f.all, relay_sessions_find_expired(&f.all, late));
	assert_int_equal(f.all.count, 0);
	relay_sessions_deinit(&f.all);
}

static void one_client_cannot_exhaust_the_quota_of_another(void **state)
{
	const struct relay_session *m;
	struct fixture f;
	char name[16];

	(void)state;
	begin(&f);
	for (int i = 1; i < RELAY_SESSIONS_PER_CLIENT_MAX; i++)
		assert_ok(relay_sessions_create(&f.all, &f.rng.rng, "anna", "bob", t0, &m));
	assert_err(relay_sessions_create(&f.all, &f.rng.rng, "anna", "bob", t0, &m), P2P_ERR_FULL);
	assert_ok(relay_sessions_create(&f.all, &f.rng.rng, "bob", "anna", t0, &m));
	assert_err(relay_sessions_create(&f.all, &f.rng.rng, "bob", "bob", t0, &m), P2P_ERR_INVALID);
	assert_err(relay_sessions_create(&f.all, &f.rng.rng, "bob", "", t0, &m), P2P_ERR_INVALID);
	for (int i = 0; f.all.count < RELAY_SESSIONS_MAX; i++) {
		(void)snprintf(name, sizeof(name), "n%d", i);
		assert_ok(relay_sessions_create(&f.all, &f.rng.rng, name, "bob", t0, &m));
	}
	assert_err(relay_sessions_create(&f.all, &f.rng.rng, "one more", "bob", t0, &m), P2P_ERR_FULL);
	relay_sessions_deinit(&f.all);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_token_admits_its_owner_once),
		cmocka_unit_test(a_waiting_session_expires),
		cmocka_unit_test(one_client_cannot_exhaust_the_quota_of_another),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Which description applies, when peers remove or forge it and tools omit it. */
#include "tests/unit/proto/cluster/accept_fixture.h"

#include "proto/description/edit.h"
#include "tests/lib/described.h"

#define ADMIN    GOLDEN_ADMIN_SEED
#define APPROVER 0x55

static struct snapshot made[12];
static size_t made_count;
static struct rig r;

static int set_up(void **state)
{
	(void)state;
	rig_begin(&r, 0);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	while (made_count > 0)
		snapshot_deinit(&made[--made_count]);
	rig_end(&r);
	return 0;
}

/* Three members vote. `roles` has a letter for each member: its tag `role`, or - for none. NULL: no description. */
static struct snapshot *sign(
	uint8_t who, int64_t minute, unsigned count, const char *roles, const struct snapshot *base)
{
	struct admin_proof proof =
		proof_for("prod", who, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct key_pair system = person(GOLDEN_SYSTEM_SEED), key = person(who);
	json_t *wanted = roles ? description_edit(NULL) : NULL;
	struct snapshot *s = &made[made_count++];
	struct member_list members = {0};

	if (who == APPROVER)
		memcpy(proof.role, ADMIN_ROLE_APPROVER, sizeof(ADMIN_ROLE_APPROVER));
	assert_ok(admin_proof_sign(&proof, &system));
	for (unsigned i = 0; i < count; i++) {
		struct peer_id id = person_id(MEMBER(i));

		assert_ok(member_list_add(&members, &id));
		assert_ok(member_list_set_voting(&members, &id, i < 3));
		if (roles && roles[i] != '-')
			assert_true(description_set_tag(
				wanted, &id, (struct metadata_tag){BYTES_LIT("role"), bytes_of(&roles[i], 1)}));
	}
	assert_ok(snapshot_prepare(
		s, "prod", wall_add_sec(at("2026-06-01T12:00:00Z"), 60 * minute), &members, &proof, &proof.peer, NULL));
	member_list_deinit(&members);
	assert_int_equal(snapshot_put_basis(s, base), SNAPSHOT_OK);
	described_seal(s, wanted, &key);
	json_decref(wanted);
	return s;
}

static struct snapshot *parse(struct bytes text)
{
	assert_ok(snapshot_parse(text, &made[made_count], NULL));
	return &made[made_count++];
}

static struct snapshot *strip(const struct snapshot *s)
{
	struct buf text = BUF_INIT;
	struct snapshot *stripped;

	described_strip(&text, buf_bytes(&s->raw));
	stripped = parse(buf_bytes(&text));
	buf_deinit(&text);
	return stripped;
}

static const char *read_roles(const struct snapshot *s)
{
	static char roles[8];

	memset(roles, 0, sizeof(roles));
	for (unsigned i = 0; i < s->member_count; i++) {
		const struct peer_id id = person_id(MEMBER(i));
		const char *role = json_string_value(json_object_get(description_get_tags(s->granted, &id), "role"));

		roles[i] = role ? role[0] : (char)'-';
	}
	return roles;
}

static void assert_in_force(const char *roles, bool is_kept)
{
	const struct snapshot *held = core_snapshot(r.c), *after_restart = parse(buf_bytes(&held->raw));

	assert_string_equal(read_roles(held), roles);
	assert_int_equal(held->is_kept, is_kept);
	assert_string_equal(read_roles(after_restart), roles);
	snapshot_deinit(&made[--made_count]);
}

static void connect_member(unsigned number)
{
	assert_int_equal(rig_up(&r, number, MEMBER(number)), CORE_MEMBER);
}

static void the_signed_text_of_the_snapshot_stays_the_same(void **state)
{
	(void)state;
	assert_int_equal(snapshot_cmp(sign(ADMIN, 1, 4, "abcd", NULL), sign(ADMIN, 1, 4, NULL, NULL)), 0);
}

static void a_removed_description_is_kept_until_a_whole_copy_arrives(void **state)
{
	struct snapshot *next = sign(ADMIN, 2, 4, "b---", NULL);

	(void)state;
	assert_int_equal(rig_push(&r, 0, sign(ADMIN, 1, 4, "a--w", NULL)), SNAPSHOT_OK);
	connect_member(3);
	assert_int_equal(rig_push(&r, 3, strip(next)), SNAPSHOT_OK);
	assert_in_force("a--w", true);
	push_from(&r, 3, next);
	assert_true(r.said[CORE_STORE_SNAPSHOT] && r.said[CORE_DESCRIPTION]);
	assert_in_force("b---", false);
	push_from(&r, 3, strip(next));
	assert_in_force("b---", false);
}

static void a_peer_cannot_edit_move_or_keep_a_description(void **state)
{
	struct snapshot *old = sign(ADMIN, 1, 4, "---w", NULL), *moved = sign(ADMIN, 3, 4, NULL, NULL);
	struct snapshot *edited = sign(ADMIN, 4, 4, "---x", NULL), *kept = sign(ADMIN, 5, 4, NULL, NULL);

	(void)state;
	assert_int_equal(rig_push(&r, 0, sign(ADMIN, 2, 4, "a---", NULL)), SNAPSHOT_OK);
	connect_member(3);
	moved->description = (struct signed_description){json_incref(old->description.body), old->description.sig};
	assert_ok(snapshot_put_chain(moved, &(struct chain){0}));
	assert_int_equal(rig_push(&r, 0, moved), SNAPSHOT_SIGNATURE);
	assert_int_equal(rig_push(&r, 3, moved), SNAPSHOT_OK);
	assert_in_force("a---", true);
	((char *)memmem(edited->raw.data, edited->raw.len, "\"x\"", 3))[1] = 'w';
	assert_int_equal(rig_push(&r, 3, edited), SNAPSHOT_OK);
	assert_in_force("a---", true);
	snapshot_inherit_description(kept, old->granted);
	assert_int_equal(rig_push(&r, 3, kept), SNAPSHOT_OK);
	assert_in_force("a---", true);
}

static void an_approver_grants_tags_only_to_the_members_that_it_adds(void **state)
{
	struct snapshot *base = sign(ADMIN, 1, 4, "a--b", NULL), *s;
	struct key_pair key = person(APPROVER);
	struct buf text = BUF_INIT;

	(void)state;
	assert_int_equal(rig_push(&r, 0, base), SNAPSHOT_OK);
	s = sign(APPROVER, 2, 5, "xxxxw", base);
	json_decref(s->description.body);
	s->description.body = json_incref(sign(ADMIN, 2, 5, "xxxxw", NULL)->description.body);
	snapshot_description_text(&text, s);
	signature_make(&key, buf_bytes(&text), &s->description.sig);
	buf_deinit(&text);
	assert_ok(snapshot_put_chain(s, &(struct chain){0}));
	assert_int_equal(rig_push(&r, 0, s), SNAPSHOT_OK);
	assert_in_force("a--bw", false);
	assert_int_equal(rig_push(&r, 0, sign(APPROVER, 3, 5, "----v", strip(base))), SNAPSHOT_OK);
	assert_in_force("a--bv", true);
}

static void a_revoked_admin_cannot_describe_the_snapshot_that_stands(void **state)
{
	struct snapshot *standing = sign(ADMIN, 1, 4, NULL, NULL), *stolen = sign(ADMIN, 1, 4, "---w", NULL);
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct reset reset = reset_after(&(struct reset){0}, standing->issued_at, standing->hash);

	(void)state;
	assert_int_equal(rig_push(&r, 0, standing), SNAPSHOT_OK);
	assert_int_equal(rig_push(&r, 0, sign(ADMIN, 2, 4, "---w", NULL)), SNAPSHOT_OK);
	assert_true(reset_revoke(&reset, &standing->issuer));
	reset_sign(&reset, "prod", &system);
	assert_ok(snapshot_put_reset(standing, &reset));
	assert_ok(snapshot_put_reset(stolen, &reset));
	assert_int_equal(rig_push(&r, 0, standing), SNAPSHOT_OK);
	assert_in_force("----", false);
	connect_member(3);
	push_from(&r, 3, stolen);
	assert_in_force("----", false);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_signed_text_of_the_snapshot_stays_the_same),
		TEST(a_removed_description_is_kept_until_a_whole_copy_arrives),
		TEST(a_peer_cannot_edit_move_or_keep_a_description),
		TEST(an_approver_grants_tags_only_to_the_members_that_it_adds),
		TEST(a_revoked_admin_cannot_describe_the_snapshot_that_stands),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

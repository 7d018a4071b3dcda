/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/contact_invite.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define NOW_MS 1700000000000
#define START  mono_add_ms(MONO_ZERO, 86400000)

static struct contact_invite make_invite(const char *address, const char *name, uint8_t secret)
{
	struct contact_invite invite = {.expires_ms = NOW_MS + 60000};
	const struct peer_id alice = person_id(0x11);

	if (address[0])
		assert_int_equal(maddr_parse(bytes_str(address), &invite.address), 0);
	assert_int_equal(maddr_append_peer(&invite.address, &alice), 0);
	(void)snprintf(invite.name, sizeof(invite.name), "%s", name);
	memset(invite.secret, secret, sizeof(invite.secret));
	return invite;
}

static int print_and_parse(struct contact_invite invite)
{
	struct buf text = BUF_INIT;
	int err;

	contact_invite_print(&text, &invite);
	err = contact_invite_parse(buf_bytes(&text), &invite);
	buf_deinit(&text);
	return err;
}

static void an_invitation_survives_a_line_break_but_no_truncation(void **state)
{
	const struct contact_invite invite = make_invite("/ip4/192.0.2.7/tcp/4100", "Алиса", 7);
	struct buf text = BUF_INIT, wrapped = BUF_INIT;
	struct contact_invite back;

	(void)state;
	contact_invite_print(&text, &invite);
	(void)buf_printf(&wrapped, " %.40s\r\n%s\n", buf_cstr(&text), buf_cstr(&text) + 40);
	assert_int_equal(contact_invite_parse(buf_bytes(&wrapped), &back), 0);
	assert_true(maddr_eq(&back.address, &invite.address));
	assert_string_equal(back.name, "Алиса");
	assert_memory_equal(back.secret, invite.secret, sizeof(invite.secret));
	assert_int_equal(back.expires_ms, invite.expires_ms);
	for (size_t len = 0; len < text.len; len++)
		assert_int_equal(contact_invite_parse(bytes_head(buf_bytes(&text), len), &back), P2P_ERR_INVALID);
	buf_deinit(&text);
	buf_deinit(&wrapped);
}

static struct maddr make_address(const char *text, uint8_t person)
{
	const struct peer_id peer = person_id(person);
	struct maddr address;

	assert_ok(maddr_parse(bytes_str(text), &address));
	assert_ok(maddr_append_peer(&address, &peer));
	return address;
}

static void an_invitation_keeps_the_name_of_its_relay(void **state)
{
	static const char *const hosts[] = {"/dns4/relay.example/tcp/4100", "/dns6/relay.example/udp/4100/quic-v1",
		"/dns/relay.example/tcp/443/tls/ws", "/dnsaddr/relay.example", "/ip4/192.0.2.7/tcp/4100"};
	const struct peer_id relay_id = person_id(0x13);
	char id[PEER_ID_TEXT_SIZE], circuit[200], lasting[200];

	(void)state;
	(void)snprintf(circuit, sizeof(circuit), "%s/p2p/%s/p2p-circuit", hosts[4], peer_id_text(&relay_id, id));
	for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++) {
		const struct maddr via[] = {
			make_address("/dns4/other.example/tcp/1", 0x14), make_address(hosts[i], 0x13)};
		struct contact_invite invite = make_invite(circuit, "alice", 7), back;
		struct maddr relay, address, expected;
		struct buf text = BUF_INIT;
		struct peer_id found;

		contact_invite_name_relay(&invite, via, 2);
		contact_invite_print(&text, &invite);
		assert_ok(contact_invite_parse(buf_bytes(&text), &back));
		assert_true(maddr_split_circuit(&back.address, NULL, NULL)); /* as earlier releases need it */
		assert_true(contact_invite_get_relay(&back, &relay) && maddr_eq(&relay, &via[1]));
		(void)snprintf(lasting, sizeof(lasting), "%s/p2p/%s/p2p-circuit", hosts[i < 3 ? i : 4], id);
		expected = make_address(lasting, 0x11);
		address = contact_invite_get_address(&back);
		assert_true(maddr_eq(&address, &expected));
		assert_true(contact_find_relay(&address, &found) && peer_id_eq(&found, &relay_id));
		for (size_t len = 0; len < text.len; len++)
			assert_int_not_equal(contact_invite_parse(bytes_head(buf_bytes(&text), len), &back), 0);
		invite.relay = via[0]; /* the name of another node */
		assert_int_equal(print_and_parse(invite), P2P_ERR_INVALID);
		buf_deinit(&text);
	}
}

static void an_invitation_with_a_bad_field_is_invalid(void **state)
{
	static const char *const names[] = {"", "a b", "\033[2Jalice", "a\nb", "12D3KooWabc", "a\xff"};
	static const char *const addresses[] = {"", "/ip4/192.0.2.7", "/dnsaddr/example.org"};
	struct contact_invite invite = make_invite("/ip4/192.0.2.7/tcp/4100", "alice", 7);

	(void)state;
	assert_int_equal(print_and_parse(invite), 0);
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		assert_int_equal(print_and_parse(make_invite("/ip4/192.0.2.7/tcp/4100", names[i], 7)), P2P_ERR_INVALID);
	for (size_t i = 0; i < sizeof(addresses) / sizeof(addresses[0]); i++)
		assert_int_equal(print_and_parse(make_invite(addresses[i], "alice", 7)), P2P_ERR_INVALID);
	invite.expires_ms = INT64_MAX;
	assert_int_equal(print_and_parse(invite), P2P_ERR_INVALID);
	assert_int_equal(contact_invite_parse(BYTES_LIT("p2pos-contact://!!"), &invite), P2P_ERR_INVALID);
}

static void a_request_carries_only_a_valid_name_and_secret(void **state)
{
	static const char *const bad[] = {"", "[]", "{", "{\"name\":7}", "{\"name\":\"\\u001b[2J\"}",
		"{\"name\":\"a\\u202eb\"}", "{\"name\":\"a\\u0000b\"}", "{\"name\":\"12d3koowabc\"}", "{\"secret\":\"00\"}",
		"{\"secret\":\"zz\"}", "{\"secret\":[]}",
		"{\"name\":\"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\"}"};
	const struct contact to = {.own_name = BYTES_LIT("小明"), .secret = BYTES_LIT("0123456789abcdef")};
	struct contact_request request;
	struct buf text = BUF_INIT;

	(void)state;
	contact_request_print(&text, &to);
	assert_int_equal(contact_request_parse(buf_bytes(&text), &request), 0);
	assert_string_equal(request.name, "小明");
	assert_true(request.has_secret);
	assert_memory_equal(request.secret, to.secret.at, to.secret.len);
	buf_reset(&text);
	contact_request_print(&text, &(struct contact){0});
	assert_int_equal(contact_request_parse(buf_bytes(&text), &request), 0);
	assert_false(request.has_secret || request.name[0]);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_int_equal(contact_request_parse(bytes_str(bad[i]), &request), P2P_ERR_INVALID);
	assert_int_equal(contact_answer_parse(BYTES_LIT("{\"answer\":\"busy\"}")), CONTACT_ANSWER_BUSY);
	assert_int_equal(contact_answer_parse(BYTES_LIT("{\"answer\":\"later\"}")), CONTACT_ANSWER_NONE);
	assert_int_equal(contact_answer_parse(BYTES_LIT("{\"answer\":1}")), CONTACT_ANSWER_NONE);
	buf_deinit(&text);
}

/* A `secret` of 0 means none. */
static enum contact_answer receive(struct contact_invites *t, uint8_t who, uint8_t secret, int64_t after_ms)
{
	struct contact_request request = {.has_secret = secret != 0};
	const struct peer_id from = person_id(who);

	memset(request.secret, secret, sizeof(request.secret));
	return contact_invites_receive(t, &from, &request, NOW_MS + after_ms, mono_add_ms(START, after_ms));
}

static void add_invite(struct contact_invites *t, uint8_t secret, int64_t valid_ms)
{
	struct contact_invite invite = make_invite("/ip4/192.0.2.7/tcp/4100", "alice", secret);

	invite.expires_ms = NOW_MS + valid_ms;
	assert_int_equal(contact_invites_add(t, &invite, NOW_MS), 0);
}

static void an_invitation_admits_one_node_until_it_expires(void **state)
{
	struct contact_invites t = {0};

	(void)state;
	assert_int_equal(receive(&t, 1, 7, 0), CONTACT_ANSWER_CLOSED);
	add_invite(&t, 7, 2000);
	add_invite(&t, 8, 1000);
	assert_int_equal(receive(&t, 1, 9, 0), CONTACT_ANSWER_WAITING);
	assert_int_equal(receive(&t, 2, 8, 1000), CONTACT_ANSWER_WAITING);
	assert_int_equal(receive(&t, 3, 7, 1999), CONTACT_ANSWER_ACCEPTED);
	assert_int_equal(receive(&t, 4, 7, 1999), CONTACT_ANSWER_WAITING);
	assert_int_equal(receive(&t, 5, 0, 2000), CONTACT_ANSWER_CLOSED);
}

static void requests_are_limited_in_rate_and_number_but_an_invited_node_passes(void **state)
{
	const struct peer_id first = person_id(1), second = person_id(2);
	struct contact_invites t = {0};
	int64_t at_ms = 0;
	uint8_t who = 1;

	(void)state;
	add_invite(&t, 7, CONTACT_INVITE_MS_MAX);
	add_invite(&t, 8, CONTACT_INVITE_MS_MAX);
	while (who <= CONTACT_REQUESTS_BURST)
		assert_int_equal(receive(&t, who++, 0, 0), CONTACT_ANSWER_WAITING);
	assert_int_equal(receive(&t, who, 0, CONTACT_REQUEST_MS - 1), CONTACT_ANSWER_BUSY);
	assert_int_equal(receive(&t, 1, 0, 0), CONTACT_ANSWER_WAITING);
	assert_int_equal(receive(&t, 100, 7, 0), CONTACT_ANSWER_ACCEPTED);
	while (who <= CONTACT_REQUESTS_MAX)
		assert_int_equal(receive(&t, who++, 0, at_ms += CONTACT_REQUEST_MS), CONTACT_ANSWER_WAITING);
	assert_int_equal(receive(&t, who, 0, at_ms += CONTACT_REQUEST_MS), CONTACT_ANSWER_BUSY);
	assert_int_equal(receive(&t, 101, 8, at_ms), CONTACT_ANSWER_ACCEPTED);
	contact_invites_drop_request(&t, &first);
	assert_true(peer_id_eq(&t.requests[0].peer, &second));
	assert_int_equal(receive(&t, who, 0, at_ms), CONTACT_ANSWER_WAITING);
}

static void a_repeated_request_keeps_its_first_name(void **state)
{
	const struct peer_id from = person_id(1);
	struct contact_invites t = {0};

	(void)state;
	add_invite(&t, 7, 1000);
	(void)contact_invites_receive(&t, &from, &(struct contact_request){.name = "carol"}, NOW_MS, START);
	(void)contact_invites_receive(&t, &from, &(struct contact_request){.name = "bob"}, NOW_MS, START);
	assert_int_equal(t.request_count, 1);
	assert_string_equal(t.requests[0].name, "carol");
}

static void unused_invitations_are_limited_and_stored(void **state)
{
	const struct contact_invite extra = make_invite("/ip4/192.0.2.7/tcp/4100", "alice", 99);
	struct contact_invites t = {0}, back;
	struct buf raw = BUF_INIT;

	(void)state;
	for (uint8_t i = 1; i <= CONTACT_INVITES_MAX; i++)
		add_invite(&t, i, (int64_t)i * 1000);
	assert_int_equal(contact_invites_add(&t, &extra, NOW_MS), P2P_ERR_FULL);
	assert_int_equal(contact_invites_add(&t, &extra, NOW_MS + 1000), 0);
	contact_invites_encode(&raw, &t);
	assert_int_equal(contact_invites_parse(buf_bytes(&raw), &back), 0);
	assert_int_equal(receive(&back, 1, 2, 2000), CONTACT_ANSWER_WAITING);
	assert_int_equal(receive(&back, 2, 3, 2000), CONTACT_ANSWER_ACCEPTED);
	assert_int_equal(contact_invites_parse(bytes_head(buf_bytes(&raw), raw.len - 1), &back), P2P_ERR_INVALID);
	contact_invites_encode(&raw, &t); /* twice as many */
	assert_int_equal(contact_invites_parse(buf_bytes(&raw), &back), P2P_ERR_INVALID);
	buf_deinit(&raw);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_invitation_survives_a_line_break_but_no_truncation),
		cmocka_unit_test(an_invitation_keeps_the_name_of_its_relay),
		cmocka_unit_test(an_invitation_with_a_bad_field_is_invalid),
		cmocka_unit_test(a_request_carries_only_a_valid_name_and_secret),
		cmocka_unit_test(an_invitation_admits_one_node_until_it_expires),
		cmocka_unit_test(requests_are_limited_in_rate_and_number_but_an_invited_node_passes),
		cmocka_unit_test(a_repeated_request_keeps_its_first_name),
		cmocka_unit_test(unused_invitations_are_limited_and_stored),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

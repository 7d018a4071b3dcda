/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/entry_points.h"

#include <stdio.h>

#include "proto/base/rng.h"
#include "proto/keys/key.h"
#include "tests/lib/p2ptest.h"

#define PEERS  12
#define ROUNDS 500

static struct peer_id peers[PEERS];

static int make_peers(void **state)
{
	struct rng_seeded r;
	struct key_pair key;

	(void)state;
	rng_seed(&r, 1);
	for (size_t i = 0; i < PEERS; i++) {
		key_generate(&r.rng, &key);
		key_pair_peer_id(&key, &peers[i]);
		key_pair_deinit(&key);
	}
	return 0;
}

static struct maddr parse(const char *text)
{
	struct maddr addr;

	assert_int_equal(maddr_parse(bytes_str(text), &addr), 0);
	return addr;
}

/* Adds an online voter. The first one is this node. */
static struct entry_member *add_voter(struct entry_points *e)
{
	const struct entry_member m = {
		.peer = peers[e->member_count], .is_self = e->member_count == 0, .is_voting = true, .is_online = true};

	(void)entry_points_add_member(e, &m);
	return &e->members[e->member_count - 1];
}

static void add_addr(struct entry_member *m, const char *text, enum entry_source source)
{
	struct maddr addr = parse(text);

	entry_list_add(&m->addrs, &addr, source);
}

/* Adds the QUIC and the TCP address of a host such as "/ip4/10.0.0.1". */
static struct entry_member *add_host(struct entry_member *m, const char *host, enum entry_source source)
{
	char text[MADDR_TEXT_MAX + 1];

	(void)snprintf(text, sizeof(text), "%s/udp/4100/quic-v1", host);
	add_addr(m, text, source);
	(void)snprintf(text, sizeof(text), "%s/tcp/4100", host);
	add_addr(m, text, source);
	return m;
}

static struct entry_member *add_server(struct entry_points *e, const char *host)
{
	return add_host(add_host(add_voter(e), host, ENTRY_ADVERTISED), host, ENTRY_SEEN);
}

/* Joins the quoted strings of a zone file line, and adds their size on the wire to `*bytes`. */
static struct maddr read_record(const char *line, size_t *bytes)
{
	struct buf text = BUF_INIT;
	struct maddr addr;

	for (const char *at = strchr(line, '"'); at; at = strchr(at + 1, '"')) {
		size_t len = strcspn(++at, "\"");

		assert_in_range(len, 1, 255);
		assert_int_equal(buf_put(&text, bytes_of(at, len)), 0);
		*bytes += 1 + len;
		at += len;
	}
	assert_int_equal(dnsaddr_parse_txt(buf_bytes(&text), &addr), 0);
	buf_deinit(&text);
	return addr;
}

/* Compares the records, without their peer IDs, and frees `e`. */
static void assert_records(struct entry_points *e, const char *expected)
{
	json_t *lines = entry_points_list_records(e, "example.org");
	char text[MADDR_TEXT_MAX + 1];
	struct buf all = BUF_INIT;
	size_t bytes = 0;

	for (size_t i = 0; i < json_array_size(lines); i++) {
		struct maddr addr = read_record(json_string_value(json_array_get(lines, i)), &bytes);

		assert_true(maddr_split_peer(&addr, NULL));
		(void)buf_printf(&all, "%s%s", i ? " " : "", maddr_text(&addr, text));
	}
	assert_string_equal(buf_cstr(&all), expected);
	buf_deinit(&all);
	json_decref(lines);
	entry_points_deinit(e);
}

#define Q(ip) "/ip4/" ip "/udp/4100/quic-v1"
#define T(ip) "/ip4/" ip "/tcp/4100"

static void several_servers_come_before_several_addresses_of_one(void **state)
{
	struct entry_points e = {0};

	(void)state;
	add_server(&e, "/ip4/10.0.0.1");
	add_server(&e, "/ip4/10.0.0.2");
	add_server(&e, "/ip4/10.0.0.3");
	assert_records(&e, Q("10.0.0.1") " " T("10.0.0.2") " " Q("10.0.0.3") " " T("10.0.0.1"));
}

static void online_voters_come_first_and_a_leaving_member_is_omitted(void **state)
{
	struct entry_points e = {0};

	(void)state;
	add_server(&e, "/ip4/10.0.0.1")->is_leaving = true;
	add_server(&e, "/ip4/10.0.0.2")->is_online = false;
	add_server(&e, "/ip4/10.0.0.3")->is_voting = false;
	add_server(&e, "/ip4/10.0.0.4");
	assert_records(&e, Q("10.0.0.4") " " T("10.0.0.4") " " Q("10.0.0.3") " " T("10.0.0.3"));
}

static void the_network_in_use_comes_before_other_interfaces(void **state)
{
	struct entry_points e = {0};

	(void)state;
	add_host(add_server(&e, "/ip4/10.0.0.1"), "/ip4/45.9.1.1", ENTRY_ADVERTISED);
	add_host(add_host(add_voter(&e), "/ip4/172.17.0.1", ENTRY_ADVERTISED), "/ip4/10.0.0.2", ENTRY_ADVERTISED);
	add_addr(&e.members[1], T("10.0.0.2"), ENTRY_SEEN);
	assert_records(&e, Q("10.0.0.1") " " T("10.0.0.2") " " Q("10.0.0.2") " " T("10.0.0.1"));
}

static void homes_and_relayed_addresses_are_omitted_next_to_a_public_server(void **state)
{
	struct entry_points e = {0};
	char text[MADDR_TEXT_MAX + 1], id[PEER_ID_TEXT_SIZE];

	(void)state;
	add_host(add_host(add_voter(&e), "/ip4/192.168.1.2", ENTRY_ADVERTISED), "/ip4/45.9.2.1", ENTRY_SEEN);
	add_host(&e.members[0], "/ip4/45.9.2.1", ENTRY_MAPPED);
	(void)snprintf(text, sizeof(text), T("45.9.1.1") "/p2p/%s/p2p-circuit", peer_id_text(&peers[2], id));
	add_addr(add_host(add_voter(&e), "/ip4/45.9.3.1", ENTRY_KNOWN), text, ENTRY_ADVERTISED);
	add_server(&e, "/ip4/45.9.1.1")->is_voting = false;
	assert_records(&e, Q("45.9.1.1") " " T("45.9.1.1"));
}

static void loopback_is_listed_only_if_there_is_nothing_else(void **state)
{
	struct entry_points e = {0}, mixed = {0};

	(void)state;
	add_server(&e, "/ip4/127.0.0.1");
	assert_records(&e, Q("127.0.0.1") " " T("127.0.0.1"));
	add_host(add_server(&mixed, "/ip4/127.0.0.1"), "/ip4/10.0.0.1", ENTRY_ADVERTISED);
	assert_records(&mixed, Q("10.0.0.1") " " T("10.0.0.1"));
}

static void browsers_get_a_record_before_further_addresses(void **state)
{
	struct entry_points e = {0};

	(void)state;
	add_server(&e, "/ip4/10.0.0.1");
	add_server(&e, "/ip4/10.0.0.2");
	add_addr(add_server(&e, "/ip4/10.0.0.3"), "/dns4/c.example.org/tcp/443/tls/ws", ENTRY_ADVERTISED);
	assert_records(&e, Q("10.0.0.1") " " T("10.0.0.2") " /dns4/c.example.org/tcp/443/tls/ws " Q("10.0.0.3"));
}

/* Writes a name of `len` characters. */
static char *make_name(char *to, size_t len)
{
	for (size_t i = 0; i < len; i++)
		to[i] = i % 50 == 49 && i + 1 < len ? '.' : 'a';
	to[len] = '\0';
	return to;
}

static void add_random_member(struct entry_points *e, struct rng *r)
{
	static const char *const hosts[] = {
		"/ip4/10.0.0.", "/ip4/145.199.111.", "/ip4/127.0.0.", "/ip6/2a01:1111:2222:3333:4444:5555:6666:"};
	struct entry_member *m = add_voter(e);
	char host[256], name[200];

	m->is_voting = rng_below(r, 2);
	m->is_online = rng_below(r, 4);
	m->is_leaving = !rng_below(r, 8);
	for (uint64_t n = rng_below(r, 5); n > 0; n--) {
		if (rng_below(r, 5))
			(void)snprintf(host, sizeof(host), "%s%u", hosts[rng_below(r, 4)], 1U << rng_below(r, 8));
		else
			(void)snprintf(host, sizeof(host), "/dns/%s", make_name(name, 1 + rng_below(r, 198)));
		add_host(m, host, rng_below(r, 2) ? ENTRY_ADVERTISED : (enum entry_source)rng_below(r, ENTRY_LAN + 1));
	}
}

static void assert_is_correct(const struct entry_points *e, struct maddr addr)
{
	struct peer_id peer;
	size_t found = 0;

	assert_null(entry_points_check_record(e, addr));
	assert_true(maddr_split_peer(&addr, &peer));
	for (const struct entry_member *m = e->members; m < e->members + e->member_count; m++)
		for (size_t i = 0; i < m->addrs.count && peer_id_eq(&m->peer, &peer) && !m->is_leaving; i++)
			found += maddr_eq(&m->addrs.at[i].addr, &addr) && m->addrs.at[i].source <= ENTRY_KNOWN;
	assert_true(found > 0);
}

static void the_records_of_any_membership_fit_into_one_udp_answer(void **state)
{
	size_t largest = 0;

	(void)state;
	for (uint64_t seed = 0; seed < ROUNDS; seed++) {
		struct entry_points e = {0};
		char domain[DNSADDR_NAME_SIZE];
		struct rng_seeded r;
		json_t *lines;
		size_t bytes;

		rng_seed(&r, seed);
		for (uint64_t n = 1 + rng_below(&r.rng, PEERS); n > 0; n--)
			add_random_member(&e, &r.rng);
		lines = entry_points_list_records(&e, make_name(domain, 1 + rng_below(&r.rng, 244)));
		bytes = 12 + strlen("._dnsaddr.") + strlen(domain) + 1 + 4 + 11; /* header, question and OPT record */
		for (size_t i = 0; i < json_array_size(lines); i++) {
			bytes += 12;
			assert_is_correct(&e, read_record(json_string_value(json_array_get(lines, i)), &bytes));
		}
		largest = bytes > largest ? bytes : largest;
		json_decref(lines);
		entry_points_deinit(&e);
	}
	assert_int_equal(largest, 512);
}

static void a_join_string_has_each_name_once_and_keeps_room_for_other_members(void **state)
{
	struct entry_points e = {0};
	struct join_token t = {0};
	json_t *left_out = json_array();
	char host[32];

	(void)state;
	entry_points_add_name(&e, BYTES_LIT("example.org"));
	entry_points_add_name(&e, BYTES_LIT("Example.org."));
	add_voter(&e);
	for (unsigned i = 1; i <= 10; i++) {
		(void)snprintf(host, sizeof(host), "/ip4/10.0.%u.1", i);
		add_host(&e.members[0], host, ENTRY_ADVERTISED);
	}
	add_addr(&e.members[0], T("10.0.9.1"), ENTRY_SEEN);
	add_host(add_voter(&e), "/ip4/10.0.9.2", ENTRY_KNOWN);
	entry_points_fill_token(&e, &t, left_out);
	assert_int_equal(t.bootstrap_count, JOIN_BOOTSTRAP_MAX);
	assert_string_equal(t.bootstrap[0], "example.org");
	assert_non_null(strstr(t.bootstrap[1], Q("10.0.9.1")));
	assert_non_null(strstr(t.bootstrap[JOIN_BOOTSTRAP_MAX - 1], T("10.0.9.2")));
	assert_int_equal(json_array_size(left_out), 7);
	json_decref(left_out);
	join_token_deinit(&t);
	entry_points_deinit(&e);
}

static const char *check(const struct entry_points *e, const char *text, size_t peer)
{
	struct maddr addr = parse(text);
	const char *mismatch;

	assert_int_equal(maddr_append_peer(&addr, &peers[peer]), 0);
	mismatch = entry_points_check_record(e, addr);
	return mismatch ? mismatch : "ok";
}

static void a_record_is_wrong_only_if_there_is_evidence(void **state)
{
	struct entry_points e = {0};

	(void)state;
	assert_string_equal(check(&e, T("10.0.0.1"), 0), "ok"); /* this node has no membership yet */
	add_host(add_server(&e, "/ip4/10.0.0.1"), "/ip4/10.0.0.9", ENTRY_KNOWN);
	add_addr(add_host(add_voter(&e), "/ip4/192.168.1.2", ENTRY_ADVERTISED), "/ip4/45.9.1.1/tcp/53211", ENTRY_SEEN);
	add_voter(&e);
	assert_string_equal(check(&e, T("10.0.0.1"), 0), "ok");
	assert_string_equal(check(&e, T("10.0.0.1"), 3), "not_member");
	assert_string_equal(check(&e, T("10.0.0.9"), 0), "stale_address");
	assert_string_equal(check(&e, "/ip4/10.0.0.1/tcp/4200", 0), "stale_address");
	assert_string_equal(check(&e, "/ip4/10.0.0.1/tcp/443/tls/ws", 0), "ok");
	assert_string_equal(check(&e, "/dns/a.example.org/tcp/4100", 0), "ok");
	assert_string_equal(check(&e, T("45.9.1.7"), 0), "ok"); /* it may be forwarded */
	assert_string_equal(check(&e, T("45.9.1.1"), 1), "ok"); /* NAT has changed the port */
	assert_string_equal(check(&e, T("45.9.1.7"), 1), "stale_address");
	assert_string_equal(check(&e, T("10.0.0.3"), 2), "ok"); /* nothing is known of this member */
	assert_null(entry_points_check_record(&e, parse(T("10.0.0.7"))));
	entry_points_deinit(&e);
}

static void an_announced_address_is_compared_only_with_addresses_of_its_reach(void **state)
{
	const struct maddr announced = parse(T("45.9.1.1"));
	struct entry_points e = {0};
	struct entry_member *self = add_host(add_voter(&e), "/ip4/45.9.1.1", ENTRY_ADVERTISED);

	(void)state;
	add_addr(self, T("192.168.1.2"), ENTRY_SEEN);
	add_addr(self, "/ip6/2a01::1/tcp/4100", ENTRY_SEEN);
	assert_false(entry_points_is_seen_elsewhere(&self->addrs, &announced));
	add_addr(self, T("45.9.1.2"), ENTRY_SEEN);
	assert_true(entry_points_is_seen_elsewhere(&self->addrs, &announced));
	add_addr(self, "/ip4/45.9.1.1/tcp/53211", ENTRY_SEEN);
	assert_false(entry_points_is_seen_elsewhere(&self->addrs, &announced));
	entry_points_deinit(&e);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(several_servers_come_before_several_addresses_of_one),
		cmocka_unit_test(online_voters_come_first_and_a_leaving_member_is_omitted),
		cmocka_unit_test(the_network_in_use_comes_before_other_interfaces),
		cmocka_unit_test(homes_and_relayed_addresses_are_omitted_next_to_a_public_server),
		cmocka_unit_test(loopback_is_listed_only_if_there_is_nothing_else),
		cmocka_unit_test(browsers_get_a_record_before_further_addresses),
		cmocka_unit_test(the_records_of_any_membership_fit_into_one_udp_answer),
		cmocka_unit_test(a_join_string_has_each_name_once_and_keeps_room_for_other_members),
		cmocka_unit_test(a_record_is_wrong_only_if_there_is_evidence),
		cmocka_unit_test(an_announced_address_is_compared_only_with_addresses_of_its_reach),
	};

	return cmocka_run_group_tests(tests, make_peers, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* A name server of our own on loopback, scripted; and messages by hand for the parser. */
#include "daemon/io/dns.h"

#include <stdlib.h>

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>

#include "daemon/io/dns_txt.h"
#include "proto/base/buf.h"
#include "tests/lib/turns.h"

static struct loop *l;

/* --- the server --- */

enum script {
	SERVE_TXT,       /* two records, of two strings each */
	SERVE_ADDRESSES,
	SERVE_ONLY_IP4,  /* and never a word about the others */
	SERVE_CORP,      /* addresses of names in corp.test alone */
	SERVE_NXDOMAIN,
	SERVE_SERVFAIL,
	SERVE_NOTHING,   /* no records of the kind */
	SERVE_SILENCE,
	SERVE_OTHER_NAME,
};

enum edns { EDNS_WORKS, EDNS_DROPPED, EDNS_REFUSED };

struct server {
	int fd;
	int tcp_fd; /* the same port; refuses connections until a test calls listen() */
	enum edns edns;
	bool truncates_plain, truncates_edns; /* by the kind of query */
	unsigned records_when_truncated;
	size_t cut_bytes; /* that are missing at the end of each answer */
	struct fd_watch *watch;
	enum script script;
	int asked;
	char address[64];
};

static void put_record(struct buf *out, struct bytes name, uint16_t type, uint32_t ttl,
	struct bytes rdata)
{
	assert_ok(buf_put(out, name));
	assert_ok(buf_put_u16be(out, type));
	assert_ok(buf_put_u16be(out, 1));
	assert_ok(buf_put_u32be(out, ttl));
	assert_ok(buf_put_u16be(out, (uint16_t)rdata.len));
	assert_ok(buf_put(out, rdata));
}

static const struct bytes same_name = {(const uint8_t *)"\xc0\x0c", 2};

static unsigned put_answers(struct server *s, struct buf *out, uint16_t type)
{
	char big[1 + 250 + 1 + 60];

	switch (s->script) {
	case SERVE_TXT:
		put_record(out, same_name, 16, 300, BYTES_LIT("\x09" "dnsaddr=x\x02yz"));
		big[0] = (char)250;
		memset(big + 1, 'a', 250);
		big[251] = 60;
		memset(big + 252, 'b', 60);
		put_record(out, same_name, 16, 60, bytes_of(big, sizeof(big)));
		return 2;
	case SERVE_ONLY_IP4:
	case SERVE_CORP:
	case SERVE_ADDRESSES:
		if (type == 28) {
			put_record(out, same_name, 28, 50,
				BYTES_LIT("\x20\x01\x0d\xb8\0\0\0\0\0\0\0\0\0\0\0\1"));
			return 1;
		}
		put_record(out, same_name, 1, 100, BYTES_LIT("\xc0\0\2\1"));
		put_record(out, same_name, 1, 70, BYTES_LIT("\xc0\0\2\2"));
		return 2;
	case SERVE_OTHER_NAME:
		put_record(out, BYTES_LIT("\x04" "evil\0"), 16, 60, BYTES_LIT("\x01" "a"));
		return 1;
	case SERVE_NXDOMAIN:
	case SERVE_SERVFAIL:
	case SERVE_NOTHING:
	case SERVE_SILENCE:
		return 0;
	}
	return 0;
}

static void on_question(void *arg)
{
	struct server *s = arg;
	uint8_t in[512];
	struct sockaddr_storage from;
	socklen_t from_len = sizeof(from);
	struct buf out = BUF_INIT;
	ssize_t n = recvfrom(s->fd, in, sizeof(in), 0, (struct sockaddr *)&from, &from_len);
	size_t question_end = 12;
	unsigned answers;
	bool is_elsewhere, has_edns;

	if (n < 12)
		return;
	s->asked++;
	has_edns = in[11] != 0;
	if (has_edns && s->edns == EDNS_DROPPED)
		return;
	if (has_edns && s->edns == EDNS_REFUSED) {
		in[2] = 0x81;
		in[3] = 0x81;
		(void)sendto(s->fd, in, (size_t)n, 0, (struct sockaddr *)&from, from_len);
		return;
	}
	while (in[question_end])
		question_end += in[question_end] + 1u;
	question_end += 5;
	if (s->script == SERVE_SILENCE || (s->script == SERVE_ONLY_IP4 && in[question_end - 3] == 28))
		return;
	is_elsewhere = s->script == SERVE_CORP &&
		       (question_end < 12 + 15 || memcmp(in + question_end - 15, "\x04" "corp\x04" "test", 11) != 0);
	assert_ok(buf_put(&out, bytes_of(in, question_end)));
	answers = is_elsewhere ? 0 : put_answers(s, &out, in[question_end - 3]);
	out.data[2] = 0x81;
	out.data[3] = s->script == SERVE_NXDOMAIN || is_elsewhere ? 0x83 : s->script == SERVE_SERVFAIL ? 0x82 : 0x80;
	if (has_edns ? s->truncates_edns : s->truncates_plain) {
		out.data[2] |= 0x02;
		answers = s->records_when_truncated;
	}
	out.data[6] = (uint8_t)(answers >> 8);
	out.data[7] = (uint8_t)answers;
	memset(out.data + 8, 0, 4);
	(void)sendto(s->fd, out.data, out.len - s->cut_bytes, 0, (struct sockaddr *)&from, from_len);
	buf_deinit(&out);
}

static struct server server;
static struct dns *dns;

/* Returns a port that the server now has for both UDP and TCP, or 0. */
static uint16_t bind_server(void)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof(sa);

	server = (struct server){
		.fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0), .tcp_fd = socket(AF_INET, SOCK_STREAM, 0)};
	if (bind(server.fd, (struct sockaddr *)&sa, sizeof(sa)) == 0 &&
		getsockname(server.fd, (struct sockaddr *)&sa, &len) == 0 &&
		bind(server.tcp_fd, (struct sockaddr *)&sa, sizeof(sa)) == 0)
		return ntohs(sa.sin_port);
	close(server.fd);
	close(server.tcp_fd);
	return 0;
}

static int setup(void **state)
{
	const char *servers[1];
	uint16_t port = 0;

	(void)state;
	if (loop_new(&l))
		return -1;
	for (int i = 0; i < 100 && !port; i++)
		port = bind_server();
	if (!port || fd_watch_open(l, server.fd, on_question, &server, &server.watch) != 0)
		return -1;
	snprintf(server.address, sizeof(server.address), "127.0.0.1:%d", port);
	servers[0] = server.address;
	return dns_new(l, &(struct dns_opts){.servers = servers, .server_count = 1}, &dns);
}

static int teardown(void **state)
{
	(void)state;
	dns_free(dns);
	fd_watch_close(server.watch);
	loop_free(l);
	close(server.fd);
	close(server.tcp_fd);
	return 0;
}

/* --- asking --- */

struct got {
	int dones, err;
	size_t texts, ips, dropped;
	char text[2][512];
	struct maddr_ip ip[4];
	uint32_t ttl_sec;
};

static void on_done(void *arg, int err, const struct dns_answer *a)
{
	struct got *g = arg;

	g->dones++;
	g->err = err;
	if (err) {
		assert_null(a);
		return;
	}
	g->texts = a->text_count;
	g->ips = a->ip_count;
	g->dropped = a->dropped;
	g->ttl_sec = a->ttl_sec;
	for (size_t i = 0; i < a->text_count && i < 2; i++)
		snprintf(g->text[i], sizeof(g->text[i]), "%.*s", (int)a->texts[i].len,
			(const char *)a->texts[i].at);
	for (size_t i = 0; i < a->ip_count && i < 4; i++)
		g->ip[i] = a->ips[i];
}

static struct dns_query *ask(enum dns_kind kind, const char *name, struct got *g)
{
	struct dns_query *q;

	*g = (struct got){.dones = 0};
	assert_ok(dns_ask(dns, kind, name, on_done, g, &q));
	assert_int_equal(g->dones, 0);
	return q;
}

static void all_txt_records_come_with_their_strings_joined(void **state)
{
	struct got g;

	(void)state;
	(void)ask(DNS_TXT, "_dnsaddr.example.org", &g);
	turn_until(l, g.dones);
	assert_ok(g.err);
	assert_int_equal(g.texts, 2);
	assert_string_equal(g.text[0], "dnsaddr=xyz");
	assert_int_equal(strlen(g.text[1]), 310);
	assert_int_equal(g.ttl_sec, 60); /* the smallest */
}

static void addresses_of_both_families_come_together(void **state)
{
	struct got g;
	unsigned v4 = 0, v6 = 0;

	(void)state;
	server.script = SERVE_ADDRESSES;
	(void)ask(DNS_ADDR, "node.example.org", &g);
	turn_until(l, g.dones);
	assert_ok(g.err);
	assert_int_equal(g.ips, 3);
	for (size_t i = 0; i < 3; i++) {
		v4 += g.ip[i].family == 4 && g.ip[i].ip[0] == 192;
		v6 += g.ip[i].family == 6 && g.ip[i].ip[0] == 0x20;
	}
	assert_true(v4 == 2 && v6 == 1);
	assert_int_equal(g.ttl_sec, 50);
	(void)ask(DNS_A, "node.example.org", &g);
	turn_until(l, g.dones);
	assert_int_equal(g.ips, 2);
	(void)ask(DNS_AAAA, "node.example.org", &g);
	turn_until(l, g.dones);
	assert_int_equal(g.ips, 1);
}

static void an_unanswered_question_for_one_family_spares_the_other(void **state)
{
	struct got g;

	(void)state;
	server.script = SERVE_ONLY_IP4;
	(void)ask(DNS_ADDR, "node.example.org", &g);
	turn_until(l, server.asked == 2);
	turn_times(l, 5);
	assert_int_equal(g.dones, 0); /* the other may still come */
	loop_skip_ms(l, 1000);
	turn_until(l, g.dones);
	assert_ok(g.err);
	assert_int_equal(g.ips, 2);
}

static void a_short_name_is_looked_for_in_the_search_list(void **state)
{
	struct got g;

	(void)state;
	server.script = SERVE_CORP;
	(void)ask(DNS_ADDR, "node", &g);
	turn_until(l, g.dones);
	assert_ok(g.err);
	assert_int_equal(g.ips, 3);
	assert_int_equal(server.asked, 4); /* both families, twice */
	(void)ask(DNS_ADDR, "node.example", &g);
	turn_until(l, g.dones);
	assert_ok(g.err);
	/* A final dot turns the search off. */
	(void)ask(DNS_ADDR, "node.example.", &g);
	turn_until(l, g.dones);
	assert_err(g.err, P2P_ERR_NOT_FOUND);
	/* What stands in front of a name for TXT records is no part of it. */
	server.script = SERVE_TXT;
	(void)ask(DNS_TXT, "_dnsaddr.node", &g);
	turn_until(l, g.dones);
	assert_ok(g.err);
	/* Nowhere: all were tried, and the name by itself. */
	server.script = SERVE_NXDOMAIN;
	server.asked = 0;
	(void)ask(DNS_TXT, "_dnsaddr.node", &g);
	turn_until(l, g.dones);
	assert_err(g.err, P2P_ERR_NOT_FOUND);
	assert_int_equal(server.asked, 3);
}

static void each_failure_has_its_name(void **state)
{
	const struct {
		enum script script;
		int err;
	} rows[] = {
		{SERVE_NXDOMAIN, P2P_ERR_NOT_FOUND},
		{SERVE_NOTHING, P2P_ERR_NOT_FOUND},
		{SERVE_OTHER_NAME, P2P_ERR_NOT_FOUND},
	};
	struct got g;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		server.script = rows[i].script;
		(void)ask(DNS_TXT, "example.org", &g);
		turn_until(l, g.dones);
		assert_err(g.err, rows[i].err);
	}
	server.script = SERVE_NXDOMAIN;
	(void)ask(DNS_ADDR, "example.org", &g);
	turn_until(l, g.dones);
	assert_err(g.err, P2P_ERR_NOT_FOUND);
	/* To later versions of c-ares a server that fails is one that could not be reached. */
	server.script = SERVE_SERVFAIL;
	(void)ask(DNS_TXT, "example.org", &g);
	turn_until(l, g.dones);
	assert_true(g.err == P2P_ERR_UNREACHABLE || g.err == P2P_ERR_REFUSED);
}

static void silence_ends_at_the_time_limit(void **state)
{
	struct got g;

	(void)state;
	server.script = SERVE_SILENCE;
	(void)ask(DNS_TXT, "example.org", &g);
	turn_until(l, server.asked >= 1);
	assert_int_equal(g.dones, 0);
	loop_skip_ms(l, DNS_TIMEOUT_MS);
	turn_until(l, g.dones);
	assert_err(g.err, P2P_ERR_TIMEOUT);
}

static void a_cancelled_question_says_nothing(void **state)
{
	struct got g, h;

	(void)state;
	dns_cancel(ask(DNS_TXT, "example.org", &g)); /* before it started */
	dns_cancel(ask(DNS_TXT, "example.org", &g));
	struct dns_query *q = ask(DNS_TXT, "example.org", &g);

	server.script = SERVE_SILENCE;
	turn_until(l, server.asked >= 1);
	dns_cancel(q); /* under way */
	server.script = SERVE_TXT;
	(void)ask(DNS_TXT, "other.example.org", &h);
	turn_until(l, h.dones);
	assert_int_equal(g.dones, 0);
}

static void questions_are_bounded_and_names_are_checked(void **state)
{
	struct got g = {.dones = 0};
	struct dns_query *q;
	char longer[300];

	(void)state;
	memset(longer, 'a', sizeof(longer) - 1);
	longer[sizeof(longer) - 1] = '\0';
	assert_err(dns_ask(dns, DNS_TXT, longer, on_done, &g, &q), P2P_ERR_INVALID);
	assert_err(dns_ask(dns, DNS_TXT, "", on_done, &g, &q), P2P_ERR_INVALID);
	assert_err(dns_ask(dns, DNS_TXT, "a b", on_done, &g, &q), P2P_ERR_INVALID);
	for (int i = 0; i < DNS_QUERIES_MAX; i++)
		assert_ok(dns_ask(dns, DNS_TXT, "example.org", on_done, &g, &q));
	assert_err(dns_ask(dns, DNS_TXT, "example.org", on_done, &g, &q), P2P_ERR_FULL);
	turn_until(l, g.dones == DNS_QUERIES_MAX);
	assert_ok(dns_ask(dns, DNS_TXT, "example.org", on_done, &g, &q));
}

static void a_server_that_is_no_address_is_a_config_error(void **state)
{
	const char *servers[] = {"dns.example.org"};
	struct dns *bad;

	(void)state;
	assert_err(dns_new(l, &(struct dns_opts){.servers = servers, .server_count = 1}, &bad),
		P2P_ERR_CONFIG);
}

/* c-ares' channel goes after a while without questions. */
static void a_question_after_a_long_silence_is_answered(void **state)
{
	struct got g;

	(void)state;
	for (int i = 0; i < 3; i++) {
		(void)ask(DNS_TXT, "example.org", &g);
		turn_until(l, g.dones);
		assert_ok(g.err);
		loop_skip_ms(l, 60000);
		turn_times(l, 2);
	}
	assert_int_equal(server.asked, 3);
}

static void a_question_under_way_keeps_the_channel(void **state)
{
	struct got g, h;

	(void)state;
	(void)ask(DNS_TXT, "example.org", &g);
	turn_until(l, g.dones);
	server.script = SERVE_SILENCE;
	loop_skip_ms(l, 5000);
	(void)ask(DNS_TXT, "silent.example.org", &g);
	turn_until(l, server.asked >= 2);
	/* Long since the first one ended, and not yet past the patience of this. */
	loop_skip_ms(l, DNS_TIMEOUT_MS * 3 / 4);
	turn_until(l, server.asked >= 3); /* the query over UDP alone */
	server.script = SERVE_TXT;
	(void)ask(DNS_TXT, "other.example.org", &h);
	turn_until(l, h.dones);
	assert_ok(h.err);
	assert_int_equal(g.dones, 0);
}

static void a_server_without_edns_answers_the_first_query(void **state)
{
	struct got g;

	(void)state;
	for (server.edns = EDNS_DROPPED; server.edns <= EDNS_REFUSED; server.edns++) {
		server.asked = 0;
		server.script = SERVE_TXT;
		(void)ask(DNS_TXT, "_dnsaddr.example.org", &g);
		turn_until(l, g.dones);
		assert_int_equal(g.texts, 2);
		server.script = SERVE_ADDRESSES;
		(void)ask(DNS_A, "node.example.org", &g);
		turn_until(l, g.dones);
		assert_int_equal(g.ips, 2);
		assert_int_equal(server.asked, 2);
	}
}

static void without_tcp_a_large_answer_arrives_through_edns(void **state)
{
	struct got g;

	(void)state;
	server.truncates_plain = true;
	(void)ask(DNS_TXT, "_dnsaddr.example.org", &g);
	turn_until(l, g.dones);
	assert_int_equal(g.texts, 2);
}

static void a_silent_tcp_port_does_not_hold_up_a_large_answer(void **state)
{
	struct got g;

	(void)state;
	server.truncates_plain = true;
	assert_int_equal(listen(server.tcp_fd, 8), 0);
	(void)ask(DNS_TXT, "_dnsaddr.example.org", &g);
	turn_until(l, server.asked >= 1);
	loop_skip_ms(l, DNS_FALLBACK_MS);
	turn_until(l, g.dones);
	assert_int_equal(g.texts, 2);
}

static void without_tcp_a_truncated_answer_yields_its_records(void **state)
{
	struct got g;

	(void)state;
	server.truncates_plain = server.truncates_edns = true;
	server.records_when_truncated = 1;
	(void)ask(DNS_TXT, "_dnsaddr.example.org", &g);
	turn_until(l, g.dones);
	assert_int_equal(g.texts, 1);
	assert_string_equal(g.text[0], "dnsaddr=xyz");
}

static void an_answer_cut_inside_a_record_yields_those_before_it(void **state)
{
	struct got g;

	(void)state;
	server.cut_bytes = 100;
	server.records_when_truncated = 2;
	for (int has_flag = 0; has_flag < 2; has_flag++) {
		server.truncates_plain = server.truncates_edns = has_flag;
		(void)ask(DNS_TXT, "_dnsaddr.example.org", &g);
		turn_until(l, g.dones);
		if (strverscmp(dns_library_version(), "1.20") >= 0) { /* these discard a malformed answer themselves */
			assert_int_not_equal(g.err, 0);
			assert_int_equal(g.texts, 0);
			continue;
		}
		assert_int_equal(g.texts, 1);
		assert_string_equal(g.text[0], "dnsaddr=xyz");
	}
}

static void an_empty_truncated_answer_is_not_a_missing_name(void **state)
{
	struct got g;

	(void)state;
	server.truncates_plain = server.truncates_edns = true;
	(void)ask(DNS_TXT, "_dnsaddr.example.org", &g);
	turn_until(l, g.dones);
	assert_err(g.err, P2P_ERR_UNREACHABLE);
}

/* --- the parser --- */

static struct buf message(unsigned answers)
{
	struct buf m = BUF_INIT;
	static const uint8_t head[] = {0, 1, 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0};

	assert_ok(buf_put(&m, bytes_of(head, sizeof(head))));
	m.data[7] = (uint8_t)answers;
	assert_ok(buf_put(&m, BYTES_LIT("\x07" "example\x03" "org\0\0\x10\0\1")));
	return m;
}

static void the_answer_may_come_through_an_alias(void **state)
{
	struct buf m = message(3);
	struct dns_txt t;

	(void)state;
	put_record(&m, same_name, 5, 30, BYTES_LIT("\x05" "alias\xc0\x0c"));
	put_record(&m, BYTES_LIT("\x05" "ALIAS\xc0\x0c"), 16, 60, BYTES_LIT("\x02" "hi"));
	put_record(&m, same_name, 16, 60, BYTES_LIT("\x02" "no")); /* not the alias */
	assert_ok(dns_txt_parse(buf_bytes(&m), "example.org.", &t));
	assert_int_equal(t.count, 1);
	assert_bytes(t.texts[0], BYTES_LIT("hi"));
	assert_int_equal(t.ttl_sec, 30);
	dns_txt_deinit(&t);
	buf_deinit(&m);
}

static void records_beyond_the_limits_are_left_out_and_counted(void **state)
{
	struct buf m = message(DNS_TEXTS_MAX + 5);
	uint8_t longer[5 * 256];
	struct dns_txt t;

	(void)state;
	for (size_t i = 0; i < sizeof(longer); i++)
		longer[i] = i % 256 ? 'x' : 255;
	put_record(&m, same_name, 16, 60, bytes_of(longer, sizeof(longer)));
	for (int i = 0; i < DNS_TEXTS_MAX + 4; i++)
		put_record(&m, same_name, 16, 60, BYTES_LIT("\x01" "a"));
	assert_ok(dns_txt_parse(buf_bytes(&m), "example.org", &t));
	assert_int_equal(t.count, DNS_TEXTS_MAX);
	assert_int_equal(t.dropped, 5);
	dns_txt_deinit(&t);
	buf_deinit(&m);
}

static void a_message_cut_anywhere_yields_its_complete_records(void **state)
{
	struct buf m = message(2);
	struct dns_txt t;

	(void)state;
	put_record(&m, same_name, 16, 60, BYTES_LIT("\x02" "hi"));
	const size_t first_end = m.len;

	put_record(&m, same_name, 16, 60, BYTES_LIT("\x02" "ho"));
	for (size_t cut = 0; cut < first_end; cut++)
		assert_err(dns_txt_parse(bytes_of(m.data, cut), "example.org", &t), P2P_ERR_PROTOCOL);
	for (size_t cut = first_end; cut < m.len; cut++) {
		assert_ok(dns_txt_parse(bytes_of(m.data, cut), "example.org", &t));
		assert_int_equal(t.count, 1);
		assert_bytes(t.texts[0], BYTES_LIT("hi"));
		dns_txt_deinit(&t);
	}
	buf_deinit(&m);
}

static void compression_that_runs_in_circles_is_an_error(void **state)
{
	struct buf m = message(1);
	char self[2] = {(char)0xc0, (char)m.len};
	struct dns_txt t;

	(void)state;
	put_record(&m, bytes_of(self, 2), 16, 60, BYTES_LIT("\x02" "hi"));
	assert_err(dns_txt_parse(buf_bytes(&m), "example.org", &t), P2P_ERR_PROTOCOL);
	buf_deinit(&m);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(all_txt_records_come_with_their_strings_joined),
		TEST(addresses_of_both_families_come_together),
		TEST(an_unanswered_question_for_one_family_spares_the_other),
		TEST(a_short_name_is_looked_for_in_the_search_list),
		TEST(each_failure_has_its_name),
		TEST(silence_ends_at_the_time_limit),
		TEST(a_cancelled_question_says_nothing),
		TEST(questions_are_bounded_and_names_are_checked),
		TEST(a_server_that_is_no_address_is_a_config_error),
		TEST(a_question_after_a_long_silence_is_answered),
		TEST(a_question_under_way_keeps_the_channel),
		TEST(a_server_without_edns_answers_the_first_query),
		TEST(without_tcp_a_large_answer_arrives_through_edns),
		TEST(a_silent_tcp_port_does_not_hold_up_a_large_answer),
		TEST(without_tcp_a_truncated_answer_yields_its_records),
		TEST(an_answer_cut_inside_a_record_yields_those_before_it),
		TEST(an_empty_truncated_answer_is_not_a_missing_name),
		cmocka_unit_test(the_answer_may_come_through_an_alias),
		cmocka_unit_test(records_beyond_the_limits_are_left_out_and_counted),
		cmocka_unit_test(a_message_cut_anywhere_yields_its_complete_records),
		cmocka_unit_test(compression_that_runs_in_circles_is_an_error),
	};

	/* These replace the settings in resolv.conf. The C library reads them only once. */
	setenv("LOCALDOMAIN", "lab.test. . corp.test", 1);
	setenv("RES_OPTIONS", "ndots:1 timeout:2", 1);
	return cmocka_run_group_tests(tests, NULL, NULL);
}

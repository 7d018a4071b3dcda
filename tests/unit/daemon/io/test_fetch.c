/* SPDX-License-Identifier: Apache-2.0 */
/* The tests run a scripted HTTPS server on loopback in the same event loop, and a name server that resolves its
 * name. */
#include "daemon/io/fetch.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <sys/socket.h>

#include "daemon/io/uv_tcp.h"
#include "proto/tls/tls.h"
#include "proto/tls/web.h"
#include "tests/lib/authority.h"
#include "tests/lib/turns.h"

#define HELLO "HTTP/1.1 200 OK\r\nReplay-Nonce: n1\r\nContent-Length: 5\r\n\r\nhello"

static struct loop *l;
static struct dns *dns;
static struct authority ca;
static struct web_cert *trusted, *server_cert;
static struct fetcher *fetcher;
static int64_t timeout_ms;

/* --- the name server --- */

static int names_fd;
static struct fd_watch *names_watch;

/* nobody.test does not exist. Every other name resolves to 127.0.0.1, and to ::1, where no server listens. */
static void on_name(void *arg)
{
	static const uint8_t ip4[] = {0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1};
	static const uint8_t ip6[] = {0xc0, 12, 0, 28, 0, 1, 0, 0, 0, 60, 0, 16, [27] = 1};
	struct sockaddr_storage from;
	socklen_t from_len = sizeof(from);
	uint8_t in[512];
	ssize_t n = recvfrom(names_fd, in, sizeof(in), 0, (struct sockaddr *)&from, &from_len);
	size_t end = 12;
	struct buf out = BUF_INIT;

	(void)arg;
	if (n < 12)
		return;
	while (in[end])
		end += in[end] + 1u;
	end += 5;
	assert_ok(buf_put(&out, bytes_of(in, end)));
	out.data[2] = 0x81;
	out.data[3] = 0x80;
	memset(out.data + 6, 0, 6);
	if (in[13] != 'n') {
		assert_ok(buf_put(&out, in[end - 3] == 28 ? bytes_of(ip6, sizeof(ip6)) : bytes_of(ip4, sizeof(ip4))));
		out.data[7] = 1;
	}
	(void)sendto(names_fd, out.data, out.len, 0, (struct sockaddr *)&from, from_len);
	buf_deinit(&out);
}

static void open_names(void)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof(sa);
	char text[32];
	const char *const servers[] = {text};

	names_fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(names_fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
	assert_int_equal(getsockname(names_fd, (struct sockaddr *)&sa, &len), 0);
	assert_ok(fd_watch_open(l, names_fd, on_name, NULL, &names_watch));
	snprintf(text, sizeof(text), "127.0.0.1:%d", ntohs(sa.sin_port));
	assert_ok(dns_new(l, &(struct dns_opts){.servers = servers, .server_count = 1}, &dns));
}

/* --- the web server --- */

enum ending { STAYS_OPEN, SAYS_GOODBYE, HANGS_UP };

struct client {
	struct flow *flow;
	struct web web;
	struct buf said;
	bool is_answered;
};

static struct {
	struct tcp_listener *listener;
	struct maddr_ip at;
	const char *answer; /* NULL: the server never responds */
	enum ending ending;
	struct client clients[FETCH_MAX];
	unsigned count, left;
} server;

static void flush(struct client *v)
{
	(void)flow_write(v->flow, buf_bytes(&v->web.wire));
	buf_reset(&v->web.wire);
}

static void answer(struct client *v)
{
	v->is_answered = true;
	assert_ok(web_seal(&v->web, bytes_str(server.answer)));
	if (server.ending == SAYS_GOODBYE)
		web_shutdown(&v->web);
	flush(v);
	if (server.ending == STAYS_OPEN)
		return;
	flow_close(v->flow);
	v->flow = NULL;
}

static void on_data(void *arg, struct bytes in)
{
	struct client *v = arg;

	(void)web_recv(&v->web, in, &v->said);
	flush(v);
	if (server.answer && !v->is_answered && v->web.is_ready && strstr(buf_cstr(&v->said), "\r\n\r\n"))
		answer(v);
}

static void on_end(void *arg, int err)
{
	struct client *v = arg;

	(void)err;
	server.left++;
	flow_close(v->flow);
	v->flow = NULL;
}

static bool may_accept(void *arg, const struct maddr_ip *remote)
{
	(void)arg;
	(void)remote;
	return true;
}

static void on_accept(void *arg, struct flow *flow, const struct maddr_ip *remote, const struct maddr_ip *local)
{
	static const struct flow_handler handler = {.on_data = on_data, .on_end = on_end};
	struct client *v = &server.clients[server.count++];

	(void)arg;
	(void)remote;
	(void)local;
	v->flow = flow;
	web_init(&v->web, server_cert, NULL);
	flow_start(flow, &handler, v);
}

static void set_server_cert(const char *names)
{
	struct buf cert = BUF_INIT, key = BUF_INIT;
	const char *why;

	web_cert_release(server_cert);
	authority_sign(&ca, names, 30, &cert, &key);
	assert_ok(web_cert_server(buf_bytes(&cert), buf_bytes(&key), &server_cert, &why));
	buf_deinit(&cert);
	buf_deinit(&key);
}

static struct web_cert *authorities(void *arg)
{
	(void)arg;
	return trusted;
}

static int setup(void **state)
{
	static const struct tcp_listen_handler handler = {.on_knock = may_accept, .on_accept = on_accept};

	(void)state;
	memset(&server, 0, sizeof(server));
	server.answer = HELLO;
	timeout_ms = 4000;
	server.at = (struct maddr_ip){.family = 4, .ip = {127, 0, 0, 1}};
	assert_ok(tls_global_init());
	assert_ok(loop_new(&l));
	open_names();
	assert_ok(tcp_listen(l, &server.at, &handler, NULL, &server.listener));
	tcp_listener_addr(server.listener, &server.at);
	authority_init(&ca);
	assert_ok(web_cert_client(buf_bytes(&ca.pem), &trusted));
	set_server_cert("web.test,127.0.0.1");
	fetcher = fetcher_new(&(struct fetcher_opts){.loop = l, .dns = dns, .authorities = authorities});
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	fetcher_free(fetcher);
	for (unsigned i = 0; i < server.count; i++) {
		flow_close(server.clients[i].flow);
		web_deinit(&server.clients[i].web);
		buf_deinit(&server.clients[i].said);
	}
	tcp_listener_close(server.listener);
	dns_free(dns);
	fd_watch_close(names_watch);
	close(names_fd);
	loop_free(l);
	web_cert_release(server_cert);
	web_cert_release(trusted);
	server_cert = NULL;
	authority_deinit(&ca);
	return 0;
}

/* --- the client --- */

struct got {
	int dones, err;
	unsigned status;
	char why[FETCH_WHY_SIZE], nonce[16], body[64];
};

static void on_done(void *arg, const struct fetch_result *a)
{
	struct got *g = arg;
	const struct http1_field *nonce = a->head ? http1_field(a->head, "replay-nonce", 0) : NULL;

	g->dones++;
	g->err = a->err;
	g->status = a->head ? a->head->status : 0;
	snprintf(g->why, sizeof(g->why), "%s", a->why);
	if (nonce)
		snprintf(g->nonce, sizeof(g->nonce), "%.*s", (int)nonce->value.len, (const char *)nonce->value.at);
	snprintf(g->body, sizeof(g->body), "%.*s", (int)a->body.len, (const char *)a->body.at);
}

static int start_request(const char *host, unsigned port, struct got *g, struct fetch **ret)
{
	char url[100];

	*g = (struct got){.dones = 0};
	snprintf(url, sizeof(url), "https://%s:%u/a?b=c", host, port);
	return fetch(fetcher, &(struct fetch_request){.method = "POST", .url = url, .fields = "X-One: 1\r\n",
		.body = BYTES_LIT("{}"), .timeout_ms = timeout_ms, .on_done = on_done, .arg = g}, ret);
}

static void run_request(const char *host, struct got *g)
{
	struct fetch *f;

	assert_ok(start_request(host, server.at.port, g, &f));
	assert_int_equal(g->dones, 0);
	turn_until(l, g->dones);
}

static void a_server_with_a_valid_certificate_gets_the_request(void **state)
{
	static const char *const hosts[] = {"web.test", "127.0.0.1"};

	(void)state;
	for (unsigned i = 0; i < 2; i++) {
		char want[300];
		struct got g;

		run_request(hosts[i], &g);
		assert_string_equal(g.why, "");
		assert_ok(g.err);
		assert_int_equal(g.status, 200);
		assert_string_equal(g.nonce, "n1");
		assert_string_equal(g.body, "hello");
		snprintf(want, sizeof(want),
			"POST /a?b=c HTTP/1.1\r\nHost: %s:%u\r\nConnection: close\r\n"
			"User-Agent: p2posd/" P2POS_VERSION "\r\nX-One: 1\r\nContent-Length: 2\r\n\r\n{}",
			hosts[i], server.at.port);
		assert_string_equal(buf_cstr(&server.clients[i].said), want);
	}
}

static void a_server_with_an_invalid_certificate_gets_no_request(void **state)
{
	struct got g;

	(void)state;
	set_server_cert("example.org");
	run_request("web.test", &g);
	assert_err(g.err, P2P_ERR_SIGNATURE);
	assert_string_equal(g.why, "TLS handshake with the server failed: its certificate is for another name, has expired, "
				   "or is not signed by a trusted CA");
	turn_until(l, server.left == 1);
	assert_int_equal(server.clients[0].said.len, 0);

	web_cert_release(trusted);
	trusted = NULL;
	run_request("web.test", &g);
	assert_err(g.err, P2P_ERR_UNSUPPORTED);
	assert_non_null(strstr(g.why, "no trusted CA certificates"));
}

static void an_error_names_the_step_that_failed(void **state)
{
	struct fetch *f;
	struct got g;

	(void)state;
	assert_ok(start_request("nobody.test", 443, &g, &f));
	turn_until(l, g.dones);
	assert_non_null(strstr(g.why, "cannot resolve the server's name: "));
	assert_ok(start_request("web.test", 1, &g, &f));
	turn_until(l, g.dones);
	assert_string_equal(g.why, "cannot connect to the server: refused");
	server.answer = "SSH-2.0-OpenSSH\r\n";
	run_request("web.test", &g);
	assert_string_equal(g.why, "no valid response from the server: protocol violation by the peer");
	server.answer = NULL;
	assert_ok(start_request("web.test", server.at.port, &g, &f));
	turn_until(l, server.clients[1].said.len);
	loop_skip_ms(l, 4000);
	turn_until(l, g.dones);
	assert_string_equal(g.why, "no valid response from the server: timed out");
	assert_err(start_request("a b", 443, &g, &f), P2P_ERR_INVALID);
}

static void a_response_without_a_length_needs_a_tls_close_notify(void **state)
{
	struct got g;

	(void)state;
	server.answer = "HTTP/1.1 200 OK\r\n\r\nhello";
	server.ending = SAYS_GOODBYE;
	run_request("web.test", &g);
	assert_ok(g.err);
	assert_string_equal(g.body, "hello");
	server.ending = HANGS_UP;
	run_request("web.test", &g);
	assert_true(g.err);
	assert_non_null(strstr(g.why, "no valid response from the server: "));
}

static void eight_requests_run_at_once_and_the_others_wait(void **state)
{
	struct got got[FETCH_MAX], one;
	struct fetch *f[FETCH_MAX], *more;
	unsigned dones = 0;

	(void)state;
	server.answer = NULL;
	for (unsigned i = 0; i < FETCH_MAX; i++) {
		timeout_ms = i == FETCH_MAX - 2 ? 1000 : 4000;
		assert_ok(start_request("127.0.0.1", server.at.port, &got[i], &f[i]));
	}
	assert_err(start_request("127.0.0.1", server.at.port, &one, &more), P2P_ERR_FULL);
	turn_until(l, server.count == FETCH_OPEN_MAX && server.clients[FETCH_OPEN_MAX - 1].said.len);
	turn_times(l, 20);
	assert_int_equal(server.count, FETCH_OPEN_MAX);
	loop_skip_ms(l, 1000);
	turn_until(l, got[FETCH_MAX - 2].dones);
	assert_string_equal(got[FETCH_MAX - 2].why, "too many other requests are in progress: timed out");
	server.answer = HELLO;
	fetch_cancel(f[0]);
	fetch_cancel(f[FETCH_MAX - 1]);
	turn_until(l, server.count == FETCH_OPEN_MAX + 1);
	turn_until(l, got[FETCH_OPEN_MAX].dones);
	loop_skip_ms(l, 4000);
	turn_until(l, got[1].dones);
	for (unsigned i = 0; i < FETCH_MAX; i++)
		dones += (unsigned)got[i].dones;
	assert_int_equal(dones, FETCH_MAX - 2);
	assert_int_equal(got[0].dones, 0);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_server_with_a_valid_certificate_gets_the_request),
		TEST(a_server_with_an_invalid_certificate_gets_no_request),
		TEST(an_error_names_the_step_that_failed),
		TEST(a_response_without_a_length_needs_a_tls_close_notify),
		TEST(eight_requests_run_at_once_and_the_others_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/io/upnp.h"

static const char description[] =
	"<root><device><serviceList><service><serviceType>urn:schemas-upnp-org:service:WANIPConnection:1</serviceType>"
	"<controlURL>/control</controlURL></service></serviceList></device></root>";

/* A router on loopback that grants only permanent mappings. */
struct mock {
	int fd;
	unsigned limited, permanent; /* mapping requests */
};

static const char *choose_reply(struct mock *m, const char *request)
{
	if (strncmp(request, "GET ", 4) == 0)
		return description;
	if (!strstr(request, "<NewLeaseDuration>"))
		return "<r><NewExternalIPAddress>45.9.1.1</NewExternalIPAddress></r>";
	if (strstr(request, "<NewLeaseDuration>0<")) {
		m->permanent++;
		return "<r></r>";
	}
	m->limited++;
	return "<r><errorCode>725</errorCode></r>";
}

static void *serve(void *arg)
{
	struct mock *m = arg;

	for (int fd = accept(m->fd, NULL, NULL); fd >= 0; fd = accept(m->fd, NULL, NULL)) {
		char request[4096] = "";
		const char *body;
		size_t len = 0;
		ssize_t n;

		do {
			n = read(fd, request + len, sizeof(request) - 1 - len);
			len += n > 0 ? (size_t)n : 0;
		} while (n > 0 && !strstr(request, request[0] == 'G' ? "\r\n\r\n" : "</s:Envelope>"));
		body = choose_reply(m, request);
		(void)dprintf(fd, "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n%s", strlen(body), body);
		close(fd);
	}
	return NULL;
}

static void a_permanent_mapping_is_never_requested(void **state)
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct upnp_request e = {.ports = {{.inside = 4100, .outside = 4100}}, .count = 1};
	struct mock m = {.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
	socklen_t size = sizeof(at);
	pthread_t thread;

	(void)state;
	if (m.fd < 0) {
		fail_msg("no socket");
		return;
	}
	assert_int_equal(bind(m.fd, (struct sockaddr *)&at, size), 0);
	assert_int_equal(listen(m.fd, 4), 0);
	assert_int_equal(getsockname(m.fd, (struct sockaddr *)&at, &size), 0);
	(void)snprintf(e.url, sizeof(e.url), "http://127.0.0.1:%u/root.xml", ntohs(at.sin_port));
	assert_int_equal(pthread_create(&thread, NULL, serve, &m), 0);
	upnp_run(&e);
	assert_int_equal(shutdown(m.fd, SHUT_RDWR), 0);
	assert_int_equal(pthread_join(thread, NULL), 0);
	close(m.fd);
	assert_int_equal(m.limited, 1);
	assert_int_equal(m.permanent, 0);
	assert_true(e.ports[0].refusal && strstr(e.ports[0].refusal, "permanent"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_permanent_mapping_is_never_requested)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

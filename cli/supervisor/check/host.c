/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/check/host.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#define REFRESH_NS        (30 * NS_PER_SEC)
#define REFRESH_FAILED_NS (2 * NS_PER_SEC)

socklen_t check_address_parse(const char *ip, uint16_t port, union check_address *ret)
{
	ret->v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
	if (inet_pton(AF_INET, ip, &ret->v4.sin_addr) == 1)
		return sizeof(ret->v4);
	ret->v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(port)};
	return inet_pton(AF_INET6, ip, &ret->v6.sin6_addr) == 1 ? sizeof(ret->v6) : 0;
}

static void add_address(struct check_host *h, unsigned family, const void *ip)
{
	union check_address *a = &h->addresses[h->count++];

	if (family == 4) {
		a->v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(h->port)};
		memcpy(&a->v4.sin_addr, ip, sizeof(a->v4.sin_addr));
	} else {
		a->v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(h->port)};
		memcpy(&a->v6.sin6_addr, ip, sizeof(a->v6.sin6_addr));
	}
}

void check_host_init(struct check_host *h, const struct url *u)
{
	*h = (struct check_host){.port = u->port, .lookup = CHILD_INIT};
	memcpy(h->name, u->host, sizeof(h->name));
	if (u->family) {
		add_address(h, u->family, u->ip);
	} else if (strcasecmp(u->host, "localhost") == 0) { /* RFC 6761, section 6.3 */
		add_address(h, 4, (const uint8_t[]){127, 0, 0, 1});
		add_address(h, 6, &in6addr_loopback);
	}
	h->is_fixed = h->count > 0;
}

/* Runs in the child process. Writes an array of union check_address, or an error message. */
static int look_up(const void *arg)
{
	const struct check_host *h = arg;
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *all;
	char port[8];
	int err;

	(void)snprintf(port, sizeof(port), "%u", h->port);
	err = getaddrinfo(h->name, port, &hints, &all);
	if (err) {
		dprintf(STDERR_FILENO, "%s", gai_strerror(err));
		return 1;
	}
	for (const struct addrinfo *a = all; a && !err; a = a->ai_next) {
		union check_address address;

		if (a->ai_addrlen > sizeof(address))
			continue;
		memset(&address, 0, sizeof(address));
		memcpy(&address, a->ai_addr, a->ai_addrlen);
		err = write(STDOUT_FILENO, &address, sizeof(address)) != sizeof(address);
	}
	freeaddrinfo(all);
	return err;
}

void check_host_refresh(struct check_host *h, bool has_failed, int64_t timeout_ms)
{
	int64_t now = process_now();

	if (h->is_fixed || h->lookup.is_running)
		return;
	if (h->count > 0 && now - h->looked_up_at < (has_failed ? REFRESH_FAILED_NS : REFRESH_NS))
		return;
	h->looked_up_at = now;
	child_start(&h->lookup, &(struct child_opts){.function = look_up, .arg = h, .timeout_ms = timeout_ms});
}

void check_host_step(struct check_host *h)
{
	const struct child_result *r = &h->lookup.result;
	size_t count;

	if (!child_step(&h->lookup) || r->code != 0)
		return;
	count = r->output_len / sizeof(h->addresses[0]);
	if (count == 0)
		return;
	h->count = count < CHECK_HOST_ADDRESSES_MAX ? (unsigned)count : CHECK_HOST_ADDRESSES_MAX;
	memcpy(h->addresses, r->output, h->count * sizeof(h->addresses[0]));
}

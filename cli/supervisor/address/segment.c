/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/segment.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/address/argument.h"
#include "cli/supervisor/address/probe.h"
#include "proto/base/mem.h"

#define PACKETS_MAX    256 /* read per call; the socket then stays readable */
#define CHECK_ATTEMPTS 8
#define CHECK_WAIT_MS  250
#define SOURCE_MS      2000 /* between two looks at the server's own addresses */

_Static_assert(PROBE_NOTE_SIZE == TIEBREAKER_NOTE_SIZE && ETH_ALEN == TIEBREAKER_MAC_SIZE, "a probe carries a note");

enum { TARGET_ADDRESS, TARGET_TIEBREAKER, TARGET_COUNT };

struct segment {
	struct vip targets[TARGET_COUNT];
	char interface[IF_NAMESIZE], silence[RESOURCE_TEXT_SIZE];
	struct mnl_socket *requests;
	struct link_state link;
	int fd;
	bool has_sent_note;
	struct vip source;
	int64_t source_at;
};

/* The interface may have been created anew, or have got other addresses. */
static void follow_interface(struct segment *s)
{
	unsigned index = s->link.index;

	(void)link_read_state(s->requests, s->interface, &s->link);
	if (s->fd >= 0 && s->link.index != index) {
		close(s->fd);
		s->fd = -1;
	}
	if (s->fd < 0 && s->link.index)
		s->fd = probe_open(s->targets, TARGET_COUNT, s->link.index);
	if (s->link.index != index || process_now() >= s->source_at) {
		s->source = probe_find_source(s->requests, &s->targets[TARGET_TIEBREAKER], s->link.index);
		s->source_at = process_now() + SOURCE_MS * NS_PER_MS;
	}
}

/* A reply moves the deadline, so the tiebreaker is not asked unless the note has left. */
void segment_ask_tiebreaker(struct segment *s)
{
	if (s->has_sent_note)
		(void)probe_send(s->fd, &s->link, &s->source, &s->targets[TARGET_TIEBREAKER], NULL);
}

void segment_send_round(struct segment *s, struct tiebreaker *t, const struct tiebreaker_decision *d)
{
	const struct vip *address = &s->targets[TARGET_ADDRESS];
	uint8_t bytes[TIEBREAKER_NOTE_SIZE];

	follow_interface(s);
	tiebreaker_set_mac(t, s->link.mac);
	tiebreaker_encode_note(&d->note, bytes);
	/* An ARP request without a source is answered whatever the owner's routes and rp_filter say. */
	s->has_sent_note =
		s->fd >= 0 && probe_send(s->fd, &s->link, address->family == AF_INET ? NULL : &s->source, address, bytes);
	if (d->asks_tiebreaker)
		segment_ask_tiebreaker(s);
}

static bool read_note(const struct probe_packet *p, struct tiebreaker_note *ret)
{
	return p->target == TARGET_ADDRESS && p->kind == PROBE_REQUEST && tiebreaker_decode_note(p->note, ret);
}

static bool is_reply(const struct probe_packet *p)
{
	return p->target == TARGET_TIEBREAKER && p->kind == PROBE_REPLY;
}

void segment_receive(struct segment *s, struct tiebreaker *t)
{
	struct tiebreaker_note note;
	struct probe_packet p;

	for (int i = 0; s->fd >= 0 && i < PACKETS_MAX && probe_read(s->fd, s->targets, TARGET_COUNT, &p); i++)
		if (is_reply(&p))
			tiebreaker_hear_reply(t);
		else if (read_note(&p, &note))
			tiebreaker_hear_note(t, p.sender, &note, (mono_t){process_now()});
		else if (p.target == TARGET_ADDRESS && p.kind != PROBE_REQUEST)
			tiebreaker_hear_owner(t, p.sender, (mono_t){process_now()});
}

int segment_fd(const struct segment *s)
{
	return s->fd;
}

const char *segment_describe_silence(const struct segment *s)
{
	return s->silence;
}

/* ---- before the service runs ---- */

static bool await_packet(struct segment *s, int64_t ms, bool (*matches)(const struct probe_packet *))
{
	int64_t end = process_now() + ms * NS_PER_MS, left_ms;
	struct probe_packet p;

	do {
		left_ms = (end - process_now()) / NS_PER_MS;
		(void)poll(&(struct pollfd){s->fd, POLLIN, 0}, 1, left_ms > 0 ? (int)left_ms : 0);
		for (int i = 0; i < PACKETS_MAX && probe_read(s->fd, s->targets, TARGET_COUNT, &p); i++)
			if (matches(&p))
				return true;
	} while (left_ms > 0);
	return false;
}

bool segment_check(struct segment *s, struct resource_error *ret)
{
	for (int i = 0; i < CHECK_ATTEMPTS; i++) {
		(void)probe_send(s->fd, &s->link, &s->source, &s->targets[TARGET_TIEBREAKER], NULL);
		if (await_packet(s, CHECK_WAIT_MS, is_reply))
			return true;
	}
	return address_refuse(ret, CLI_CONFIG,
		"name another host on the network of the virtual IP, such as its gateway",
		"--tiebreaker %s does not answer %s on %s", s->targets[TARGET_TIEBREAKER].text,
		s->targets->family == AF_INET ? "ARP" : "neighbor discovery", s->interface);
}

static bool is_owners_note(const struct probe_packet *p)
{
	struct tiebreaker_note note;

	return read_note(p, &note) && note.role >= TIEBREAKER_SERVING;
}

bool segment_hears_owner(struct segment *s)
{
	return await_packet(s, TIEBREAKER_ROUND_MS * 3 / 2, is_owners_note);
}

static bool parse_tiebreaker(const char *text, struct vip *ip)
{
	struct in6_addr v6;

	ip->family = strchr(text, ':') ? AF_INET6 : AF_INET;
	ip->size = ip->family == AF_INET ? 4 : 16;
	ip->prefix = 8 * ip->size;
	if (inet_pton(ip->family, text, ip->bytes) != 1)
		return false;
	inet_ntop(ip->family, ip->bytes, ip->text, sizeof(ip->text));
	memcpy(&v6, ip->bytes, sizeof(v6));
	if (ip->family == AF_INET)
		return ip->bytes[0] != 0 && ip->bytes[0] != IN_LOOPBACKNET && ip->bytes[0] < 224;
	return !IN6_IS_ADDR_UNSPECIFIED(&v6) && !IN6_IS_ADDR_LOOPBACK(&v6) && !IN6_IS_ADDR_MULTICAST(&v6);
}

static bool has_prefix(const struct vip *ip, const struct vip *subnet, unsigned bits)
{
	for (unsigned i = 0; i < bits; i++)
		if ((ip->bytes[i / 8] ^ subnet->bytes[i / 8]) & (0x80 >> i % 8))
			return false;
	return true;
}

/* Returns the argument of an --address, or NULL with `ret`. */
static const char *choose_address(const struct definition *d, const struct vip *tiebreaker, struct resource_error *ret)
{
	const char *first = NULL, *in_subnet = NULL;

	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++) {
		struct address_argument a = {0};

		if (r->kind != DEFINITION_ADDRESS || !address_parse(r->argument, &a, ret) ||
			a.ip.family != tiebreaker->family)
			continue;
		if (has_prefix(tiebreaker, &a.ip, 8 * a.ip.size)) {
			(void)address_refuse(ret, CLI_USAGE, "", "--tiebreaker %s is a virtual IP of this service",
				tiebreaker->text);
			return NULL;
		}
		first = first ? first : r->argument;
		if (!in_subnet && has_prefix(tiebreaker, &a.ip, a.ip.prefix))
			in_subnet = r->argument;
	}
	if (!first)
		(void)address_refuse(ret, CLI_USAGE, "", "--tiebreaker %s needs an --address of the same IP version",
			tiebreaker->text);
	return in_subnet ? in_subnet : first;
}

static bool open_segment(struct segment *s, const struct definition *d, struct resource_error *ret)
{
	struct vip *tiebreaker = &s->targets[TARGET_TIEBREAKER];
	struct address_argument address;
	const char *argument;

	if (!parse_tiebreaker(d->tiebreaker, tiebreaker))
		return address_refuse(ret, CLI_USAGE, "",
			"--tiebreaker %.100s: not the IPv4 or IPv6 address of another host, without a prefix",
			d->tiebreaker);
	argument = choose_address(d, tiebreaker, ret);
	if (!argument)
		return false;
	s->requests = link_open();
	if (!s->requests)
		return address_refuse(
			ret, CLI_FAILED, "", "--tiebreaker: cannot open a netlink socket: %s", strerror(errno));
	if (!address_resolve(s->requests, argument, &address, ret))
		return false;
	s->targets[TARGET_ADDRESS] = address.ip;
	memcpy(s->interface, address.interface, sizeof(s->interface));
	resource_format(s->silence, "the tiebreaker %s does not answer on %s", tiebreaker->text, s->interface);
	follow_interface(s);
	if (s->link.index && !s->link.has_neighbors)
		return address_refuse(ret, CLI_CONFIG, "", "--tiebreaker %s: %s has neither ARP nor neighbor discovery",
			tiebreaker->text, s->interface);
	if (s->link.index && s->fd < 0)
		return address_refuse(ret, CLI_FAILED, "", "--tiebreaker %s: cannot open a packet socket on %s",
			tiebreaker->text, s->interface);
	return true;
}

struct segment *segment_new(const struct definition *d, struct resource_error *ret)
{
	struct segment *s = xcalloc(1, sizeof(*s));

	s->fd = -1;
	if (open_segment(s, d, ret))
		return s;
	segment_free(s);
	return NULL;
}

void segment_free(struct segment *s)
{
	if (s && s->fd >= 0)
		close(s->fd);
	if (s && s->requests)
		mnl_socket_close(s->requests);
	free(s);
}

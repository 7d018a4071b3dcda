/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/segment.h"

#include <arpa/inet.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/resource/address/group.h"
#include "proto/base/mem.h"

#define CHECK_ATTEMPTS 8
#define CHECK_WAIT_MS  250
#define RETRY_PARTS    3 /* of a round; a repeated request is shared within one part */

struct segment {
	struct observer *observer;
	struct target *tiebreaker;
	bool has_begun_round;
	char silence[RESOURCE_TEXT_SIZE];
};

void segment_attach(struct segment *s, struct tiebreaker *t)
{
	s->observer->tiebreaker = t;
	s->observer->budget.reserved = TIEBREAKER_PACKETS_MAX;
}

/* An idle round carries no note. The turns pass between the services, so each note would come from a peer that had
 * expired, and its receiver would answer with rounds of its own. The holder is then left with nothing to ask. */
static bool ask_idly(struct observer *o, const struct tiebreaker_decision *d, int64_t period_ms)
{
	const struct evidence *e = &o->noted->evidence;

	if (d->note.role == TIEBREAKER_LEASED)
		return true;
	if (!observer_share_request(o, o->noted, ASK_OWNER, &o->turns[TURN_HOLDER], period_ms))
		return observer_ask(o, o->noted, ASK_OWNER, NULL);
	if (evidence_is_answered(e, e->asked_at)) /* before this process woke */
		tiebreaker_hear_owner(o->tiebreaker, e->owners.at[0], (mono_t){process_now()});
	return true;
}

/* A reply from the tiebreaker moves the deadline, so it is not asked if the last note could not be sent. */
static void ask_tiebreaker(struct segment *s, bool is_idle, int64_t period_ms)
{
	struct observer *o = s->observer;
	struct target *host = s->tiebreaker;

	if (!s->has_begun_round)
		return;
	if (!is_idle || !observer_share_request(o, host, ASK_HOST, &o->turns[TURN_TIEBREAKER], period_ms))
		(void)observer_ask(o, host, ASK_HOST, NULL);
	else if (evidence_is_answered(&host->evidence, host->evidence.asked_at)) /* before this process woke */
		tiebreaker_hear_reply(o->tiebreaker);
}

void segment_send_round(struct segment *s, const struct tiebreaker_decision *d)
{
	struct observer *o = s->observer;
	int64_t round_ms = tiebreaker_round_ms(o->tiebreaker);
	uint8_t note[TIEBREAKER_NOTE_SIZE];

	if (d->kind == TIEBREAKER_ASK_AGAIN) {
		ask_tiebreaker(s, d->is_idle, round_ms / RETRY_PARTS);
		return;
	}
	tiebreaker_set_mac(o->tiebreaker, o->link.mac);
	tiebreaker_encode_note(&d->note, note);
	s->has_begun_round = d->is_idle ? ask_idly(o, d, round_ms) : observer_ask(o, o->noted, ASK_OWNER, note);
	if (d->asks_tiebreaker)
		ask_tiebreaker(s, d->is_idle, round_ms);
}

void segment_receive(struct segment *s)
{
	(void)observer_receive(s->observer);
}

int segment_fd(const struct segment *s)
{
	return s->observer->listeners[s->tiebreaker->ip.family == AF_INET6];
}

const char *segment_describe_silence(const struct segment *s)
{
	return s->silence;
}

/* ---- before the service runs ---- */

/* Returns false once `end` has passed. */
static bool await_packet(const struct segment *s, mono_t end)
{
	int64_t left_ms = mono_since_ms(end, (mono_t){process_now()});

	if (left_ms > 0)
		(void)poll(&(struct pollfd){segment_fd(s), POLLIN, 0}, 1, (int)left_ms);
	return left_ms > 0;
}

bool segment_check(struct segment *s, struct resource_error *ret)
{
	const mono_t start = {process_now()};
	struct target *host = s->tiebreaker;
	bool lacks_source;

	for (int64_t attempt = 1; attempt <= CHECK_ATTEMPTS; attempt++) {
		(void)observer_ask(s->observer, host, ASK_HOST, NULL);
		do {
			segment_receive(s);
			if (evidence_is_answered(&host->evidence, start))
				return true;
		} while (await_packet(s, mono_add_ms(start, attempt * CHECK_WAIT_MS)));
	}
	lacks_source = host->knows_source && host->source.size == 0;
	return address_refuse(ret, CLI_CONFIG, "name another host on the network of the virtual IP, such as its gateway",
		"--tiebreaker %s does not answer %s on %s%s", host->ip.text,
		host->ip.family == AF_INET ? "ARP" : "neighbor discovery", s->observer->interface,
		lacks_source ? ", where this server has no address of its own" : "");
}

bool segment_hears_owner(struct segment *s)
{
	const mono_t end = mono_add_ms((mono_t){process_now()}, TIEBREAKER_ROUND_MS * 3 / 2);

	while (await_packet(s, end))
		if (observer_receive(s->observer))
			return true;
	return false;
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

/* Finds the index of the address that carries the notes. */
static bool choose_address(
	const struct address_group *g, const struct vip *tiebreaker, size_t *ret, struct resource_error *ret_error)
{
	size_t first = g->count, in_subnet = g->count;

	for (size_t i = g->count; i-- > 0;) {
		const struct vip *ip = &g->ips[i];

		if (ip->family != tiebreaker->family)
			continue;
		if (has_prefix(tiebreaker, ip, 8 * ip->size))
			return address_refuse(
				ret_error, CLI_USAGE, "", "--tiebreaker %s is a virtual IP of this service", tiebreaker->text);
		first = i;
		if (has_prefix(tiebreaker, ip, ip->prefix))
			in_subnet = i;
	}
	if (first == g->count)
		return address_refuse(ret_error, CLI_USAGE, "", "--tiebreaker %s needs an --address of the same IP version",
			tiebreaker->text);
	*ret = in_subnet < g->count ? in_subnet : first;
	return true;
}

static bool open_segment(struct segment *s, struct address_group *g, const char *text, struct resource_error *ret)
{
	struct vip ip = {0};
	struct observer *o;
	size_t index = 0;

	if (!parse_tiebreaker(text, &ip))
		return address_refuse(ret, CLI_USAGE, "",
			"--tiebreaker %.100s: not the IPv4 or IPv6 address of another host, without a prefix", text);
	if (!choose_address(g, &ip, &index, ret))
		return false;
	o = s->observer = g->observers[index];
	o->noted = g->targets[index];
	observer_set_host(o, OBSERVER_TIEBREAKER, &ip);
	s->tiebreaker = o->targets[OBSERVER_TIEBREAKER];
	resource_format(s->silence, "the tiebreaker %s does not answer on %s", ip.text, o->interface);
	(void)address_group_survey(g);
	if (o->link.index && !o->link.has_neighbors)
		return address_refuse(ret, CLI_CONFIG, "", "--tiebreaker %s: %s has neither ARP nor neighbor discovery",
			ip.text, o->interface);
	if (o->link.index && !observer_listen(o, ip.family))
		return address_refuse(
			ret, CLI_FAILED, "", "--tiebreaker %s: cannot open a packet socket on %s", ip.text, o->interface);
	return true;
}

struct segment *segment_new(struct address_group *g, const struct definition *d, struct resource_error *ret)
{
	struct segment *s = xcalloc(1, sizeof(*s));

	if (open_segment(s, g, d->tiebreaker, ret))
		return s;
	free(s);
	return NULL;
}

void segment_free(struct segment *s)
{
	free(s);
}

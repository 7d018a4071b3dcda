/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/portmap/portmap.h"

#include <sodium.h>

#include "proto/multi/subnet.h"

void portmap_init(struct portmap *p, const uint8_t secret[PORTMAP_SECRET_BYTES])
{
	*p = (struct portmap){0};
	memcpy(p->secret, secret, sizeof(p->secret));
}

/* Each router and port gets its own nonce, so a nonce seen in one network is useless in another. */
static void derive_nonce(const struct portmap *p, const struct portmap_port *port, uint8_t ret[PORTMAP_NONCE_BYTES])
{
	uint8_t in[3 + sizeof(p->router.ip)] = {port->is_udp, (uint8_t)(port->inside >> 8), (uint8_t)port->inside};
	uint8_t hash[crypto_generichash_BYTES];

	memcpy(in + 3, p->router.ip, sizeof(p->router.ip));
	(void)crypto_generichash(hash, sizeof(hash), in, sizeof(in), p->secret, sizeof(p->secret)); /* valid sizes */
	memcpy(ret, hash, PORTMAP_NONCE_BYTES);
}

static void reschedule_all(struct portmap *p, mono_t now)
{
	for (size_t i = 0; i < p->count; i++) {
		p->ports[i].tries = 0;
		p->ports[i].next = now;
	}
}

void portmap_set_router(struct portmap *p, const struct maddr_ip *router, const struct maddr_ip *client, mono_t now)
{
	if (subnet_is_same_ip(&p->router, router) && subnet_is_same_ip(&p->client, client))
		return;
	p->router = *router;
	p->client = *client;
	p->protocol = PORTMAP_PCP;
	p->has_answered = p->is_silent = false;
	p->silences = 0;
	p->ip = (struct maddr_ip){0};
	p->epoch_at = MONO_ZERO;
	for (size_t i = 0; i < p->count; i++) {
		p->ports[i].outside = (struct maddr_ip){0};
		p->ports[i].refusal = NULL;
	}
	reschedule_all(p, now);
}

static struct portmap_port *find(struct portmap *p, bool is_udp, uint16_t inside)
{
	for (size_t i = 0; i < p->count; i++)
		if (p->ports[i].is_udp == is_udp && p->ports[i].inside == inside)
			return &p->ports[i];
	return NULL;
}

void portmap_set_ports(struct portmap *p, const struct portmap_port *ports, size_t count, mono_t now)
{
	struct portmap fresh = *p;

	fresh.count = 0;
	for (size_t i = 0; i < count && fresh.count < PORTMAP_PORTS_MAX; i++) {
		struct portmap_port *old = find(p, ports[i].is_udp, ports[i].inside), *port = &fresh.ports[fresh.count];

		if (find(&fresh, ports[i].is_udp, ports[i].inside))
			continue;
		fresh.count++;
		if (old) {
			*port = *old;
			continue;
		}
		*port = (struct portmap_port){.is_udp = ports[i].is_udp, .inside = ports[i].inside, .next = now};
	}
	*p = fresh;
}

void portmap_renew(struct portmap *p, mono_t now)
{
	for (size_t i = 0; i < p->count; i++) {
		struct portmap_port *port = &p->ports[i];
		bool is_pending = port->tries > 0 || mono_is_never(port->next);

		if (!port->until.ns || is_pending)
			continue;
		port->next = now;
		p->ip_at = mono_add_ms(now, -PORTMAP_ADDRESS_MS);
	}
}

static void build_request(
	const struct portmap *p, const struct portmap_port *port, uint32_t seconds, struct portmap_request *ret)
{
	*ret = (struct portmap_request){.is_udp = port->is_udp,
		.inside = port->inside,
		.outside = port->outside.family ? port->outside.port : port->inside,
		.seconds = seconds,
		.client = p->client};
	derive_nonce(p, port, ret->nonce);
}

static int64_t get_backoff_ms(unsigned before)
{
	int64_t ms = PORTMAP_BACKOFF_MS;

	while (before-- && ms < PORTMAP_BACKOFF_MS_MAX)
		ms *= 2;
	return ms < PORTMAP_BACKOFF_MS_MAX ? ms : PORTMAP_BACKOFF_MS_MAX;
}

/* Handles a router that does not respond, by trying the next protocol or backing off. Existing mappings stay valid
 * until they expire. */
static void handle_silence(struct portmap *p, mono_t now)
{
	if (p->protocol != PORTMAP_UPNP && !p->has_answered) {
		p->protocol = p->protocol == PORTMAP_PCP ? PORTMAP_NAT_PMP : PORTMAP_UPNP;
		reschedule_all(p, now);
		return;
	}
	p->is_silent = !p->has_answered;
	p->has_answered = false;
	p->protocol = PORTMAP_PCP;
	reschedule_all(p, mono_add_ms(now, get_backoff_ms(p->silences++)));
}

static void expire_mappings(struct portmap *p, mono_t now)
{
	for (size_t i = 0; i < p->count; i++)
		if (p->ports[i].outside.family && mono_reached(p->ports[i].until, now))
			p->ports[i].outside = (struct maddr_ip){0};
}

bool portmap_send(struct portmap *p, struct buf *out, mono_t now)
{
	struct portmap_request r;

	buf_reset(out);
	if (!p->router.family)
		return false;
	expire_mappings(p, now);
	for (size_t i = 0; i < p->count && p->protocol != PORTMAP_UPNP; i++) {
		struct portmap_port *port = &p->ports[i];

		if (!mono_reached(port->next, now))
			continue;
		if (port->tries == PORTMAP_TRIES) {
			handle_silence(p, now);
			return portmap_send(p, out, now); /* continue with the next protocol, if any */
		}
		port->next = mono_add_ms(now, (int64_t)PORTMAP_FIRST_MS << port->tries++);
		/* A NAT-PMP mapping reply does not contain the external address, which may have changed. */
		if (p->protocol == PORTMAP_NAT_PMP &&
			(!p->ip.family || mono_since_ms(now, p->ip_at) >= PORTMAP_ADDRESS_MS)) {
			portmap_put_address(out);
			return true;
		}
		build_request(p, port, PORTMAP_SECONDS, &r);
		portmap_put(out, p->protocol, &r);
		return true;
	}
	return false;
}

/* Detects a router restart, which loses all mappings: its epoch went backwards, or advanced more than an eighth slower
 * than our clock (RFC 6887, 8.5; RFC 6886, 3.6). */
static bool detect_restart(struct portmap *p, uint32_t epoch, mono_t now)
{
	int64_t passed = mono_since_ms(now, p->epoch_at) / 1000;
	bool is_less = p->epoch_at.ns && (int64_t)epoch + 2 < (int64_t)p->epoch + passed - passed / 8;

	p->epoch = epoch;
	p->epoch_at = now;
	return is_less;
}

static void store_mapping(
	struct portmap_port *port, const struct portmap_answer *a, const struct maddr_ip *ip, mono_t now)
{
	int64_t seconds = a->seconds < PORTMAP_SECONDS ? a->seconds : PORTMAP_SECONDS;

	port->outside = *ip;
	port->outside.port = a->outside;
	port->refusal = NULL;
	port->until = mono_add_ms(now, seconds * 1000);
	port->next = mono_add_ms(now, (seconds < PORTMAP_SECONDS_MIN ? PORTMAP_SECONDS_MIN : seconds) * 500);
}

bool portmap_recv(struct portmap *p, struct bytes in, mono_t now)
{
	struct portmap_answer a;
	struct portmap_port *port, before;
	uint8_t nonce[PORTMAP_NONCE_BYTES];

	if (portmap_read(in, &a))
		return false;
	if (a.is_other_version && p->protocol == PORTMAP_PCP && !p->has_answered) {
		p->protocol = PORTMAP_NAT_PMP;
		reschedule_all(p, now);
		return false;
	}
	if (a.protocol != p->protocol || a.is_other_version)
		return false;
	if (a.is_address) {
		if (!a.refusal) {
			p->ip = a.ip;
			p->ip_at = now;
		}
		reschedule_all(p, a.refusal ? mono_add_ms(now, PORTMAP_BACKOFF_MS_MAX) : now);
		return false;
	}
	port = find(p, a.is_udp, a.inside);
	if (!port || !port->tries)
		return false; /* no request is pending */
	derive_nonce(p, port, nonce);
	if (a.protocol == PORTMAP_PCP && memcmp(nonce, a.nonce, sizeof(nonce)) != 0)
		return false;
	before = *port;
	p->has_answered = true;
	p->is_silent = false;
	p->silences = 0;
	port->tries = 0;
	if (a.refusal || !a.outside || !a.seconds) {
		port->refusal = a.refusal ? a.refusal : "the router granted no mapping";
		port->outside = (struct maddr_ip){0};
		port->next = mono_add_ms(now, PORTMAP_BACKOFF_MS_MAX);
	} else {
		store_mapping(port, &a, a.protocol == PORTMAP_PCP ? &a.ip : &p->ip, now);
	}
	if (detect_restart(p, a.epoch, now))
		for (size_t i = 0; i < p->count; i++)
			if (&p->ports[i] != port)
				p->ports[i].next = now;
	return !subnet_is_same_ip(&before.outside, &port->outside) || before.outside.port != port->outside.port ||
	       before.refusal != port->refusal;
}

void portmap_on_port_unreachable(struct portmap *p, mono_t now)
{
	if (p->protocol == PORTMAP_UPNP || p->has_answered)
		return;
	p->protocol = PORTMAP_UPNP;
	reschedule_all(p, now);
}

size_t portmap_begin_upnp(struct portmap *p, struct portmap_upnp_port ret[PORTMAP_PORTS_MAX], mono_t now)
{
	bool is_due = false;

	for (size_t i = 0; p->protocol == PORTMAP_UPNP && i < p->count; i++)
		is_due |= mono_reached(p->ports[i].next, now);
	for (size_t i = 0; is_due && i < p->count; i++) {
		struct portmap_port *port = &p->ports[i];

		port->next = MONO_NEVER; /* until portmap_finish_upnp() */
		ret[i] = (struct portmap_upnp_port){
			port->is_udp, port->inside, port->outside.family ? port->outside.port : port->inside, NULL};
	}
	return is_due ? p->count : 0;
}

bool portmap_finish_upnp(
	struct portmap *p, const struct maddr_ip *ip, const struct portmap_upnp_port *ports, size_t count, mono_t now)
{
	bool has_changed = false;

	if (p->protocol != PORTMAP_UPNP)
		return false; /* the router has changed in the meantime */
	p->has_answered = ip->family != 0;
	if (!p->has_answered) {
		handle_silence(p, now);
		return false;
	}
	p->is_silent = false;
	p->silences = 0;
	reschedule_all(p, now); /* for ports that were not part of this request */
	for (size_t i = 0; i < count; i++) {
		const struct portmap_answer a = {.outside = ports[i].outside, .seconds = PORTMAP_SECONDS};
		struct portmap_port *port = find(p, ports[i].is_udp, ports[i].inside);

		if (!port)
			continue;
		has_changed |= !port->outside.family != (ports[i].refusal != NULL) || port->refusal != ports[i].refusal;
		if (ports[i].refusal) {
			port->refusal = ports[i].refusal;
			port->outside = (struct maddr_ip){0};
			port->next = mono_add_ms(now, PORTMAP_BACKOFF_MS_MAX);
		} else {
			has_changed |= !subnet_is_same_ip(&port->outside, ip) || port->outside.port != a.outside;
			store_mapping(port, &a, ip, now);
		}
	}
	return has_changed;
}

mono_t portmap_deadline(const struct portmap *p)
{
	mono_t soonest = MONO_NEVER;

	for (size_t i = 0; p->router.family && i < p->count; i++)
		soonest = mono_min(soonest, p->ports[i].next);
	return soonest;
}

struct maddr portmap_addr(const struct portmap_port *port)
{
	struct maddr a = MADDR_NONE;

	if (port->outside.family && port->is_udp)
		maddr_from_ip_quic(&port->outside, &a);
	else if (port->outside.family)
		maddr_from_ip_tcp(&port->outside, &a);
	return a;
}

const char *portmap_get_problem(const struct portmap_port *port)
{
	if (port->outside.family && maddr_ip_reach(&port->outside) != MADDR_REACH_PUBLIC)
		return "the router has no public address, which suggests double NAT";
	return port->refusal;
}

bool portmap_put_delete(const struct portmap *p, size_t i, struct buf *out)
{
	struct portmap_request r;

	buf_reset(out);
	if (i >= p->count || !p->ports[i].outside.family || p->protocol == PORTMAP_UPNP)
		return false;
	build_request(p, &p->ports[i], 0, &r);
	portmap_put(out, p->protocol, &r);
	return true;
}

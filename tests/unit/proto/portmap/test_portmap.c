/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include <string.h>

#include "proto/portmap/portmap.h"

static const struct maddr_ip gateway = {.family = 4, .ip = {192, 168, 7, 1}, .port = PORTMAP_ROUTER_PORT};
static const struct maddr_ip client = {.family = 4, .ip = {192, 168, 7, 2}};
static const struct portmap_port wanted[] = {{.is_udp = true, .inside = 4100}, {.inside = 4100}};

/* A simulated router. It is written from the RFCs and does not use our codec, so the two cannot share a bug. */
struct router {
	uint8_t secret[PORTMAP_SECRET_BYTES];
	uint8_t renumbered; /* added to the last byte of the external address */
	struct portmap p;
	mono_t now;
	bool is_mute, speaks_pcp, speaks_pmp;
	uint8_t refuses;      /* result code */
	uint16_t moves_by;    /* offset of the granted external port */
	uint32_t seconds;     /* granted lifetime */
	uint32_t began;       /* boot time in seconds */
	bool speaks_upnp;
	unsigned pcp, pmp, upnp; /* requests received */
	uint8_t last[64];
};

static void put32(uint8_t *to, uint32_t v)
{
	for (int i = 0; i < 4; i++)
		to[i] = (uint8_t)(v >> (24 - 8 * i));
}

static size_t answer(struct router *b, struct bytes q, uint8_t *a)
{
	uint32_t epoch = (uint32_t)(b->now.ns / NS_PER_SEC) - b->began;

	memcpy(b->last, q.at, q.len);
	if (q.at[0] == 2) {
		b->pcp++;
		if (!b->speaks_pcp) {
			memcpy(a, (uint8_t[]){0, 0x81, 0, 1, 0, 0, 0, 0}, 8);
			return b->speaks_pmp ? 8 : 0;
		}
		assert_int_equal(q.len, 60);
		memcpy(a, q.at, 60);
		memset(a + 8, 0, 16);
		a[1] = 0x81;
		a[3] = b->refuses;
		put32(a + 4, b->seconds);
		put32(a + 8, epoch);
		a[42] = (uint8_t)((4100 + b->moves_by) >> 8);
		a[43] = (uint8_t)(4100 + b->moves_by);
		memcpy(a + 44, (uint8_t[]){0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 45, 9, 1, 1}, 16);
		return 60;
	}
	b->pmp++;
	if (!b->speaks_pmp)
		return 0;
	memset(a, 0, 16);
	a[1] = (uint8_t)(0x80 | q.at[1]);
	a[3] = b->refuses;
	put32(a + 4, epoch);
	if (q.at[1] == 0) {
		memcpy(a + 8, (uint8_t[]){45, 9, 1, (uint8_t)(1 + b->renumbered)}, 4);
		return 12;
	}
	assert_int_equal(q.len, 12);
	memcpy(a + 8, q.at + 4, 2);
	a[10] = (uint8_t)((4100 + b->moves_by) >> 8);
	a[11] = (uint8_t)(4100 + b->moves_by);
	put32(a + 12, b->seconds);
	return 16;
}

static void begin(struct router *b)
{
	b->now = t0;
	b->seconds = b->seconds ? b->seconds : PORTMAP_SECONDS;
	portmap_init(&b->p, b->secret);
	portmap_set_ports(&b->p, wanted, 2, t0);
	portmap_set_router(&b->p, &gateway, &client, t0);
}

static void run(struct router *b, int64_t ms)
{
	static const struct maddr_ip outside = {.family = 4, .ip = {45, 9, 1, 1}}, no_router;
	struct portmap_upnp_port ports[PORTMAP_PORTS_MAX];
	mono_t end = mono_add_ms(b->now, ms);
	size_t count;
	struct buf out = BUF_INIT;
	uint8_t a[64];
	size_t len;

	for (;;) {
		while (portmap_send(&b->p, &out, b->now)) {
			len = b->is_mute ? 0 : answer(b, buf_bytes(&out), a);
			if (len)
				(void)portmap_recv(&b->p, bytes_of(a, len), b->now);
		}
		count = portmap_begin_upnp(&b->p, ports, b->now);
		for (size_t i = 0; i < count; i++)
			ports[i].outside = (uint16_t)(ports[i].outside + b->moves_by);
		if (count) {
			b->upnp++;
			(void)portmap_finish_upnp(&b->p, b->speaks_upnp ? &outside : &no_router, ports, count, b->now);
			continue;
		}
		if (!mono_reached(portmap_deadline(&b->p), end))
			break;
		b->now = portmap_deadline(&b->p);
	}
	b->now = end;
	buf_deinit(&out);
}

static void assert_mapped(const struct router *b, uint16_t port)
{
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(b->p.ports[i].outside.port, port);
		assert_memory_equal(b->p.ports[i].outside.ip, ((uint8_t[]){45, 9, 1, 1}), 4);
	}
}

static void pcp_maps_both_ports_and_renews_at_half_the_lifetime(void **state)
{
	struct router b = {.speaks_pcp = true};

	(void)state;
	begin(&b);
	run(&b, 1000);
	assert_mapped(&b, 4100);
	assert_int_equal(b.pcp, 2);
	run(&b, PORTMAP_SECONDS * 500);
	assert_int_equal(b.pcp, 4);
	run(&b, 24 * 3600 * 1000);
	assert_mapped(&b, 4100);
	assert_int_equal(b.pmp, 0);
}

static void an_older_router_is_asked_with_nat_pmp(void **state)
{
	struct router b = {.speaks_pmp = true, .moves_by = 7};

	(void)state;
	begin(&b);
	run(&b, 1000);
	assert_mapped(&b, 4107);
	assert_int_equal(b.p.protocol, PORTMAP_NAT_PMP);
}

static void a_silent_router_causes_a_backoff(void **state)
{
	struct router b = {.is_mute = true};

	(void)state;
	begin(&b);
	run(&b, 20000);
	assert_true(b.p.is_silent);
	assert_true(mono_since_ms(portmap_deadline(&b.p), b.now) > PORTMAP_BACKOFF_MS - 20000);
	run(&b, 24 * 3600 * 1000);
	assert_true(b.upnp > 90 && b.upnp < 105); /* about four per hour at the maximum backoff */
	b.is_mute = false;
	b.speaks_pcp = true;
	run(&b, PORTMAP_BACKOFF_MS_MAX);
	assert_mapped(&b, 4100);
	assert_false(b.p.is_silent);
}

static void upnp_is_tried_last_and_then_kept(void **state)
{
	struct router b = {.is_mute = true, .speaks_upnp = true};

	(void)state;
	begin(&b);
	run(&b, 20000);
	assert_mapped(&b, 4100);
	assert_int_equal(b.p.protocol, PORTMAP_UPNP);
	assert_int_equal(b.upnp, 1);
	run(&b, PORTMAP_SECONDS * 500);
	assert_int_equal(b.upnp, 2);
	assert_mapped(&b, 4100);
	b.speaks_upnp = false;
	run(&b, 2 * PORTMAP_SECONDS * INT64_C(1000));
	assert_int_equal(b.p.ports[0].outside.family, 0);
}

static void port_unreachable_switches_to_upnp_at_once(void **state)
{
	struct router b = {.is_mute = true, .speaks_upnp = true};

	(void)state;
	begin(&b);
	run(&b, 1);
	portmap_on_port_unreachable(&b.p, b.now);
	run(&b, 1);
	assert_mapped(&b, 4100);
	/* A forgeable ICMP error is ignored once the router has responded. */
	b = (struct router){.speaks_pcp = true};
	begin(&b);
	run(&b, 1);
	portmap_on_port_unreachable(&b.p, b.now);
	assert_int_equal(b.p.protocol, PORTMAP_PCP);
}

static void a_refusal_is_kept_with_its_reason(void **state)
{
	struct router b = {.speaks_pcp = true, .refuses = 2};

	(void)state;
	begin(&b);
	run(&b, 60000);
	assert_int_equal(b.p.ports[0].outside.family, 0);
	assert_string_equal(b.p.ports[0].refusal, "not allowed");
	assert_int_equal(b.pcp, 2);
}

static void mappings_are_renewed_after_a_router_restart(void **state)
{
	struct router b = {.speaks_pcp = true};

	(void)state;
	begin(&b);
	run(&b, PORTMAP_SECONDS * 400);
	assert_int_equal(b.pcp, 2);
	b.began = (uint32_t)(b.now.ns / NS_PER_SEC); /* the next renewal reveals the restart */
	run(&b, PORTMAP_SECONDS * 101);
	assert_int_equal(b.pcp, 4);
}

/* A restarting router loses its mappings, so the first retry must come soon. */
static void a_briefly_silent_router_is_retried_soon(void **state)
{
	struct router b = {.speaks_pcp = true};

	(void)state;
	begin(&b);
	run(&b, PORTMAP_SECONDS * 499);
	b.is_mute = true;
	run(&b, 30000);
	b.is_mute = false;
	b.pcp = 0;
	run(&b, PORTMAP_BACKOFF_MS);
	assert_int_equal(b.pcp, 2);
	assert_mapped(&b, 4100);
}

/* With double NAT, the mapped port is only reachable from the outer router's network. */
static void a_mapping_without_a_public_address_is_a_problem(void **state)
{
	struct portmap_port port = {.inside = 4100, .outside = {.family = 4, .ip = {45, 9, 1, 1}, .port = 4107}};
	struct maddr a = portmap_addr(&port);
	char text[MADDR_TEXT_MAX + 1];

	(void)state;
	assert_string_equal(maddr_text(&a, text), "/ip4/45.9.1.1/tcp/4107");
	assert_null(portmap_get_problem(&port));
	port.outside.ip[0] = 10;
	assert_non_null(portmap_get_problem(&port));
	port = (struct portmap_port){.inside = 4100, .refusal = "not allowed"};
	a = portmap_addr(&port);
	assert_int_equal(a.len, 0);
	assert_string_equal(portmap_get_problem(&port), "not allowed");
}

static void a_mapping_expires_unless_renewed(void **state)
{
	struct router b = {.speaks_pcp = true};

	(void)state;
	begin(&b);
	run(&b, 1000);
	b.is_mute = true;
	run(&b, PORTMAP_SECONDS * INT64_C(1000) + PORTMAP_BACKOFF_MS_MAX);
	assert_int_equal(b.p.ports[0].outside.family, 0);
}

static void unsolicited_responses_are_ignored(void **state)
{
	struct router b = {.speaks_pcp = true};
	struct buf out = BUF_INIT;
	uint8_t a[64];

	(void)state;
	begin(&b);
	assert_true(portmap_send(&b.p, &out, b.now));
	assert_int_equal(answer(&b, buf_bytes(&out), a), 60);
	a[24] ^= 1; /* a wrong nonce */
	assert_false(portmap_recv(&b.p, bytes_of(a, 60), b.now));
	a[24] ^= 1;
	for (size_t len = 0; len < 60; len++)
		assert_false(portmap_recv(&b.p, bytes_of(a, len), b.now));
	assert_true(portmap_recv(&b.p, bytes_of(a, 60), b.now));
	assert_false(portmap_recv(&b.p, bytes_of(a, 60), b.now)); /* a duplicate */
	buf_deinit(&out);
}

static void each_mapping_can_be_deleted(void **state)
{
	struct router b = {.speaks_pcp = true};
	struct buf out = BUF_INIT;

	(void)state;
	begin(&b);
	assert_false(portmap_put_delete(&b.p, 0, &out));
	run(&b, 1000);
	for (size_t i = 0; i < 2; i++) {
		assert_true(portmap_put_delete(&b.p, i, &out));
		assert_memory_equal(out.data + 4, "\0\0\0\0", 4);
	}
	assert_memory_equal(out.data + 24, b.last + 24, PORTMAP_NONCE_BYTES);
	assert_false(portmap_put_delete(&b.p, 2, &out));
	buf_deinit(&out);
}

static void the_pcp_nonce_is_the_same_after_a_restart_and_differs_between_nodes(void **state)
{
	struct router first = {.speaks_pcp = true}, restarted = first, other = {.speaks_pcp = true, .secret = {1}};
	struct router *boxes[] = {&first, &restarted, &other};

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		begin(boxes[i]);
		run(boxes[i], 1000);
	}
	assert_memory_equal(first.last + 24, restarted.last + 24, PORTMAP_NONCE_BYTES);
	assert_memory_not_equal(first.last + 24, other.last + 24, PORTMAP_NONCE_BYTES);
}

static void a_new_external_address_is_noticed_at_the_next_nat_pmp_renewal(void **state)
{
	struct router b = {.speaks_pmp = true};

	(void)state;
	begin(&b);
	run(&b, 1000);
	assert_mapped(&b, 4100);
	b.renumbered = 1;
	run(&b, PORTMAP_SECONDS * 500);
	assert_int_equal(b.p.ports[0].outside.ip[3], 2);
	assert_int_equal(b.p.ports[1].outside.ip[3], 2);
}

static void a_new_external_address_is_reported_under_upnp(void **state)
{
	struct router b = {.is_mute = true, .speaks_upnp = true};
	struct portmap_upnp_port given = {.inside = 4100, .outside = 4100};
	struct maddr_ip outside = {.family = 4, .ip = {45, 9, 1, 1}};

	(void)state;
	begin(&b);
	run(&b, 20000);
	assert_false(portmap_finish_upnp(&b.p, &outside, &given, 1, b.now));
	outside.ip[3] = 2;
	assert_true(portmap_finish_upnp(&b.p, &outside, &given, 1, b.now));
	given.outside++;
	assert_true(portmap_finish_upnp(&b.p, &outside, &given, 1, b.now));
}

static void only_granted_mappings_are_renewed_on_request(void **state)
{
	struct router b = {.speaks_pmp = true}, mute = {.is_mute = true};

	(void)state;
	begin(&b);
	run(&b, 1000);
	b.renumbered = 1;
	portmap_renew(&b.p, b.now);
	run(&b, 1000);
	assert_int_equal(b.p.ports[0].outside.ip[3], 2);
	assert_int_equal(b.p.ports[1].outside.ip[3], 2);

	begin(&mute);
	run(&mute, 30000);
	portmap_renew(&mute.p, mute.now);
	assert_true(mono_since_ms(portmap_deadline(&mute.p), mute.now) > 30000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(pcp_maps_both_ports_and_renews_at_half_the_lifetime),
		cmocka_unit_test(an_older_router_is_asked_with_nat_pmp),
		cmocka_unit_test(a_silent_router_causes_a_backoff),
		cmocka_unit_test(upnp_is_tried_last_and_then_kept),
		cmocka_unit_test(port_unreachable_switches_to_upnp_at_once),
		cmocka_unit_test(a_refusal_is_kept_with_its_reason),
		cmocka_unit_test(mappings_are_renewed_after_a_router_restart),
		cmocka_unit_test(a_briefly_silent_router_is_retried_soon),
		cmocka_unit_test(a_mapping_without_a_public_address_is_a_problem),
		cmocka_unit_test(a_mapping_expires_unless_renewed),
		cmocka_unit_test(unsolicited_responses_are_ignored),
		cmocka_unit_test(each_mapping_can_be_deleted),
		cmocka_unit_test(the_pcp_nonce_is_the_same_after_a_restart_and_differs_between_nodes),
		cmocka_unit_test(a_new_external_address_is_noticed_at_the_next_nat_pmp_renewal),
		cmocka_unit_test(a_new_external_address_is_reported_under_upnp),
		cmocka_unit_test(only_granted_mappings_are_renewed_on_request),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

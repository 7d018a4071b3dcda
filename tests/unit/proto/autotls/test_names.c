/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the DNS names of AutoTLS. */
#include <stdio.h>
#include <string.h>

#include "proto/autotls/names.h"
#include "proto/multi/ip.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/vectors.h"

static struct maddr_ip ip_of(const char *text)
{
	struct maddr_ip ip = {.family = 4};

	if (!ip4_parse(bytes_str(text), ip.ip)) {
		ip.family = 6;
		assert_that(ip6_parse(bytes_str(text), ip.ip), text);
	}
	return ip;
}

static void labels_match_the_vectors(void **state)
{
	const json_t *v;
	char label[AUTOTLS_LABEL_SIZE];
	size_t i;

	(void)state;
	json_array_foreach(vectors_list("autotls", "ip_labels"), i, v)
	{
		struct maddr_ip ip = ip_of(vectors_text(v, "ip"));

		assert_string_equal(autotls_label(&ip, label), vectors_text(v, "label"));
	}
}

static void an_ipv4_mapped_address_has_no_label(void **state)
{
	struct maddr_ip ip = ip_of("::ffff:1.2.3.4");
	char label[AUTOTLS_LABEL_SIZE];

	(void)state;
	assert_string_equal(autotls_label(&ip, label), "");
}

static void the_longest_label_fits(void **state)
{
	struct maddr_ip ip = ip_of("1111:2222:3333:4444:5555:6666:7777:8888");
	char label[AUTOTLS_LABEL_SIZE];

	(void)state;
	assert_string_equal(autotls_label(&ip, label), "1111-2222-3333-4444-5555-6666-7777-8888");
}

static void the_zone_uses_the_brokers_domain(void **state)
{
	const json_t *v = json_object_get(vectors_group("autotls"), "peer_label");
	char zone[AUTOTLS_NAME_SIZE], want[AUTOTLS_NAME_SIZE + 2], long_host[260];
	struct peer_id peer;

	(void)state;
	assert_ok(peer_id_parse(bytes_str(vectors_text(v, "peer_id")), &peer));
	assert_ok(autotls_zone(&peer, "registration.libp2p.direct", zone));
	(void)snprintf(want, sizeof(want), "*.%s", zone);
	assert_string_equal(want, vectors_text(vectors_group("autotls"), "certificate_name"));
	assert_err(autotls_zone(&peer, "localhost", zone), P2P_ERR_INVALID);
	assert_err(autotls_zone(&peer, "localhost.", zone), P2P_ERR_INVALID);
	memset(long_host, 'a', sizeof(long_host));
	long_host[1] = '.';
	long_host[200] = '\0';
	assert_err(autotls_zone(&peer, long_host, zone), P2P_ERR_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(labels_match_the_vectors),
		cmocka_unit_test(an_ipv4_mapped_address_has_no_label),
		cmocka_unit_test(the_longest_label_fits),
		cmocka_unit_test(the_zone_uses_the_brokers_domain),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

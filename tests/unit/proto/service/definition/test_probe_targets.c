/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/probe_targets.h"

#include <stdio.h>
#include <string.h>

#include "proto/multi/ip.h"
#include "tests/lib/p2ptest.h"

static struct probe_host host;
static struct probe_targets ports;
static struct probe_seen seen;
static struct definition d;

static void add(struct probe_addresses *list, const char *text, unsigned interface)
{
	assert_true(subnet_parse(bytes_str(text), &list->at[list->count].net));
	list->at[list->count++].interface = interface;
}

static struct maddr_ip at(const char *text, uint16_t port)
{
	struct maddr_ip ip;

	assert_true(ip_parse(bytes_str(text), &ip));
	ip.port = port;
	return ip;
}

static int set_up(void **state)
{
	(void)state;
	host = (struct probe_host){0};
	ports = (struct probe_targets){0};
	seen = (struct probe_seen){0};
	d = (struct definition){0};
	add(&host.own, "192.0.2.1/24", 1);
	add(&host.own, "2001:db8::1/128", 1);
	add(&host.own, "10.0.0.1/24", 2);
	return 0;
}

static const char *list(void)
{
	const struct probe_targets targets = probe_list_targets(&d, &host, &ports, &seen);
	static char text[1024];
	int len = 0;

	text[0] = '\0';
	for (const struct probe_target *t = targets.at; t < targets.at + targets.count; t++)
		len += snprintf(text + len, sizeof(text) - (size_t)len, "%s %u%s%s%s%s%s; ", t->ip, t->port,
			t->is_explicit ? " explicit" : "", t->runs_everywhere ? " everywhere" : "",
			t->opens_late ? " late" : "", t->is_routed ? " routed" : "", t->is_seen ? " seen" : "");
	return text;
}

static void a_port_is_probed_once_in_each_network(void **state)
{
	(void)state;
	add(&host.virtual, "192.0.2.10/24", 1);
	add(&host.virtual, "192.0.2.11/32", 1);
	add(&host.virtual, "10.0.0.10/32", 2);
	add(&host.virtual, "2001:db8::a/64", 1);
	add(&host.virtual, "198.51.100.1/32", 1);
	add(&host.virtual, "203.0.113.1/32", 1);
	add(&host.virtual, "10.1.0.10/24", 2);
	probe_add_port(&ports, &d, NULL, 80, false);
	assert_string_equal(list(), "192.0.2.10 80; 2001:db8::a 80; 10.0.0.10 80; "
				    "198.51.100.1 80 routed; 10.1.0.10 80; ");
	for (uint16_t port = 81; port <= 83; port++)
		probe_add_port(&ports, &d, NULL, port, false);
	assert_non_null(strstr(list(), "2001:db8::a 83"));
	assert_null(strstr(list(), "10.0.0.10"));
}

static void a_check_of_a_virtual_ip_says_nothing_about_standbys(void **state)
{
	(void)state;
	add(&host.virtual, "192.0.2.10/24", 1);
	add(&host.virtual, "192.0.2.11/24", 1);
	add(&host.virtual, "10.0.0.10/24", 2);
	probe_add_port(&ports, &d, "192.0.2.11", 80, true);
	assert_string_equal(list(), "192.0.2.11 80; 10.0.0.10 80; ");
}

static void the_option_replaces_the_other_ports(void **state)
{
	(void)state;
	d = (struct definition){.probe = "6379,80", .on_change = "role"};
	assert_null(probe_parse_ports(&d, &ports));
	probe_add_port(&ports, &d, NULL, 6379, true);
	probe_add_port(&ports, &d, NULL, 81, true);
	assert_string_equal(list(), " 6379 explicit everywhere late routed;  80 explicit routed; ");
	ports.count = 1;
	add(&host.virtual, "192.0.2.10/24", 1);
	add(&host.virtual, "10.0.0.10/24", 2);
	seen = (struct probe_seen){{{at("192.0.2.10", 443), 1, true}}, 1};
	assert_string_equal(list(), "192.0.2.10 6379 explicit everywhere late; 10.0.0.10 6379 everywhere late; ");
}

static bool is_new(const char *local, uint16_t port, const char *remote)
{
	const struct maddr_ip a = at(local, port), b = at(remote, 0);

	return probe_is_new_client(&host, &seen, &a, &b);
}

static void a_port_of_clients_needs_a_lasting_listener(void **state)
{
	(void)state;
	add(&host.virtual, "192.0.2.10/24", 1);
	add(&host.virtual, "192.0.2.11/24", 1);
	assert_true(is_new("192.0.2.11", 443, "192.0.2.99"));
	assert_false(is_new("192.0.2.1", 443, "192.0.2.99"));
	assert_false(is_new("192.0.2.11", 443, "192.0.2.1"));
	assert_false(is_new("192.0.2.11", 443, "192.0.2.11"));
	assert_false(is_new("192.0.2.11", 40000, "192.0.2.99"));
	probe_note_listener(&seen, at("192.0.2.11", 443), 1);
	assert_false(is_new("192.0.2.10", 443, "192.0.2.99"));
	probe_note_listener(&seen, at("192.0.2.11", 443), 2);
	assert_string_equal(list(), "");
	probe_note_listener(&seen, at("192.0.2.11", 443), 2);
	probe_note_listener(&seen, at("192.0.2.11", 443), 3);
	assert_string_equal(list(), "192.0.2.11 443 everywhere seen; ");
	probe_note_listener(&seen, at("192.0.2.11", 443), 0);
	assert_string_equal(list(), "");
}

static void only_the_addresses_of_the_service_can_be_named(void **state)
{
	static const char *const cases[][2] = {{"off"}, {"1,2,3,4,1"}, {"192.0.2.11:80,[2001:DB8::a]:80"},
		{"1,2,3,4,192.0.2.11:80", "more than 8"}, {"192.0.2.1:80", "only a virtual IP"},
		{"example.org:80", "must be"}, {"192.0.2.10", "must be"}, {"0", "must be"}, {"65536", "must be"},
		{"80,", "must be"}, {"off,80", "must be"}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct definition_option options[] = {{"address", "192.0.2.10/24"},
			{"address", "192.0.2.11/24@eth0"}, {"address", "2001:db8::a/64"}, {"probe", cases[i][0]}};
		struct definition_error error = {""};

		if (definition_apply(NULL, &(struct definition_edit){options, 4, NULL, 0}, &d, &error)) {
			assert_non_null(cases[i][1]);
			assert_non_null(strstr(error.text, cases[i][1]));
			continue;
		}
		assert_null(cases[i][1]);
		definition_deinit(&d);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_port_is_probed_once_in_each_network, set_up),
		cmocka_unit_test_setup(a_check_of_a_virtual_ip_says_nothing_about_standbys, set_up),
		cmocka_unit_test_setup(the_option_replaces_the_other_ports, set_up),
		cmocka_unit_test_setup(a_port_of_clients_needs_a_lasting_listener, set_up),
		cmocka_unit_test_setup(only_the_addresses_of_the_service_can_be_named, set_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The targets of real plans, in a network namespace of the test. 198.51.100.0/24 and fd01::/64 stand for other hosts.
 */
#include "cli/supervisor/targets.h"

#include <netdb.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/plan_private.h"
#include "proto/service/postgres/status.h"
#include "tests/lib/abilities.h"
#include "tests/lib/p2ptest.h"

#define ADDRESSES "{\"address\":\"192.0.2.10/24\"},{\"address\":\"fd00::10/64\"}"

static struct plan plan;
static struct targets targets;

static void run(const char *script)
{
	assert_int_equal(child_run((char *[]){"/bin/sh", "-ec", (char *)script, NULL}, 60000).code, 0);
}

static void begin(const char *json)
{
	struct definition_error error;
	static struct cli cli;

	require_ability("netns");
	require_ability("ipv6");
	assert_int_equal(unshare(CLONE_NEWNET), 0);
	run("ip link set lo up; ip link add eth0 type veth peer name eth1; ip link set eth0 up; ip link set eth1 up;"
	    "ip address add 192.0.2.77/32 dev eth0 valid_lft 999 preferred_lft 0; ip address add 192.0.2.1/24 dev eth0;"
	    "ip address add fd00::1/64 dev eth0 nodad; ip address add fd00::77 dev eth0 nodad valid_lft 999 "
	    "preferred_lft 0;"
	    "ip route add local 198.51.100.0/24 dev lo; ip route add local fd01::/64 dev lo");
	plan = (struct plan){.name = "web", .hash = "1"};
	if (definition_parse(bytes_str(json), &plan.definition, &error))
		fail_msg("%s", error.text);
	plan_init_context(&plan, false, false);
	if (!plan_add_resources(&plan, &cli, &plan.error) || !plan_add_checks(&plan, &plan.error))
		fail_msg("%s", plan.error.message);
	targets_init(&targets, "/nonexistent");
}

static void end(void)
{
	targets_deinit(&targets);
	plan_deinit(&plan);
}

static const char *refresh(bool is_running)
{
	static char text[1024];
	int len = 0;

	targets.due_at = 0;
	do
		targets_update(&targets, &plan, is_running);
	while (targets.is_scanning && poll(NULL, 0, 1) == 0);
	text[0] = '\0';
	for (const struct probe_target *t = targets.list.at; t < targets.list.at + targets.list.count; t++)
		len += snprintf(text + len, sizeof(text) - (size_t)len, "%s %u%s%s; ", t->ip, t->port,
			t->runs_everywhere ? " everywhere" : "", t->is_seen ? " seen" : "");
	return text;
}

/* Listens, or with `to` connects from `ip`. */
static int open_socket(const char *ip, const char *to, const char *port)
{
	const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
	struct addrinfo *a;
	int fd;

	assert_int_equal(getaddrinfo(ip, to ? "0" : port, &hints, &a), 0);
	fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &(int){1}, sizeof(int)), 0);
	assert_int_equal(bind(fd, a->ai_addr, a->ai_addrlen), 0);
	freeaddrinfo(a);
	assert_int_equal(getaddrinfo(to ? to : ip, port, &hints, &a), 0);
	assert_int_equal(to ? connect(fd, a->ai_addr, a->ai_addrlen) : listen(fd, 8), 0);
	freeaddrinfo(a);
	return fd;
}

static void a_required_check_shows_that_standbys_listen(void **state)
{
	(void)state;
	begin("{\"resources\":[" ADDRESSES "],\"require\":[\"tcp://127.0.0.1:6379\"],\"on_change\":\"true\","
	      "\"check\":[\"true\",\"http://192.0.2.99/\"]}");
	assert_string_equal(refresh(false), "192.0.2.10 6379 everywhere; fd00::10 6379 everywhere; ");
	end();
}

static void a_dependency_of_a_command_is_no_target_but_a_database_is(void **state)
{
	struct resource database = {.copy = &(struct pg_status){.port = 5433}};

	(void)state;
	begin("{\"resources\":[{\"address\":\"192.0.2.10/24\"},{\"command\":[\"true\"]}],\"check\":[\"http://127.0.0.1/"
	      "\"],"
	      "\"require\":[\"tcp://127.0.0.1:6379\"],\"ready\":[\"tcp://127.0.0.1:3306\"]}");
	assert_string_equal(refresh(false), "192.0.2.10 80; ");
	plan.ranker = &database;
	(void)refresh(false);
	plan.ranker = NULL;
	assert_string_equal(refresh(false), "192.0.2.10 80; 192.0.2.10 5433 everywhere; ");
	end();
}

static void the_holder_learns_the_ports_of_its_clients(void **state)
{
	static const char both[] = "192.0.2.10 443 everywhere seen; fd00::10 25 everywhere seen; ";
	int web, mail, client;

	(void)state;
	begin("{\"resources\":[" ADDRESSES "]}");
	run("ip address add 192.0.2.10 dev eth0 valid_lft 999 preferred_lft 0;"
	    "ip address add fd00::10 dev eth0 nodad valid_lft 999 preferred_lft 0");
	web = open_socket("::", NULL, "443");
	mail = open_socket("fd00::10", NULL, "25");
	(void)open_socket("0.0.0.0", NULL, "23");
	(void)open_socket("0.0.0.0", NULL, "4100");
	(void)open_socket("198.51.100.1", "192.0.2.1", "23");
	(void)open_socket("192.0.2.1", "192.0.2.10", "23");
	(void)open_socket("0.0.0.0", NULL, "22");
	(void)open_socket("198.51.100.1", "192.0.2.10", "22");
	(void)open_socket("198.51.100.1", "192.0.2.10", "4100");
	client = open_socket("198.51.100.1", "192.0.2.10", "443");
	close(accept(web, NULL, NULL)); /* which leaves only TIME_WAIT */
	close(client);
	assert_string_equal(refresh(true), "");
	(void)open_socket("fd01::1", "fd00::10", "25");
	assert_string_equal(refresh(true), "192.0.2.10 443 everywhere seen; ");
	assert_string_equal(refresh(true), both);
	close(mail);
	assert_string_equal(refresh(false), both);
	assert_string_equal(refresh(true), "192.0.2.10 443 everywhere seen; ");
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_required_check_shows_that_standbys_listen),
		cmocka_unit_test(a_dependency_of_a_command_is_no_target_but_a_database_is),
		cmocka_unit_test(the_holder_learns_the_ports_of_its_clients),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include <stdio.h>

#include "cli/process/container.h"

static const struct {
	enum container_place place;
	const char *line;
} commands[] = {
	{CONTAINER_NONE, ""},
	{CONTAINER_NONE, "/usr/sbin/dockerd -H fd://"},
	{CONTAINER_NONE, "runner --executor docker run"},
	{CONTAINER_NONE, "docker exec app run"},
	{CONTAINER_NONE, "sh -c cd /srv/docker && ./app start"},
	{CONTAINER_INSIDE, "/usr/bin/podman run --name=a --cidfile=/run/a.cid --replace --rm --cgroups=split -d a"},
	{CONTAINER_INSIDE, "podman --log-level info container run --cgroups split a"},
	{CONTAINER_IN_SLICE, "docker run --cgroup-parent a.slice a"},
	{CONTAINER_OUTSIDE, "docker run --cgroup-parent=a.service a"},
	{CONTAINER_OUTSIDE, "docker run --cgroup-parent"},
	{CONTAINER_OUTSIDE, "docker -H ssh://other run --cgroup-parent=a.slice a"},
	{CONTAINER_OUTSIDE, "sh -c docker run --cgroup-parent=a.slice a; docker run --cgroup-parent=b.slice b"},
	{CONTAINER_OUTSIDE, "podman run --cgroups=split --cgroups=no-conmon a"},
	{CONTAINER_OUTSIDE, "podman --remote run --cgroups=split a"},
	{CONTAINER_OUTSIDE, "podman run $OPTIONS a"},
	{CONTAINER_OUTSIDE, "podman pod start a"},
	{CONTAINER_OUTSIDE, "podman kube play a.yaml"},
	{CONTAINER_OUTSIDE, "docker start -a a"},
	{CONTAINER_OUTSIDE, "docker compose -f /srv/a.yaml up -d"},
	{CONTAINER_OUTSIDE, "/usr/bin/env A=b /usr/local/bin/docker-compose up"},
	{CONTAINER_OUTSIDE, "nerdctl run a"},
};
#define COMMAND_COUNT (sizeof(commands) / sizeof(commands[0]))

static void the_least_safe_container_of_any_two_commands_counts(void **state)
{
	(void)state;
	for (size_t i = 0; i < COMMAND_COUNT; i++)
		for (size_t k = 0; k < COMMAND_COUNT; k++) {
			struct container c = {0};

			container_scan(&c, commands[i].line);
			assert_int_equal(c.place, commands[i].place);
			container_scan(&c, commands[k].line);
			assert_int_equal(c.place, commands[i > k ? i : k].place);
		}
}

static void no_command_of_a_shell_script_hides_an_unsafe_one(void **state)
{
	char line[512];

	(void)state;
	for (size_t i = 0; i < COMMAND_COUNT; i++)
		for (size_t k = 0; k < COMMAND_COUNT; k++) {
			struct container c = {0};

			if (commands[i > k ? i : k].place != CONTAINER_OUTSIDE)
				continue;
			(void)snprintf(line, sizeof(line), "/bin/sh -c %s&&exec %s", commands[i].line, commands[k].line);
			container_scan(&c, line);
			assert_int_equal(c.place, CONTAINER_OUTSIDE);
		}
}

static void work_that_a_manager_does_escapes(void **state)
{
	static const struct {
		bool escapes;
		char *argv[5];
	} cases[] = {
		{true, {"systemctl", "start", "backup.service"}},
		{true, {"/bin/systemctl", "--wait", "start", "backup"}},
		{true, {"sudo", "systemctl", "start", "backup"}},
		{true, {"service", "backup", "start"}},
		{true, {"systemd-run", "--wait", "backup"}},
		{true, {"docker", "exec", "db", "pg_dump"}},
		{true, {"sh", "-c", "docker compose exec db pg_dump | gzip"}},
		{false, {"systemctl", "restart", "start"}},
		{false, {"systemctl", "reboot"}},
		{false, {"sh", "-c", "systemctl stop app; upgrade; systemctl start app"}},
		{false, {"sh", "-c", "docker ps; exec backup"}},
		{false, {"echo", "systemd-run"}},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(container_find_escape(cases[i].argv) != NULL, cases[i].escapes);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(work_that_a_manager_does_escapes),
		cmocka_unit_test(the_least_safe_container_of_any_two_commands_counts),
		cmocka_unit_test(no_command_of_a_shell_script_hides_an_unsafe_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

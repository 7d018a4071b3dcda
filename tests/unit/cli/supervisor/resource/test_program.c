/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/program.h"

#include <stdio.h>
#include <string.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/tempdir.h"

static struct tempdir dir;
static struct program_scope scope;
static char search_path[PATH_MAX];

static void write_program(const char *name, const char *text)
{
	tempdir_write(tempdir_path(&dir, name), text, 0755);
}

static const char *find(const char *const *argv)
{
	static char missing[RESOURCE_TEXT_SIZE];

	return program_find_missing(argv, &scope, missing) ? missing : "";
}

#define expect(missing, ...) assert_string_equal(find((const char *[]){__VA_ARGS__, NULL}), missing)

static int set_up(void **state)
{
	(void)state;
	tempdir_make(&dir);
	(void)snprintf(search_path, sizeof(search_path), "%s:/usr/bin:/bin", dir.path);
	scope = (struct program_scope){.path = search_path, .dir = dir.path};
	write_program("python3.11", "");
	write_program("node", "");
	write_program("java", "");
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	tempdir_remove(&dir);
	return 0;
}

static void the_interpreter_of_a_script_is_needed(void **state)
{
	static const char *const lines[][2] = {{"#!/bin/sh -e\n", ""}, {"#! /absent\n", "/absent"},
		{"#!/bin/sh\r\n", "/bin/sh\r"}, {"#!/usr/bin/env absent\n", "absent"}, {"#!/usr/bin/env sh\n", ""},
		{"#!/usr/bin/env -S A=b absent -x\n", "absent"}, {"#!/usr/bin/env -S PATH=/opt absent\n", ""},
		{"#!/usr/bin/env -u absent sh\n", ""}, {"#!/usr/bin/env app\n", ""}, {"#!", ""}};

	(void)state;
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		write_program("app", lines[i][0]);
		expect(lines[i][1], "app");
		expect(lines[i][1], "./app");
	}
}

static void the_script_of_an_interpreter_is_needed(void **state)
{
	(void)state;
	expect("/absent/app.py", "python3.11", "/absent/app.py");
	expect("app.py", "env", "A=b", "python3.11", "-u", "app.py");
	expect("app.js", "node", "app.js");
	expect("app.jar", "java", "-jar", "app.jar");
	write_program("app.py", "#!/absent\n");
	expect("", "python3.11", "app.py");
}

static void what_cannot_be_known_counts_as_present(void **state)
{
	(void)state;
	expect("", "sh");
	expect("", "sh", "-c", "/absent");
	expect("", "sh", "$SCRIPT");
	expect("", "sh", "/run/absent");
	expect("", "node", "index");
	expect("", "cat", "/absent");
	expect("absent", "absent");
	scope = (struct program_scope){.may_be_supplied = true};
	expect("", "absent", "app.py");
	expect("", "/bin/sh", "app.sh");
	expect("", "/bin/sh", "/absent/app.sh");
	expect("/usr/absent.sh", "/bin/sh", "/usr/absent.sh");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_interpreter_of_a_script_is_needed),
		TEST(the_script_of_an_interpreter_is_needed),
		TEST(what_cannot_be_known_counts_as_present),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

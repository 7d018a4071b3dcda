/* SPDX-License-Identifier: Apache-2.0 */
/* Which command lines accept --host, and how hints repeat it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/commands.h"
#include "cli/remote.h"
#include "cli/ui/hint.h"
#include "tests/lib/p2ptest.h"

#define WORDS_MAX 16
#define COUNT(a)  (sizeof(a) / sizeof((a)[0]))

static struct cli c;

static int parse(const char *line)
{
	static char text[256], *words[WORDS_MAX];
	char *rest = text;
	int n = 0;

	(void)snprintf(text, sizeof(text), "p2posctl %s", line);
	while ((words[n] = strsep(&rest, " ")))
		n++;
	memset(&c, 0, sizeof(c));
	return cli_parse(&c, n, words);
}

/* A new command either belongs here, or sets .remote in its row. */
static void every_command_is_either_remote_or_refused(void **state)
{
	static const char *const local[] = {"web", "init", "join", "migrate", "node backup", "node restore",
		"can", "service run", "service cleanup",
		"service sandbox", "service postgres", "once", "lease run", "msg watch", "msg chat", "contact invite",
		"contact accept", "file send", "file get", "file accept", "member sign", "admin new", "admin import",
		"key generate", "key show-id", "key convert", "keygen",
		"update", "release sign", "release verify", "db backup",
		"debug bundle", "rpc bridge", "completion", "help"};

	(void)state;
	c = (struct cli){.host = "web1"};
	for (unsigned i = 0; (c.command = cli_command_at(i)); i++) {
		bool is_local = false;

		for (size_t k = 0; k < COUNT(local); k++)
			is_local |= strcmp(local[k], c.command->words) == 0;
		assert_that(remote_accepts(c.command) != is_local, c.command->words);
		if (is_local)
			assert_that(remote_begin(&c) == CLI_USAGE, c.command->words);
		/* An option of the command would hide the global one. */
		for (const struct cli_option *o = c.command->options; o->name; o++)
			assert_that(strcmp(o->name, "host") != 0, c.command->words);
	}
	assert_false(remote_accepts(&(struct cli_command){.words = "member new", .method = "member.list"}));
}

static void local_options_of_remote_commands_are_refused(void **state)
{
	static const char *const lines[] = {"health --lease db", "events --notify true", "events --state f",
		"service show web --dir d", "lease value db --set x", "lease value db --delete",
		"msg send web2 --file f", "member verify @f --system-pubkey k", "member publish @f --to a",
		"config check f", "timeline f", "member log f"};

	(void)state;
	for (size_t i = 0; i < COUNT(lines); i++) {
		assert_that(parse(lines[i]) == 0, lines[i]);
		c.host = "web1";
		assert_that(remote_begin(&c) == CLI_USAGE, lines[i]);
	}
}

static void a_destination_cannot_be_an_option_or_shell_text(void **state)
{
	static const char *const good[] = {"web1", "a-b@web-1.example.org", "fe80::1%eth0", "ssh://u@[::1]:2222"};
	static const char *const bad[] = {"", "-v", "u@-v", "ssh://-v", "u@", "@web1", "a;b", "$a", "a\nb", "a --host b"};
	char line[128];

	(void)state;
	for (size_t i = 0; i < COUNT(good); i++) {
		(void)snprintf(line, sizeof(line), "--host %s status", good[i]);
		assert_that(parse(line) == 0, line);
		assert_string_equal(c.host, good[i]);
	}
	for (size_t i = 0; i < COUNT(bad); i++) {
		(void)snprintf(line, sizeof(line), "status --host=%s", bad[i]);
		assert_that(parse(line) == CLI_USAGE, line);
	}
}

static void hints_keep_the_host_for_commands_that_use_a_node(void **state)
{
	static const char *const cases[][2] = {
		{"p2posctl explain", "p2posctl --host h explain"},
		{"a: p2posctl status; b:\n  p2posctl admin list\n",
			"a: p2posctl --host h status; b:\n  p2posctl --host h admin list\n"},
		{"a: p2posctl --json status", "a: p2posctl --host h --json status"},
		{"a: p2posctl config set k v", "a: p2posctl --host h config set k v"},
		{"on web2, later: p2posctl node undrain; an option is: p2posctl status",
			"on web2, later: p2posctl --host SERVER node undrain; an option is: p2posctl --host h status"},
		{"run on a member:\n  p2posctl invite", "run on a member:\n  p2posctl --host SERVER invite"},
		{"run on any member: p2posctl invite", "run on any member: p2posctl --host h invite"},
		{"open ports on the router: p2posctl status", "open ports on the router: p2posctl --host h status"},
		{"if done on purpose, see: p2posctl status", "if done on purpose, see: p2posctl --host h status"},
		{"on this node, see: p2posctl status", "on this node, see: p2posctl --host h status"},
		{"fix: on web2, see: p2posctl status", "fix: on web2, see: p2posctl --host SERVER status"},
		{"run on the holder: p2posctl node drain", "run on the holder: p2posctl --host SERVER node drain"},
		{"It runs on web2. See: p2posctl status", "It runs on web2. See: p2posctl --host h status"},
		{"a: p2posctl --host other status", NULL},
		{"a: p2posctl join STRING", NULL},
		{"a: p2posctl member sign DRAFT", NULL},
		{"a: p2posctl --help", NULL},
		{"the p2posctl version: p2posctl", NULL},
	};

	(void)state;
	assert_int_equal(parse("--host h status"), 0);
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct buf out = BUF_INIT;

		assert_string_equal(hint_put(&out, cases[i][0]), cases[i][1] ? cases[i][1] : cases[i][0]);
		buf_deinit(&out);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_command_is_either_remote_or_refused),
		cmocka_unit_test(local_options_of_remote_commands_are_refused),
		cmocka_unit_test(a_destination_cannot_be_an_option_or_shell_text),
		cmocka_unit_test(hints_keep_the_host_for_commands_that_use_a_node),
	};

	setenv("PATH", "/nonexistent", 1); /* a command that is accepted by mistake must not start ssh */
	return cmocka_run_group_tests(tests, NULL, NULL);
}

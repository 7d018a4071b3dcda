/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/rpc/jsonrpc.h"
#include "tests/lib/p2ptest.h"

/* ESC, the one-character CSI (U+009B) and an Arabic letter mark (U+061C), which changes the reading direction. */
#define HOSTILE "\033[2J\xc2\x9b\xd8\x9c"
#define ESCAPED "<1B>[2J<9B><61C>"

struct capture {
	int fd, saved, file;
};

static struct capture start_capture(int fd)
{
	struct capture c = {fd, dup(fd), memfd_create("output", 0)};

	(void)fflush(NULL);
	assert_int_equal(dup2(c.file, fd), fd);
	return c;
}

static void assert_captured(struct capture c, const char *wanted)
{
	char text[256] = "";

	assert_int_equal(dup2(c.saved, c.fd), c.fd);
	assert_true(pread(c.file, text, sizeof(text) - 1, 0) > 0);
	close(c.file);
	close(c.saved);
	assert_string_equal(text, wanted);
}

static void an_rpc_error_and_its_hint_are_escaped_to_one_line_each(void **state)
{
	const struct rpc_reply reply = {.kind = RPC_REPLY_ERROR, .code = RPC_ERR_NOT_FOUND, .reason = "not_found",
		.message = "web2: " HOSTILE "\n  run this", .hint = HOSTILE "\n"};
	struct capture errors = start_capture(STDERR_FILENO);

	(void)state;
	(void)rpc_fail(&(struct cli){0}, &reply);
	assert_captured(errors, "p2posctl: web2: " ESCAPED "<0A>  run this\n  " ESCAPED "<0A>\n");
}

static void other_errors_and_notes_are_escaped_and_keep_their_lines(void **state)
{
	struct capture errors = start_capture(STDERR_FILENO);
	struct cli c = {0};

	(void)state;
	(void)out_fail(&c, CLI_FAILED, HOSTILE, "Grüße\n  %s", HOSTILE);
	out_note(&c, "one\n%s\r\xff", HOSTILE);
	assert_captured(errors, "p2posctl: Grüße\n  " ESCAPED "\n  " ESCAPED "\none\n" ESCAPED "<0D><FF>\n");
}

static void a_json_error_has_the_original_text(void **state)
{
	struct capture output = start_capture(STDOUT_FILENO);

	(void)state;
	(void)out_fail(&(struct cli){.json = true}, CLI_FAILED, "h", "a\033b");
	assert_captured(output, "{\"error\":{\"code\":1,\"reason\":\"failed\",\"message\":\"a\\u001Bb\",\"hint\":\"h\"}}\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_rpc_error_and_its_hint_are_escaped_to_one_line_each),
		cmocka_unit_test(other_errors_and_notes_are_escaped_and_keep_their_lines),
		cmocka_unit_test(a_json_error_has_the_original_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

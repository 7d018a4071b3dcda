/* SPDX-License-Identifier: Apache-2.0 */
/* The start and the end of a run, for p2posctl and p2pos-supervisor. */
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/commands.h"
#include "cli/reason.h"
#include "cli/remote.h"
#include "cli/rpc.h"
#include "cli/ui/field.h"
#include "cli/ui/out.h"
#include "cli/ui/plugin.h"
#include "proto/base/mem.h"

static void fill_random(struct rng *r, void *out, size_t len)
{
	(void)r; /* the kernel's generator has no state of ours */
	randombytes_buf(out, len);
}

/* GnuTLS would initialize itself before main(), which takes longer than most commands do. Its macro
 * GNUTLS_SKIP_GLOBAL_INIT stands for this function. */
int _gnutls_global_init_skip(void); /* NOLINT */
int _gnutls_global_init_skip(void)  /* NOLINT */
{
	return 1;
}

void cli_hide_arguments(const struct cli *c)
{
	for (char **word = c->command_line + 1; *word; word++)
		memset(*word, 0, strlen(*word));
}

int cli_main(int argc, char **argv, int (*parse)(struct cli *c, int argc, char **argv))
{
	struct rng rng = {fill_random};
	struct cli c = {.rng = &rng, .tty = isatty(STDOUT_FILENO), .command_line = argv};
	char **copies, **words;
	int code;

	if (sodium_init() < 0) {
		fprintf(stderr, "p2posctl: cannot initialise the random number generator\n");
		return CLI_SOFTWARE;
	}
	/* A closed pipe must not end the program in the middle of a change. */
	c.caller_ignores_sigpipe = signal(SIGPIPE, SIG_IGN) == SIG_IGN;
	/* Files made here hold keys more often than not. */
	c.caller_umask = umask(077);
	copies = xcalloc((size_t)argc + 1, sizeof(*copies));
	words = xcalloc((size_t)argc + 1, sizeof(*words));
	/* The parser trims the words and reorders them. */
	for (int i = 0; i < argc; i++)
		copies[i] = words[i] = xstrdup(argv[i]);
	code = parse(&c, argc, words);
	if (code == 0 && c.field)
		code = field_check(&c, c.command->words);
	if (code == 0 && c.host)
		code = remote_begin(&c);
	if (code == 0)
		code = remote_runs_on_server(&c) ? remote_run(&c) : c.command->run(&c);
	if (code == 0 && !remote_runs_on_server(&c))
		reason_warn_if_ignored(&c);
	rpc_close(&c);
	for (int i = 0; i < argc; i++)
		free(copies[i]);
	free(copies);
	free(words);
	code = out_finish(code < 0 ? CLI_OK : code);
	return code >= CLI_USAGE && c.is_plugin ? (int)plugin_classify_error(code) : code;
}

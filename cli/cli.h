/* SPDX-License-Identifier: Apache-2.0 */
/* cli.h: one run of p2posctl: what was asked for, and how it may be answered. */
#ifndef P2POS_CLI_CLI_H
#define P2POS_CLI_CLI_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/base/clock.h"
#include "proto/base/rng.h"

/* Exit codes (operator.md, "Exit codes"); sysexits where they have one. */
enum cli_exit {
	CLI_OK = 0,
	CLI_FAILED = 1,
	CLI_UNCONFIGURED = 2, /* `health` alone */
	CLI_USAGE = 64,
	CLI_DATAERR = 65,
	CLI_NOINPUT = 66,
	CLI_UNAVAILABLE = 69,
	CLI_SOFTWARE = 70,
	CLI_CANTCREAT = 73,
	CLI_IOERR = 74,
	CLI_TEMPFAIL = 75,
	CLI_PROTOCOL = 76,
	CLI_NOPERM = 77,
	CLI_CONFIG = 78,
};

#define CLI_SOCKET_DEFAULT "/run/p2pos/p2posd.sock"
#define CLI_CONFIG_DEFAULT "/etc/p2pos/config.json"
#define CLI_STATE_DEFAULT  "/var/lib/p2pos"
#define CLI_SERVICES_DEFAULT "/etc/p2pos/services"
#define CLI_ARGS_MAX       16640 /* words after the command: every member of the largest cluster */
#define CLI_OPTIONS_MAX      44    /* options of one command */
#define CLI_REPEATS_MAX    8     /* of one option that may be given again */
#define CLI_ADDRESSES_MAX    256   /* of --address, which is the exception */

struct cli_command;
struct rpc_client;

enum cli_color { CLI_COLOR_AUTO, CLI_COLOR_ALWAYS, CLI_COLOR_NEVER };

struct cli {
	/* Global options. */
	bool json;
	bool quiet;
	bool verbose;
	bool yes;
	bool no_input;
	const char *field;   /* NULL, or the path of the one value to print */
	const char *reason;  /* NULL, or why the operator runs the command */
	const char *socket;  /* where the daemon listens */
	const char *host;    /* NULL, or the SSH destination on which the daemon runs */
	int64_t timeout_ms;  /* of one call; 0: each command's own */
	bool has_timeout;    /* --timeout was given, perhaps as 0 */
	int64_t wait_ms;     /* for the daemon to answer; 0: not at all */
	volatile sig_atomic_t is_cancelled; /* a signal handler has ended the call, which is no fault of the daemon */
	enum cli_color color;

	/* The command and what follows it. */
	const struct cli_command *command;
	int argc;
	char **argv; /* words that are no options; borrowed from main() */
	const char *values[CLI_OPTIONS_MAX][CLI_ADDRESSES_MAX]; /* of command->options, in its order */
	int positions[CLI_OPTIONS_MAX][CLI_ADDRESSES_MAX];      /* of those values on the command line */

	struct rpc_client *client; /* NULL until the first call */
	struct rng *rng;
	bool is_plugin; /* `status --check`: errors too follow cli/ui/plugin.h */
	bool tty; /* standard output is a terminal */

	/* As inherited, before main() changed them. `lease run` passes them on to its command. */
	unsigned caller_umask;
	bool caller_ignores_sigpipe;
	char **command_line; /* as main() got it; the parser works on a copy */
};

/* The value of an option of the command: NULL when it was not given, "" for one without a value.
 * `name` must be one of the command's. */
const char *cli_value(const struct cli *c, const char *name);
/* The n-th value of an option that may be given again, NULL past the last. */
const char *cli_value_at(const struct cli *c, const char *name, int n);
/* Where that value stood on the command line, for options whose order matters. It must exist. */
int cli_position_at(const struct cli *c, const char *name, int n);
static inline bool cli_given(const struct cli *c, const char *name)
{
	return cli_value(c, name) != NULL;
}

/* Reads the command line into `c`. 0, or an exit code after the message was printed;
 * -1 when help was asked for and shown. */
int cli_parse(struct cli *c, int argc, char **argv);

/* The two steps of cli_parse() that need no table of commands. The first finds up to two words that are not options.
 * The second reads the options and arguments of `c->command`, and skips its words if the line `has_words`. */
void cli_find_words(int argc, char **argv, const char *words[2]);
int cli_read_arguments(struct cli *c, int argc, char **argv, bool has_words);

/* Sets up the process, runs the command that `parse` finds, and returns the exit code of the program. */
int cli_main(int argc, char **argv, int (*parse)(struct cli *c, int argc, char **argv));

/* Erases the arguments from the command line that other processes see. */
void cli_hide_arguments(const struct cli *c);

/* UTC, now. */
wall_t cli_now(void);

/* Milliseconds on a clock that does not jump. */
int64_t cli_clock_ms(void);

/* Waits; for asking again a little later. */
void cli_pause_ms(int ms);

/* "500ms", "30s", "5m", "2h", "365d"; a bare number counts seconds. P2P_ERR_INVALID. */
int cli_duration_ms(const char *text, int64_t *ret_ms);

/* The time in an option: as RFC 3339 has it, or how long ago. Without the option `ret` stays as it is. 0 or the
 * exit code. */
int cli_time(struct cli *c, const char *name, wall_t *ret);

/* "64MiB", "1GiB", "10KiB", "100B"; a bare number counts bytes. P2P_ERR_INVALID. */
int cli_bytes(const char *text, int64_t *ret_bytes);

#endif

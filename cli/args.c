/* SPDX-License-Identifier: Apache-2.0 */
/* The command line: global options anywhere, the words of a command, its own options, its words. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/commands.h"
#include "cli/ssh.h"
#include "cli/ui/out.h"
#include "proto/base/err.h"
#include "proto/base/normalize.h"
#include "proto/base/quantity.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/base/timestamp.h"
#include "proto/p2pos/author.h"

#define WORD_SHOWN_MAX 80

const struct cli_option cli_global_options[] = {
	{"json", NULL, "print one JSON document on standard output, also for errors", 0, false},
	{"field", "PATH", "print one field of the result, such as node.peer_id", 0, false},
	{"socket", "PATH", "use this control socket (default: P2POS_SOCKET, or " CLI_SOCKET_DEFAULT ")", 0, false},
	{"host", "[USER@]SERVER", "use that server's daemon through ssh; keys stay on this machine", 0, false},
	{"sudo", NULL, "with --host, become root on the server through sudo", 0, false},
	{"timeout", "TIME", "limit a request (default 10s), or the wait that a command's help names", 0, false},
	{"wait-daemon", "=60s", "wait up to this long for the daemon to become ready", 0, false},
	{"reason", "TEXT", "record in the timeline why you make this change", 0, false},
	{"no-input", NULL, "never prompt; implied by --json or when there is no terminal", 0, false},
	{"yes", NULL, "answer yes to confirmation prompts", 'y', false},
	{"color", "WHEN", "use color: auto, always or never", 0, false},
	{"quiet", NULL, "print only errors", 'q', false},
	{"verbose", NULL, "show progress", 'v', false},
	{"help", NULL, "show help, in general or for the given command", 'h', false},
	{"version", NULL, "show the version (use without a command)", 'V', false},
	{0},
};

wall_t cli_now(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_REALTIME, &ts);
	return (wall_t){ts.tv_sec, (int32_t)ts.tv_nsec};
}

int64_t cli_clock_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / NS_PER_MS;
}

void cli_pause_ms(int ms)
{
	(void)poll(NULL, 0, ms);
}

int cli_duration_ms(const char *text, int64_t *ret_ms)
{
	return quantity_parse_ms(text, ret_ms);
}

int cli_bytes(const char *text, int64_t *ret_bytes)
{
	return quantity_parse_bytes(text, ret_bytes);
}

static bool is_name(const char *wanted, const char *name, size_t len)
{
	return strlen(wanted) == len && strncmp(wanted, name, len) == 0;
}

/* By its letter, if that is none of 0, or by its name. */
static bool is_option(const struct cli_option *o, const char *name, size_t len, char letter)
{
	return letter ? o->letter == letter : is_name(o->name, name, len);
}

static int option_index(const struct cli_command *cmd, const char *name, size_t len, char letter)
{
	for (int i = 0; cmd && i < CLI_OPTIONS_MAX && cmd->options[i].name; i++)
		if (is_option(&cmd->options[i], name, len, letter))
			return i;
	return -1;
}

const char *cli_value_at(const struct cli *c, const char *name, int n)
{
	int i = option_index(c->command, name, strlen(name), 0);

	return i < 0 || n >= CLI_ADDRESSES_MAX ? NULL : c->values[i][n];
}

int cli_position_at(const struct cli *c, const char *name, int n)
{
	return c->positions[option_index(c->command, name, strlen(name), 0)][n];
}

const char *cli_value(const struct cli *c, const char *name)
{
	return cli_value_at(c, name, 0);
}

static int duration_option(struct cli *c, const char *name, const char *text, int64_t *to)
{
	if (cli_duration_ms(text, to) == 0)
		return 0;
	return out_fail(c, CLI_USAGE, "use a duration such as 500ms, 30s or 5m", "--%s: '%s' is not a valid duration",
		name, text);
}

static int set_color(struct cli *c, const char *text)
{
	static const char *const words[] = {"auto", "always", "never"};

	for (int i = 0; i < 3; i++) {
		if (strcmp(text, words[i]) == 0) {
			c->color = (enum cli_color)i;
			return 0;
		}
	}
	return out_fail(c, CLI_USAGE, "use auto, always or never", "--color: invalid value '%s'", text);
}

/* ssh may pass the destination on to a shell, as in a ProxyCommand, so no part of it may look like an option. */
static bool is_destination(const char *text)
{
	static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-@:/%[]";
	size_t len = strlen(text);

	if (len == 0 || strspn(text, allowed) != len)
		return false;
	if (text[0] == '@' || text[len - 1] == '@')
		return false;
	return text[0] != '-' && !strstr(text, "@-") && !strstr(text, "/-");
}

static int set_host(struct cli *c, const char *text)
{
	if (c->host)
		return out_fail(c, CLI_USAGE, NULL, "--host was given more than once");
	if (!is_destination(text))
		return out_fail(c, CLI_USAGE, "use a destination such as web1, root@web1 or ssh://root@web1:2222",
			"--host: '%s' is not a valid SSH destination", text);
	c->host = text;
	return 0;
}

static int set_reason(struct cli *c, const char *value)
{
	if (!author_reason_is_valid(bytes_str(value)))
		return out_fail(c, CLI_USAGE, NULL,
			"--reason must be one line of at most %d bytes, without control characters", AUTHOR_REASON_MAX);
	c->reason = value[0] ? value : NULL;
	return 0;
}

static int set_global(struct cli *c, const struct cli_option *o, const char *value)
{
	const char *n = o->name;

	c->has_timeout |= strcmp(n, "timeout") == 0;
	if (strcmp(n, "json") == 0)
		c->json = true;
	else if (strcmp(n, "quiet") == 0)
		c->quiet = true;
	else if (strcmp(n, "verbose") == 0)
		c->verbose = true;
	else if (strcmp(n, "yes") == 0)
		c->yes = true;
	else if (strcmp(n, "no-input") == 0)
		c->no_input = true;
	else if (strcmp(n, "sudo") == 0)
		ssh_uses_sudo = true;
	else if (strcmp(n, "field") == 0)
		c->field = value;
	else if (strcmp(n, "socket") == 0)
		c->socket = value;
	else if (strcmp(n, "reason") == 0)
		return set_reason(c, value);
	else if (strcmp(n, "host") == 0)
		return set_host(c, value);
	else if (strcmp(n, "timeout") == 0)
		return duration_option(c, n, value, &c->timeout_ms);
	else if (strcmp(n, "wait-daemon") == 0)
		return duration_option(c, n, *value ? value : "60s", &c->wait_ms);
	else if (strcmp(n, "color") == 0)
		return set_color(c, value);
	return 0;
}

/* Does this word of the help stand for a path? Those are taken to the letter. */
static bool is_path(const char *placeholder)
{
	static const char *const words[] = {"FILE", "DIR", "PATH", "DEVICE", "BUNDLE", "DRAFT", "MANIFEST", "PROOF"};

	for (size_t i = 0; placeholder && i < sizeof(words) / sizeof(words[0]); i++)
		if (strstr(placeholder, words[i]))
			return true;
	return false;
}

/* PATH stands for something to send. It never becomes JSON, so it may have any encoding. */
static bool is_source(const char *placeholder)
{
	return placeholder && strncmp(placeholder, "PATH", strlen("PATH")) == 0;
}

/* A pasted word often brings a blank along, or the CR of a Windows file (proto/base/normalize.h). */
static char *without_blanks(char *word)
{
	struct bytes bare;
	char *from;

	if (plain_word(bytes_str(word), &bare) || bare.len == strlen(word))
		return word;
	from = word + (bare.at - (const uint8_t *)word);
	from[bare.len] = '\0';
	return from;
}

static int set_own(struct cli *c, int index, char *value, int position)
{
	const struct cli_option *o = &c->command->options[index];
	int n = 0, max = strcmp(o->name, "address") == 0 ? CLI_ADDRESSES_MAX : CLI_REPEATS_MAX;

	while (n < max && c->values[index][n])
		n++;
	if (n > 0 && !o->repeats)
		return out_fail(c, CLI_USAGE, NULL, "--%s was given more than once", o->name);
	if (n == max)
		return out_fail(c, CLI_USAGE, NULL, "--%s can be given at most %d times", o->name, n);
	c->values[index][n] = is_path(o->value) ? value : without_blanks(value);
	c->positions[index][n] = position;
	return 0;
}

static const struct cli_option *find_global(const char *name, size_t len, char letter)
{
	/* Release 20270104-2200 passes --wait with every --host, from its Ansible role, and from its units, which
	 * systemd uses until the reload that ends an upgrade. */
	if (is_name("wait", name, len)) {
		name = "wait-daemon";
		len = strlen(name);
	}
	for (const struct cli_option *o = cli_global_options; o->name; o++)
		if (is_option(o, name, len, letter))
			return o;
	return NULL;
}

static int unknown_option(struct cli *c, const char *word)
{
	char hint[128] = "list the options: p2posctl help options";

	if (!c->command && c->argc > 0) /* it follows an unknown command, which is the error to report */
		return 0;
	if (c->command)
		snprintf(hint, sizeof(hint), "list the options: p2posctl %s --help", c->command->words);
	return out_fail(c, CLI_USAGE, hint, "unknown option '%s'", word);
}

/* An empty one, as from "$UNSET", would be a prefix of every ID. */
static bool is_identifier(const char *placeholder)
{
	return strcmp(placeholder, "ID") == 0 || strcmp(placeholder, "NODE") == 0 || strstr(placeholder, "HASH");
}

/* One word that begins with '-'. Takes the next word of argv where its value stands there. */
static int parse_option(struct cli *c, char **argv, int argc, int *at)
{
	const char *word = argv[*at];
	bool is_long = word[1] == '-';
	const char *name = word + (is_long ? 2 : 1);
	const char *eq = is_long ? strchr(name, '=') : NULL;
	size_t len = eq ? (size_t)(eq - name) : strlen(name);
	char letter = is_long ? 0 : name[0];
	int own = option_index(c->command, name, len, letter);
	const struct cli_option *o;
	char *value = eq ? (char *)(uintptr_t)eq + 1 : NULL;

	if (!is_long && len != 1)
		return unknown_option(c, word);
	o = own >= 0 ? &c->command->options[own] : find_global(name, len, letter);
	if (!o)
		return unknown_option(c, word);
	if (!o->value && value)
		return out_fail(c, CLI_USAGE, NULL, "--%s takes no value", o->name);
	if (o->value && !value && o->value[0] != '=') {
		if (*at + 1 >= argc || strcmp(argv[*at + 1], "--") == 0) /* as after `--key $UNSET` */
			return out_fail(c, CLI_USAGE, NULL, "--%s needs a value: %s", o->name, o->value);
		value = argv[++*at];
	}
	if (value && !*value && is_identifier(o->value))
		return out_fail(c, CLI_USAGE, NULL, "--%s needs a value: %s", o->name, o->value);
	if (!value)
		value = (char *)(uintptr_t)word + strlen(word); /* an empty one */
	return own >= 0 ? set_own(c, own, value, *at) : set_global(c, o, value);
}

void cli_find_words(int argc, char **argv, const char *words[2])
{
	int n = 0;

	for (int i = 1; i < argc && n < 2; i++) {
		const struct cli_option *o;
		const char *w = argv[i];

		if (w[0] == '-' && w[1]) {
			bool is_long = w[1] == '-';

			o = find_global(w + (is_long ? 2 : 1), strlen(w + (is_long ? 2 : 1)),
				is_long ? 0 : w[1]);
			if (o && o->value && o->value[0] != '=')
				i++;
			continue;
		}
		words[n++] = w;
	}
}

/* What is no text cannot be sent, nor be printed as JSON: refused here, no command has to look for it. */
static int refuse_encoding(struct cli *c, const char *word)
{
	struct buf shown = BUF_INIT;
	int code;

	(void)text_escape(&shown, bytes_str(word), WORD_SHOWN_MAX);
	code = out_fail(c, CLI_USAGE, "switch the terminal to UTF-8, for example with LANG=C.UTF-8",
		"this argument is not valid UTF-8: %s", buf_cstr(&shown));
	buf_deinit(&shown);
	return code;
}

/* In `PATH TO...`, the first argument is the path. With --to, all of them are. */
static bool is_source_argument(const struct cli *c, int index)
{
	return c->command && is_source(c->command->args) && (index == 0 || cli_given(c, "to"));
}

static bool is_source_option(const struct cli *c, int position)
{
	for (int i = 0; c->command && i < CLI_OPTIONS_MAX; i++)
		if (is_source(c->command->options[i].value) && c->values[i][0] && c->positions[i][0] == position)
			return true;
	return false;
}

/* Trims the arguments that only look like paths, and returns one that must be UTF-8 and is not. */
static const char *check_arguments(const struct cli *c)
{
	for (int i = 0; i < c->argc; i++) {
		if (is_source_argument(c, i))
			continue;
		if (!text_is_utf8(bytes_str(c->argv[i])))
			return c->argv[i];
		if (is_source_argument(c, 0))
			c->argv[i] = without_blanks(c->argv[i]);
	}
	return NULL;
}

/* Checks the words that one option took, from `first` to `last`. */
static const char *check_option(const struct cli *c, char **argv, int first, int last)
{
	for (int i = first; i <= last; i++)
		if (!text_is_utf8(bytes_str(argv[i])) && !is_source_option(c, i))
			return argv[i];
	return NULL;
}

/* An example would be a dangerous hint here: it acts on another target than the one that the user named. */
static int refuse_argument(struct cli *c, const char *word)
{
	char hint[256];

	if (c->command->is_about_node && is_destination(word))
		snprintf(hint, sizeof(hint), "if that is a server, run the command there, or name it with --host %s",
			word);
	else
		snprintf(hint, sizeof(hint), "list the options: p2posctl %s --help", c->command->words);
	return out_fail(c, CLI_USAGE, hint, "%s: unexpected argument '%s'", c->command->words, word);
}

static int check_counts(struct cli *c)
{
	const struct cli_command *cmd = c->command;

	if (c->argc < cmd->args_min)
		return out_fail(c, CLI_USAGE, cmd->examples[0], "%s needs %s", cmd->words, cmd->args);
	if (c->argc > cmd->args_max)
		return refuse_argument(c, c->argv[cmd->args_max]);
	return 0;
}

/* `once` and `lease run` take their second argument for the command, also without "--". */
static bool has_begun_command(const struct cli *c)
{
	return c->command && c->argc > 1 && strcmp(c->command->args, "NAME -- CMD...") == 0;
}

int cli_read_arguments(struct cli *c, int argc, char **argv, bool has_words)
{
	const char *not_utf8 = NULL;
	/* The words of the command are skipped when they come by. */
	int skip = has_words && c->command ? 1 + (strchr(c->command->words, ' ') != NULL) : 0, err = 0;
	bool options = true;

	for (int i = 1; i < argc && !err; i++) {
		const int first = i;

		if (options && strcmp(argv[i], "--") == 0) {
			options = false;
		} else if (options && argv[i][0] == '-' && argv[i][1]) {
			if (has_begun_command(c))
				return out_fail(c, CLI_USAGE, NULL,
					"%s: put -- before the command '%s', whose options would be lost",
					c->command->words, argv[2]);
			err = parse_option(c, argv, argc, &i);
			not_utf8 = not_utf8 ? not_utf8 : check_option(c, argv, first, i);
		} else if (skip > 0) {
			skip--;
		} else {
			argv[1 + c->argc++] = !options || (c->command && is_path(c->command->args))
						   ? argv[i]
						   : without_blanks(argv[i]);
		}
	}
	if (err)
		return err;
	if (ssh_uses_sudo && !c->host)
		return out_fail(c, CLI_USAGE, NULL, "--sudo: this option needs --host");
	if (c->json || !isatty(STDIN_FILENO))
		c->no_input = true;
	c->argv = argv + 1;
	if (!not_utf8)
		not_utf8 = check_arguments(c);
	if (not_utf8)
		return refuse_encoding(c, not_utf8);
	return c->command ? check_counts(c) : 0;
}

int cli_time(struct cli *c, const char *name, wall_t *ret)
{
	const char *given = cli_value(c, name);
	char text[RFC3339_SIZE];

	if (!given)
		return 0;
	if (timestamp_parse_past(given, cli_now(), ret))
		return out_fail(c, CLI_USAGE, "use a duration such as 2h, or a timestamp such as 2026-11-20T02:00:00Z",
			"--%s: '%s' is not a valid time", name, given);
	/* The user may have meant another zone or day. */
	if (strchr(given, ':') && rfc3339_parse(bytes_str(given), &(wall_t){0}))
		out_note(c, "--%s: using %s (UTC)", name, rfc3339_text(*ret, text));
	return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/help.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/guess.h"
#include "cli/ui/out.h"
#include "cli/ui/wrap.h"

#define WIDTH       80
#define LEFT_WIDTH  28 /* of the column of commands or options */
#define SECTION_MAX 8  /* rows; the overview must fit one screen */

struct row {
	const char *words, *about;
};

static const struct row common_tasks[] = {
	{"init --cluster ID", "Create a cluster on this server"},
	{"join STRING", "Ask to join a cluster"},
	{"member approve NAME", "Approve a join request with the admin key"},
	{"service add NAME", "Fail over a virtual IP, unit or command"},
	{"status", "Show the state of the cluster and its services"},
	{"explain", "Find out what is wrong, and how to fix it"},
};

/* The first words of the commands, separated by ", ". The sections follow the folders of cli/cmd. */
static const struct section {
	const char *heading;
	struct row rows[SECTION_MAX + 1];
} sections[] = {
	{"Cluster", {{"init, join, migrate", "Set up a node"},
			    {"status, health, web", "Show the state in a terminal, script or browser"},
			    {"member, invite, cluster", "Manage members, and their names and tags"},
			    {"node, can", "Drain, stop or reboot; check if that is safe"},
			    {"peer, bootstrap", "Manage connections and DNS discovery"},
			    {"config, db, update", "Configure, back up and update a node"},
			    {"rpc, http, autotls", "Use the APIs; manage tokens and certificates"}}},
	{"Services",
		{{"service", "Keep something running on one server"}, {"once", "Run a scheduled job on one server"},
			{"lease", "Wrap a script in a cluster-wide lock"}}},
	{"Messages", {{"msg, file", "Send messages, signed commands and files"},
			     {"group, contact", "Manage groups, and peers outside the cluster"}}},
	{"Administration", {{"admin", "Create, renew and revoke admin keys"},
				   {"key, keygen, release", "Generate keys; sign and verify releases"}}},
	{"Diagnosis", {{"explain, doctor", "Find the cause of a problem; check this host"},
			      {"top, events, timeline", "Follow live events, or show past ones"},
			      {"log, metrics, debug", "Read logs and metrics; create a support bundle"},
			      {"version, help, completion", "Show versions, help or a completion script"}}},
};

/* `words` begins and ends with a space. A row without a title only names a page. */
static const struct task {
	const char *words, *title, *text, *commands, *page;
} tasks[] = {
#include "cli/tasks.inc"
};

#define SECTIONS (sizeof(sections) / sizeof(sections[0]))

static void print_wrapped(const char *lead, const char *text)
{
	struct buf lines = BUF_INIT;

	wrap_put(&lines, lead, text, WIDTH);
	(void)fputs(buf_cstr(&lines), stdout);
	buf_deinit(&lines);
}

/* A left side that is too wide for its column gets a line of its own. */
static void print_row(const char *left, const char *about)
{
	char lead[LEFT_WIDTH + 4];
	bool fits = strlen(left) < LEFT_WIDTH;

	if (!fits)
		printf("  %s\n", left);
	(void)snprintf(lead, sizeof(lead), "  %-*s ", LEFT_WIDTH, fits ? left : "");
	print_wrapped(lead, about);
}

static void option_line(const struct cli_option *o)
{
	char left[64], about[256];
	const char *v = o->value;

	snprintf(left, sizeof(left), "%s%c%s--%s%s%s%s", o->letter ? "-" : "", o->letter ? o->letter : ' ',
		o->letter ? ", " : "   ", o->name, v ? (v[0] == '=' ? "[" : " ") : "", v ? v : "",
		v && v[0] == '=' ? "]" : "");
	snprintf(about, sizeof(about), "%s%s", o->about, o->repeats ? " (repeatable)" : "");
	print_row(left, about);
}

/* Lists the commands whose first word is the first `len` bytes of `word`, except `skipped`. */
static void list_commands(const char *word, size_t len, const struct cli_command *skipped)
{
	const struct cli_command *cmd;
	char left[96];

	for (unsigned i = 0; (cmd = cli_command_at(i)); i++) {
		if (cmd == skipped || strcspn(cmd->words, " ") != len || strncmp(cmd->words, word, len) != 0)
			continue;
		snprintf(left, sizeof(left), "%s%s%s", cmd->words, *cmd->args ? " " : "", cmd->args);
		print_row(left, cmd->about);
	}
}

static void list_section(const struct section *s)
{
	printf("%s:\n", s->heading);
	for (const struct row *r = s->rows; r->words; r++) {
		for (const char *word = r->words; *word; word += strspn(word, ", ")) {
			size_t len = strcspn(word, ",");

			list_commands(word, len, NULL);
			word += len;
		}
	}
}

static void list_global_options(void)
{
	printf("Global options:\n");
	for (const struct cli_option *o = cli_global_options; o->name; o++)
		option_line(o);
}

static void show_exit_codes(const struct cli_command *cmd)
{
	const char *usual = cmd->method ? "0 success, 1 refused or failed, 69 no daemon, 75 timed out or busy"
					: "0 success, 1 failed, 64 usage error";

	print_wrapped("exit codes: ", cmd->exits ? cmd->exits : usual);
	printf("            for the others, see man p2posctl\n");
}

static void show_command(const struct cli_command *cmd)
{
	char about[256];

	snprintf(about, sizeof(about), "%s.", cmd->about);
	print_wrapped("", about);
	printf("\nusage: p2posctl %s%s%s%s\n\n", cmd->words, cmd->options[0].name ? " [options]" : "",
		*cmd->args ? " " : "", cmd->args);
	printf("examples:\n");
	for (int i = 0; i < CLI_EXAMPLES; i++)
		printf("  %s\n", cmd->examples[i]);
	if (cmd->options[0].name || cmd->timeout)
		printf("\noptions:\n");
	for (int i = 0; i < CLI_OPTIONS_MAX && cmd->options[i].name; i++)
		option_line(&cmd->options[i]);
	if (cmd->timeout)
		option_line(&(struct cli_option){.name = "timeout", .value = "TIME", .about = cmd->timeout});
	if (cli_is_noun(cmd->words)) {
		printf("\nsubcommands:\n");
		list_commands(cmd->words, strlen(cmd->words), cmd);
	}
	printf("\nglobal options: p2posctl help options\n");
	show_exit_codes(cmd);
	printf("see also: %s\n", cmd->next);
}

static void show_overview(void)
{
	printf("p2posctl inspects and manages a p2posd node and its cluster.\n"
	       "usage: p2posctl [options] COMMAND\n\nCommon tasks:\n");
	for (size_t i = 0; i < sizeof(common_tasks) / sizeof(common_tasks[0]); i++)
		print_row(common_tasks[i].words, common_tasks[i].about);
	for (size_t i = 0; i < SECTIONS; i++) {
		printf("\n%s:\n", sections[i].heading);
		for (const struct row *r = sections[i].rows; r->words; r++)
			print_row(r->words, r->about);
	}
	printf("\nMore help:\n");
	print_row("p2posctl help WORD", "Show a command, a group, or a task such as backup");
	print_row("p2posctl help options", "List --json, --field, --timeout, --yes and others");
	print_row("p2posctl help --all", "List every command");
	print_row("man p2pos", "Read an overview of p2pos");
}

void help_show(const struct cli_command *cmd, const char *noun)
{
	if (cmd) {
		show_command(cmd);
	} else if (noun) {
		printf("usage: p2posctl [options] %s COMMAND\n\n", noun);
		list_commands(noun, strlen(noun), NULL);
		printf("\noptions and examples: p2posctl help %s COMMAND\n", noun);
	} else {
		show_overview();
	}
}

void help_show_all(void)
{
	printf("usage: p2posctl [options] COMMAND\n\n");
	for (size_t i = 0; i < SECTIONS; i++) {
		list_section(&sections[i]);
		putchar('\n');
	}
	list_global_options();
}

/* Returns false if `word` is neither a heading of the overview nor "options". */
static bool show_topic(const char *word)
{
	if (strcmp(word, "options") == 0) {
		list_global_options();
		return true;
	}
	for (size_t i = 0; i < SECTIONS; i++) {
		if (strcasecmp(word, sections[i].heading) == 0) {
			list_section(&sections[i]);
			return true;
		}
	}
	return false;
}

/* A long word also matches as a prefix and without its last letter, so that "backups" finds "backup". */
static bool mentions(const struct task *task, const char *word)
{
	char wanted[64];
	int len = (int)strlen(word);

	(void)snprintf(wanted, sizeof(wanted), " %.*s%s", len > 6 ? len - 1 : len, word, len > 3 ? "" : " ");
	return len > 1 && strcasestr(task->words, wanted);
}

/* Prints the tasks that mention both words, or else the pages. Returns false if there is none. */
static bool show_tasks(const char *first, const char *second)
{
	char self[PATH_MAX], docs[PATH_MAX + 32];
	const struct task *shown = NULL;

	(void)snprintf(docs, sizeof(docs), "%s/share/doc/p2pos/docs", dirname(dirname(realpath("/proc/self/exe", self))));
	for (const struct task *t = tasks; t < tasks + sizeof(tasks) / sizeof(tasks[0]); t++) {
		if (!mentions(t, first) || !mentions(t, second) || (shown && *shown->title && !*t->title))
			continue;
		if (*t->title) {
			printf("%s%s:\n", shown ? "\n" : "", t->title);
			print_wrapped("  ", t->text);
		}
		printf("%smanual: %s/%s\n", t->commands, access(docs, F_OK) == 0 ? docs : "docs", t->page);
		shown = t;
	}
	return shown != NULL;
}

int help_unknown(struct cli *c, const char *first, const char *second)
{
	const char *noun = cli_is_noun(first) ? first : NULL, *word = noun ? second : first;
	char guess[GUESS_SIZE], hint[512] = "list the commands: p2posctl --help";
	const struct cli_command *cmd;
	struct buf verbs = BUF_INIT;

	for (unsigned i = 0; noun && (cmd = cli_command_at(i)); i++)
		if (strncmp(cmd->words, noun, strlen(noun)) == 0 && cmd->words[strlen(noun)] == ' ')
			(void)buf_printf(&verbs, "%s%s", verbs.len ? "," : "", cmd->words + strlen(noun));
	if (word && guess_command(noun, word, guess))
		snprintf(hint, sizeof(hint), "did you mean '%s'? List the commands: p2posctl --help", guess);
	else if (noun)
		snprintf(hint, sizeof(hint), "the subcommands are%s; see what they do: p2posctl help %s",
			buf_cstr(&verbs), noun);
	buf_deinit(&verbs);
	if (noun && second)
		return out_fail(c, CLI_USAGE, hint, "unknown command '%s %.60s'", noun, second);
	return out_fail(c, CLI_USAGE, hint, noun ? "%s needs a subcommand" : "unknown command '%.60s'", first);
}

int help_about(struct cli *c, const char *first, const char *second)
{
	const struct cli_command *cmd = cli_command_find(first, second);

	if (!second && show_topic(first))
		return CLI_OK;
	if (!cmd && !cli_is_noun(first) && show_tasks(first, second ? second : first))
		return CLI_OK;
	if (!cmd && (second || !cli_is_noun(first)))
		return help_unknown(c, first, second);
	help_show(cmd, first);
	return CLI_OK;
}

static void reference_option(const struct cli_option *o)
{
	const char *v = o->value;

	printf("| `--%s%s", o->name, v ? (v[0] == '=' ? "[" : " ") : "");
	for (const char *at = v; at && *at; at++) {
		if (*at == '|') /* it would end the cell */
			putchar('\\');
		putchar(*at);
	}
	printf("%s` | %s |\n", v && v[0] == '=' ? "]" : "", o->about);
}

void help_reference(void)
{
	const struct cli_command *cmd;

	printf("# p2posctl\n\nThis page is generated by `p2posctl help --reference`. To change it, edit "
		"`cli/commands.c`.\n\n## Global options\n\n| Option | Description |\n| --- | --- |\n");
	for (const struct cli_option *o = cli_global_options; o->name; o++)
		reference_option(o);
	for (unsigned i = 0; (cmd = cli_command_at(i)); i++) {
		printf("\n## %s%s%s\n\n%s.%s%s%s\n\n", cmd->words, *cmd->args ? " " : "", cmd->args, cmd->about,
			cmd->method ? " RPC method: `"
			: " Does not need a running daemon", cmd->method ? cmd->method : "",
			cmd->method ? "`." : ".");
		for (int k = 0; k < CLI_EXAMPLES; k++)
			printf("    %s\n", cmd->examples[k]);
		if (cmd->options[0].name || cmd->timeout)
			printf("\n| Option | Description |\n| --- | --- |\n");
		for (int k = 0; k < CLI_OPTIONS_MAX && cmd->options[k].name; k++)
			reference_option(&cmd->options[k]);
		if (cmd->timeout)
			reference_option(
				&(struct cli_option){.name = "timeout", .value = "TIME", .about = cmd->timeout});
		if (cmd->exits)
			printf("\nExit codes: %s.\n", cmd->exits);
	}
}

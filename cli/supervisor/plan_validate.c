/* SPDX-License-Identifier: Apache-2.0 */
/* plan_validate.c: would the service start now, and would it after a restart of the supervisor or the machine? */
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/local/service_file.h"
#include "cli/supervisor/resource/address/group.h"
#include "cli/supervisor/resource/program.h"
#include "cli/supervisor/check/listener.h"
#include "cli/supervisor/commands.h"
#include "cli/supervisor/plan_private.h"
#include "cli/supervisor/routing.h"
#include "cli/process/cgroup.h"
#include "cli/ui/out.h"
#include "config/unit_files.h"
#include "proto/base/text.h"

#define SHELL_TIMEOUT_MS 5000
#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./+-"

static void add_finding(struct plan_finding *f, enum resource_validity validity, const char *text)
{
	struct buf printable = BUF_INIT;

	if (validity <= f->validity)
		return;
	*f = (struct plan_finding){.validity = validity};
	(void)text_escape(&printable, bytes_str(text), RESOURCE_TEXT_SIZE);
	(void)text_copy(f->text, sizeof(f->text), buf_bytes(&printable));
	buf_deinit(&printable);
}

static void validate_resources(const struct plan *p, struct plan_finding *f)
{
	for (size_t i = 0; i < p->policy.resource_count; i++) {
		struct resource *r = p->resources[i];
		struct resource_error error = {0};

		if (r->ops->validate)
			add_finding(f, r->ops->validate(r, plan_follows_work(p, i), &error), error.message);
	}
}

/* Only the plain words at the start are known without running a shell command. */
static void split_plain_words(char *line, const char *ret[PROGRAM_WORDS_MAX + 1])
{
	char end = ' ';

	for (size_t i = 0; i < PROGRAM_WORDS_MAX && (end == ' ' || end == '\t'); i++) {
		char *word = line + strspn(line, " \t");

		line = word + strspn(word, PLAIN_CHARACTERS);
		end = *line;
		if (line == word || !strchr(" \t\n", end))
			return;
		*line++ = '\0';
		ret[i] = word;
	}
}

static void validate_shell(const struct plan *p, const char *option, const char *command, struct plan_finding *f)
{
	const struct program_scope scope = {
		.path = process_get_path(), .may_be_supplied = !definition_has_only_addresses(&p->definition)};
	const char *argv[PROGRAM_WORDS_MAX + 1] = {NULL};
	char line[DEFINITION_TEXT_MAX + 1], missing[RESOURCE_TEXT_SIZE], text[RESOURCE_TEXT_SIZE];
	char *find_builtin[] = {"/bin/sh", "-c", "command -v -- \"$0\" || exit 9", missing, NULL};

	(void)text_copy(line, sizeof(line), bytes_str(command));
	split_plain_words(line, argv);
	if (!argv[0] || strstr(command, "||") || !program_find_missing(argv, &scope, missing))
		return;
	if (strcmp(missing, argv[0]) != 0)
		resource_format(text, PROGRAM_NEEDS, option, missing);
	else if (strchr(missing, '/') || child_run(find_builtin, SHELL_TIMEOUT_MS).code == 9)
		resource_format(text, "the program %s of %s was not found or is not executable", missing, option);
	else
		return;
	add_finding(f, RESOURCE_CANNOT_START, text);
}

/* The other checks run on a standby too. */
static void validate_commands(const struct plan *p, struct plan_finding *f)
{
	for (size_t k = 0; k < p->policy.check_count; k++)
		if (p->policy.checks[k].kind == POLICY_SERVICE && !check_is_network(p->checks[k]))
			validate_shell(p, "--check", check_text(p->checks[k]), f);
	if (p->definition.rank)
		validate_shell(p, "--rank", p->definition.rank, f);
	if (p->definition.on_change)
		validate_shell(p, "--on-change", p->definition.on_change, f);
}

void plan_warn_of_commands(const struct plan *p, struct cli *c)
{
	struct plan_finding f = {.validity = RESOURCE_VALID};

	validate_commands(p, &f);
	if (f.validity != RESOURCE_VALID)
		out_note(c, "warning: %s", f.text);
}

/* `service reload` refuses these on the holder. They would also fail after a restart. */
static bool passes_new_checks(const struct plan *p, struct plan *next)
{
	for (size_t k = 0; k < next->policy.check_count; k++) {
		if (next->policy.checks[k].kind == POLICY_READY || plan_find_same_check(p, next, k) != POLICY_NEW_CHECK)
			continue;
		if (check_run(next->checks[k]))
			continue;
		resource_format(next->error.message, "the %s in %s fails: %s", next->policy.checks[k].label, p->path,
			check_reason(next->checks[k]));
		return false;
	}
	return true;
}

/* What a start would build from an edited file. The process ends without freeing it. */
static bool accepts_definition(const struct plan *p, const struct cli *c, bool is_running, struct plan *next)
{
	struct plan_finding commands = {.validity = RESOURCE_VALID};

	if (json_equal(next->definition.json, p->definition.json))
		return true;
	if (sandbox_exists(p->name) && !sandbox_fits(&next->definition)) /* the next supervisor has no sandbox */
		return true;
	plan_init_context(next, p->context.is_from_file, p->context.is_installed);
	if (!plan_add_resources(next, c, &next->error) || !plan_add_checks(next, &next->error))
		return false;
	validate_commands(next, &commands);
	resource_format(next->error.message, "%s", commands.text);
	if (commands.validity != RESOURCE_VALID)
		return false;
	if (!is_running ||
		plan_find_effect(next, p->reload_key) == SETTINGS_RESTART) /* other resources may pass them */
		return true;
	return passes_new_checks(p, next);
}

/* An error may quote the file, which is private, so only the log gets it. */
static void validate_file(const struct plan *p, const struct cli *c, bool is_running, struct plan_finding *f)
{
	static struct plan next;
	char flaw[SERVICE_FILE_ERROR_SIZE] = "", text[RESOURCE_TEXT_SIZE];

	if (!p->context.is_from_file || f->validity >= RESOURCE_CANNOT_RESTART)
		return;
	next = (struct plan){.name = p->name, .path = p->path};
	if (!service_file_read(p->path, &next.definition, flaw) && accepts_definition(p, c, is_running, &next))
		return;
	resource_format(
		text, "%s %s", p->path, access(p->path, F_OK) == 0 ? "is not usable; see the log" : "is missing");
	add_finding(f, RESOURCE_CANNOT_RESTART, text);
	resource_format(f->detail, "%s", flaw[0] ? flaw : next.error.message);
}

/* The port on which the check tests an application that only the holder runs, or 0. */
static uint16_t find_own_port(const struct definition *d, const char *text)
{
	struct check *check = check_new("", text, 0, &(struct resource_error){0});
	const bool is_local = check && check_is_network(check) && check_targets_loopback(check);
	const uint16_t port = is_local ? check_port(check) : 0;

	check_free(check);
	return definition_has_only_addresses(d) || definition_count(d, DEFINITION_POSTGRES) ? 0 : port;
}

static const char *find_url_path(const char *url)
{
	const char *slash = strchr(strstr(url, "//") + 2, '/');

	return slash ? slash : "/";
}

/* With different paths, two checks may reach their applications through one proxy. */
static bool has_same_check(const char *file, const char *check, uint16_t port)
{
	char flaw[SERVICE_FILE_ERROR_SIZE];
	struct definition d;
	bool is_same = false;

	if (service_file_read(file, &d, flaw))
		return false;
	for (size_t k = 0; k < d.checks.count && !is_same; k++)
		is_same = find_own_port(&d, d.checks.at[k]) == port &&
			  strcmp(find_url_path(d.checks.at[k]), find_url_path(check)) == 0;
	definition_deinit(&d);
	return is_same;
}

static bool has_listener(const char *address, uint16_t port)
{
	const uint64_t id = listener_identify(address, port);

	return id != 0 && id != LISTENER_NONE;
}

/* Next to the other service, the application could not bind its port, and its check would pass all the same. */
static void validate_port(const struct plan *p, const char *check, struct plan_finding *f)
{
	const uint16_t port = find_own_port(&p->definition, check);
	char pattern[PATH_MAX], text[RESOURCE_TEXT_SIZE];
	glob_t files = {0};

	if (!port || !(has_listener("127.0.0.1", port) || has_listener("::1", port)))
		return;
	(void)snprintf(pattern, sizeof(pattern), "%.*s/*.json", (int)(strrchr(p->path, '/') - p->path), p->path);
	(void)glob(pattern, 0, NULL, &files);
	for (size_t i = 0; i < files.gl_pathc; i++) {
		if (strcmp(files.gl_pathv[i], p->path) == 0 || !has_same_check(files.gl_pathv[i], check, port))
			continue;
		resource_format(text, "its port %u is in use, and the service in %s checks that port too", port,
			files.gl_pathv[i]);
		add_finding(f, RESOURCE_CANNOT_START, text);
	}
	globfree(&files);
}

static void validate_own_unit(const struct plan *p, struct plan_finding *f)
{
	static const char *const flaws[] = {[UNIT_FILE_DISABLED] = "is not enabled",
		[UNIT_FILE_MASKED] = "is masked",
		[UNIT_FILE_MASKED_RUNTIME] = "is masked",
		[UNIT_FILE_MISSING] = "has no unit file"};
	char unit[RESOURCE_TEXT_SIZE], text[RESOURCE_TEXT_SIZE], program[UNIT_FILES_PROGRAM_SIZE];
	enum unit_file_state state;

	if (!p->context.is_installed || !cgroup_is_service_unit())
		return;
	resource_format(unit, "p2pos-service@%s.service", p->name);
	state = unit_files_read_state("", unit);
	if (state != UNIT_FILE_ENABLED)
		resource_format(text, "p2pos-service@%s %s", p->name, flaws[state]);
	else if (!unit_files_check_program("", unit, program))
		resource_format(text, "%s is missing or not executable", program);
	else
		return;
	add_finding(f, RESOURCE_CANNOT_RESTART, text);
}

static void validate_forwarding(const struct plan *p, const struct view_service *view, struct plan_finding *f)
{
	const char *sysctl = routing_find_missing_sysctl(p, view);
	char text[RESOURCE_TEXT_SIZE];

	if (!sysctl)
		return;
	resource_format(text, "%s is 0, but another server of this router has it on", sysctl);
	add_finding(f, RESOURCE_CANNOT_START, text);
}

struct plan_finding plan_validate(
	const struct plan *p, const struct cli *c, const struct view_service *view, bool is_running)
{
	struct plan_finding f = {.validity = RESOURCE_VALID};

	validate_resources(p, &f);
	validate_commands(p, &f);
	validate_forwarding(p, view, &f);
	for (size_t k = 0; k < p->definition.checks.count && !is_running; k++)
		validate_port(p, p->definition.checks.at[k], &f);
	validate_file(p, c, is_running, &f);
	validate_own_unit(p, &f);
	return f;
}

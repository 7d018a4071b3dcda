/* SPDX-License-Identifier: Apache-2.0 */
/* update: runs p2pos-update (packaging/update.sh), and converts its output for --json and --field. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/ui/out.h"

#define LINE_BYTES_MAX 1024

/* Returns the path of p2pos-update under this program's installation prefix, or NULL if it is missing. */
static const char *find_program(char path[PATH_MAX])
{
	static const char name[] = "libexec/p2pos/p2pos-update";
	ssize_t n = readlink("/proc/self/exe", path, PATH_MAX - sizeof(name));

	if (n <= 0)
		return NULL;
	path[n] = '\0';
	for (int up = 0; up < 2; up++)
		*strrchr(path, '/') = '\0';
	n = (ssize_t)strlen(path);
	(void)snprintf(path + n, PATH_MAX - (size_t)n, "/%s", name);
	return access(path, X_OK) == 0 ? path : NULL;
}

static void print_lines(struct cli *c, json_t *r)
{
	const char *key;
	json_t *v;

	(void)c;
	json_object_foreach(r, key, v)
		printf("%-10s %s\n", key, json_is_string(v) ? json_string_value(v) : "-");
}

/* Parses a line "KEY  VALUE", where "-" means null. A line that starts with the program's name is a message, and only
 * the last one is kept. */
static void parse_line(char *line, json_t *r, char last_message[LINE_BYTES_MAX])
{
	static const char name[] = "p2pos-update: ";
	size_t key = strcspn(line, " "), value = key + strspn(line + key, " ");

	line[strcspn(line, "\n")] = '\0';
	if (strncmp(line, name, sizeof(name) - 1) == 0) {
		(void)snprintf(last_message, LINE_BYTES_MAX, "%s", line + sizeof(name) - 1);
	} else if (value > key) {
		line[key] = '\0';
		json_object_set_new(r, line, strcmp(line + value, "-") == 0 ? json_null() : json_string(line + value));
	}
}

int cmd_update(struct cli *c)
{
	char path[PATH_MAX], line[LINE_BYTES_MAX], last_message[LINE_BYTES_MAX] = "";
	const char *program = find_program(path), *action = c->argc ? c->argv[0] : "status";
	char *argv[] = {path, (char *)action, cli_given(c, "force") ? "--force" : NULL, NULL};
	int pipes[2], status = 0;
	json_t *r;
	FILE *in;
	pid_t pid;

	if (strcmp(action, "status") != 0 && strcmp(action, "check") != 0 && strcmp(action, "apply") != 0 && strcmp(action, "rollback") != 0)
		return out_fail(c, CLI_USAGE, "use status, check, apply or rollback",
			"update: unknown action '%s'", action);
	if (!program)
		return out_fail(c, CLI_UNAVAILABLE,
			"update p2pos the way it was installed, for example with the package manager",
			"this installation does not include p2pos-update");
	if (!c->json && !c->field) {
		(void)execv(program, argv);
		return out_fail(c, CLI_SOFTWARE, NULL, "cannot run %s: %s", program, strerror(errno));
	}
	if (pipe2(pipes, O_CLOEXEC))
		return out_fail(c, CLI_SOFTWARE, NULL, "cannot start the updater: %s", strerror(errno));
	pid = fork();
	if (pid == 0) {
		(void)dup2(pipes[1], STDOUT_FILENO);
		(void)dup2(pipes[1], STDERR_FILENO);
		(void)execv(program, argv);
		_exit(CLI_SOFTWARE);
	}
	close(pipes[1]);
	in = fdopen(pipes[0], "r");
	r = json_object();
	while (in && fgets(line, sizeof(line), in))
		parse_line(line, r, last_message);
	if (in)
		(void)fclose(in);
	if (pid < 0 || waitpid(pid, &status, 0) != pid || !WIFEXITED(status) || WEXITSTATUS(status) != 0) {
		json_decref(r);
		return out_fail(c, pid > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : CLI_SOFTWARE,
			"check the update state: p2posctl update status",
			"%s", *last_message ? last_message : "the updater was terminated");
	}
	return out_result(c, r, CLI_OK, print_lines);
}

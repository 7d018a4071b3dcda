/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/process/container.h"

#include <string.h>

#include "cli/process/child.h"
#include "proto/base/text.h"

#define SYSTEMCTL_MS 5000

/* With these, the script of `sh -c` and both forms of an option's value become words too. */
#define SEPARATORS " \t\n'\"`();&|="

static const char *const engines[] = {
	"podman", "podman-remote", "podman-compose", "docker", "docker-compose", "nerdctl", NULL};
static const char *const wrappers[] = {
	"sh", "bash", "dash", "env", "sudo", "su", "runuser", "setpriv", "flock", "nice", "timeout", NULL};
static const char *const start_verbs[] = {"run", "start", "restart", "up", "play", NULL};
static const char *const other_verbs[] = {"stop", "kill", "rm", "down", "pull", "build", "create", "exec", "logs",
	"wait", "inspect", "ps", "healthcheck", NULL};
/* Before the verb, these mean that the options of `run` are not the local engine's. */
static const char *const indirections[] = {
	"compose", "--remote", "-r", "--url", "--connection", "-c", "--context", "--host", "-H", NULL};

/* The word is empty at the end of the line. */
static struct bytes next_word(const char **at)
{
	const char *word = *at + strspn(*at, SEPARATORS);

	*at = word + strcspn(word, SEPARATORS);
	return bytes_of(word, (size_t)(*at - word));
}

static bool is_word(struct bytes word, const char *text)
{
	return bytes_eq(word, bytes_str(text));
}

static bool is_listed(struct bytes word, const char *const *list)
{
	while (*list && !is_word(word, *list))
		list++;
	return *list != NULL;
}

static struct bytes strip_directory(struct bytes path)
{
	size_t start = path.len;

	while (start > 0 && path.at[start - 1] != '/')
		start--;
	return bytes_of(path.at + start, path.len - start);
}

/* Reads up to the verb of an engine. Returns an empty word unless that starts a container. */
static struct bytes read_start_verb(const char **at, bool *is_direct)
{
	for (struct bytes word; (word = next_word(at)).len > 0;) {
		if (is_listed(word, start_verbs))
			return word;
		if (is_listed(word, other_verbs))
			break;
		if (is_listed(word, indirections))
			*is_direct = false;
	}
	return bytes_str("");
}

/* As in the engines, the last value of an option counts. */
static void read_run_options(struct container *c, const char *at, const char *end)
{
	bool is_split = false, has_parent = false;

	for (struct bytes word; (word = next_word(&at)).len > 0 && at <= end;) {
		if (is_word(word, "--cgroups"))
			is_split = is_word(next_word(&at), "split");
		else if (is_word(word, "--cgroup-parent"))
			has_parent = text_copy(c->slice, sizeof(c->slice), next_word(&at));
	}
	if (has_parent && strstr(c->slice, ".slice"))
		c->place = CONTAINER_IN_SLICE;
	else if (is_split)
		c->place = CONTAINER_INSIDE;
}

static void keep_least_safe(struct container *c, struct container found)
{
	if (found.place == CONTAINER_IN_SLICE && c->place == CONTAINER_IN_SLICE && strcmp(found.slice, c->slice) != 0)
		found.place = CONTAINER_OUTSIDE; /* only one slice is tracked */
	found.opens_session = c->opens_session;
	if (found.place > c->place)
		*c = found;
}

/* The engine's arguments reach from `at` to `end`. */
static void scan_engine(struct container *c, struct bytes engine, const char *at, const char *end)
{
	struct container found = {.place = CONTAINER_OUTSIDE, .is_podman = bytes_starts(engine, bytes_str("podman"))};
	bool is_direct = is_word(engine, "podman") || is_word(engine, "docker");
	struct bytes verb = read_start_verb(&at, &is_direct);

	if (verb.len == 0 || at > end)
		return;
	if (is_direct && is_word(verb, "run"))
		read_run_options(&found, at, end);
	keep_least_safe(c, found);
}

static bool has_sudo_su(const char *at)
{
	bool follows_sudo = false;

	for (struct bytes word; (word = strip_directory(next_word(&at))).len > 0 || *at;) {
		if (follows_sudo && is_word(word, "su"))
			return true;
		follows_sudo = is_word(word, "sudo") || (follows_sudo && bytes_starts(word, bytes_str("-")));
	}
	return false;
}

void container_scan(struct container *c, const char *line)
{
	const char *at = line;
	struct bytes program = strip_directory(next_word(&at));

	if (is_listed(program, engines))
		scan_engine(c, program, at, at + strlen(at));
	if (!is_listed(program, wrappers))
		return;
	c->opens_session |= has_sudo_su(line);
	for (struct bytes word; (word = next_word(&at)).len > 0;) {
		const char *end;

		if (!is_listed(strip_directory(word), engines))
			continue;
		end = at + strcspn(at, ";&|\n");
		scan_engine(c, strip_directory(word), at, end);
		at = end;
	}
}

/* Returns true if `verb` comes before the other known verbs of the command at `at`. */
static bool has_verb(const char *at, const char *verb)
{
	const char *end = at + strcspn(at, ";&|\n");

	for (struct bytes word; (word = next_word(&at)).len > 0 && at <= end;)
		if (is_listed(word, start_verbs) || is_listed(word, other_verbs))
			return is_word(word, verb);
	return false;
}

static bool is_oneshot_unit(struct bytes word)
{
	char unit[CONTAINER_SLICE_SIZE];
	const char *const argv[] = {"systemctl", "show", "--property=Type", "--value", "--", unit, NULL};

	if (!text_copy(unit, sizeof(unit), word) || unit[0] == '-')
		return false;
	return strcmp(child_run((char *const *)argv, SYSTEMCTL_MS).output, "oneshot\n") == 0;
}

/* `at` has the arguments of `systemctl` or `service`. */
static bool starts_oneshot_unit(const char *at)
{
	const char *end = at + strcspn(at, ";&|\n");

	if (!has_verb(at, "start") && !has_verb(at, "restart"))
		return false;
	for (struct bytes word; (word = next_word(&at)).len > 0 && at <= end;)
		if (!is_listed(word, start_verbs) && is_oneshot_unit(word))
			return true;
	return false;
}

/* Does the command ask a manager to do its work? A daemon that it restarts, or starts among other steps, is meant to
 * stay, as after an upgrade. */
static bool delegates_work(const char *line)
{
	const bool is_single = strpbrk(line, ";&|\n") == NULL;
	const char *at = line;

	for (struct bytes word; (word = strip_directory(next_word(&at))).len > 0 || *at;) {
		const bool controls_units = is_word(word, "systemctl") || is_word(word, "service");

		if (is_listed(word, engines) && has_verb(at, "exec"))
			return true;
		if (is_word(word, "systemd-run"))
			return true;
		if (controls_units && is_single && has_verb(at, "start"))
			return true;
		if (controls_units && starts_oneshot_unit(at))
			return true;
		if (!container_is_wrapper_command(line))
			break;
	}
	return false;
}

const char *container_find_escape(char *const *argv)
{
	struct container found = {0};
	struct buf line = BUF_INIT;
	bool is_delegated;

	for (; *argv; argv++)
		(void)buf_printf(&line, "%s ", *argv);
	container_scan(&found, buf_cstr(&line));
	is_delegated = delegates_work(buf_cstr(&line));
	buf_deinit(&line);
	if (found.place > CONTAINER_INSIDE)
		return "its container would outlast a lost lease";
	if (is_delegated)
		return "systemd or a container engine would do its work, which would outlast a lost lease";
	return found.opens_session ? "it runs su through sudo, so its work could outlast a lost lease; su alone is safe" : NULL;
}

bool container_is_podman_command(const char *line)
{
	return is_word(strip_directory(next_word(&line)), "podman");
}

bool container_is_wrapper_command(const char *line)
{
	return is_listed(strip_directory(next_word(&line)), wrappers);
}

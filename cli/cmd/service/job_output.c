/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/job_output.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/process/caller.h"
#include "cli/cli.h"
#include "cli/process/tree.h"
#include "config/file.h"
#include "proto/base/number.h"

#define REDIRECT_MS    500  /* from a shell's redirection to the start of this program */
#define READER_MS      2000 /* for the shell to start the next program of a pipeline; `$(once)` has none */
#define READER_POLL_MS 10
#define PATH_SIZE      48

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/* /etc/shells may be missing, and also lists programs such as tmux. */
static bool is_shell(long pid)
{
	static const char *const shells[] = {
		"sh", "ash", "bash", "busybox", "csh", "dash", "fish", "ksh", "mksh", "tcsh", "yash", "zsh"};
	char path[PATH_SIZE], program[PATH_MAX] = "", *name;

	(void)snprintf(path, sizeof(path), "/proc/%ld/exe", pid);
	if (readlink(path, program, sizeof(program) - 1) < 0)
		return false;
	name = basename(program);
	name[strcspn(name, " -0123456789")] = '\0'; /* "bash (deleted)", "zsh-5.9", "ksh93" */
	for (size_t i = 0; i < sizeof(shells) / sizeof(shells[0]); i++)
		if (strcmp(name, shells[i]) == 0)
			return true;
	return false;
}

/* The mode of the link shows how the file was opened. */
static bool writes_to(long pid, const struct stat *out)
{
	char pattern[PATH_SIZE];
	bool is_found = false;
	struct stat file;
	glob_t links;

	(void)snprintf(pattern, sizeof(pattern), "/proc/%ld/fd/*", pid);
	if (glob(pattern, GLOB_NOSORT, NULL, &links) != 0)
		return false;
	for (size_t i = 0; i < links.gl_pathc && !is_found; i++)
		is_found = stat(links.gl_pathv[i], &file) == 0 && is_same_file(&file, out) &&
			   lstat(links.gl_pathv[i], &file) == 0 && (file.st_mode & S_IWUSR);
	globfree(&links);
	return is_found;
}

/* A shell closes its copy of a new pipe only after it has started this program. Then it sleeps. */
static void wait_until_asleep(long shell, int64_t until)
{
	for (bool is_busy = true; is_busy && cli_clock_ms() < until;) {
		struct buf status = caller_read_file(shell, "status");

		is_busy = strstr(buf_cstr(&status), "\nState:\tR") || strstr(buf_cstr(&status), "\nState:\tD");
		buf_deinit(&status);
		if (is_busy)
			cli_pause_ms(READER_POLL_MS);
	}
}

/* Returns the command line of the program below `shell` that reads the pipe, or nothing. */
static struct buf find_reader(long shell, const struct stat *pipe)
{
	struct tree below = tree_scan_below((pid_t)shell);
	struct buf words = BUF_INIT;
	char path[PATH_SIZE];
	struct stat in;

	for (size_t i = 0; i < below.count && words.len == 0; i++) {
		(void)snprintf(path, sizeof(path), "/proc/%ld/fd/0", (long)below.at[i].pid);
		if (stat(path, &in) != 0 || !is_same_file(&in, pipe) || is_shell(below.at[i].pid))
			continue;
		buf_deinit(&words);
		words = caller_read_file(below.at[i].pid, "cmdline");
	}
	tree_deinit(&below);
	return words;
}

/* An empty input does no harm to these. */
static bool is_logger(struct buf *words)
{
	const char *first = buf_cstr(words), *name = strrchr(first, '/') ? strrchr(first, '/') + 1 : first;

	if (strcmp(name, "tee") == 0)
		return memmem(first, words->len, "\0-a", sizeof("\0-a")) != NULL;
	return strcmp(name, "logger") == 0 || strcmp(name, "systemd-cat") == 0;
}

/* Has the calling shell made the pipe for this command's data, as for `once | gzip` or `$(once)`? Cron, ssh and Ansible
 * are no shells, and a shell that they start writes to their pipe itself. */
static bool is_data_pipe(const struct stat *out)
{
	const long caller = caller_find("once").pid;
	const int64_t until = cli_clock_ms() + READER_MS;
	struct buf reader;
	bool is_log;

	if (!is_shell(caller))
		return false;
	wait_until_asleep(caller, until);
	if (writes_to(caller, out))
		return false;
	while ((reader = find_reader(caller, out)).len == 0 && cli_clock_ms() < until) {
		buf_deinit(&reader);
		cli_pause_ms(READER_POLL_MS);
	}
	is_log = is_logger(&reader);
	buf_deinit(&reader);
	return !is_log;
}

enum job_output job_output_classify(int64_t invoked_ms)
{
	struct stat out, err;
	bool takes_errors;

	if (fstat(STDOUT_FILENO, &out) != 0)
		return JOB_OUTPUT_OTHER;
	takes_errors = fstat(STDERR_FILENO, &err) == 0 && is_same_file(&err, &out);
	if (S_ISFIFO(out.st_mode))
		return !takes_errors && is_data_pipe(&out) ? JOB_OUTPUT_PRODUCT : JOB_OUTPUT_OTHER;
	if (!S_ISREG(out.st_mode) || out.st_size > 0)
		return JOB_OUTPUT_OTHER;
	if (out.st_nlink == 0) /* Debian's cron collects the text of its mail in such a file */
		return JOB_OUTPUT_OTHER;
	if (fcntl(STDOUT_FILENO, F_GETFL) & O_APPEND)
		return JOB_OUTPUT_OTHER;
	if (takes_errors)
		return JOB_OUTPUT_LOG;
	if ((int64_t)out.st_mtim.tv_sec * 1000 + out.st_mtim.tv_nsec / 1000000 < invoked_ms - REDIRECT_MS)
		return JOB_OUTPUT_LOG;
	return JOB_OUTPUT_PRODUCT;
}

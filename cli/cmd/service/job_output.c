/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/job_output.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/file.h"

#define REDIRECT_MS    500     /* from a shell's redirection to the start of this program */
#define PROC_BYTES_MAX 4194304 /* a longer command line counts as that of a script */
#define PATH_SIZE      48

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/* Returns what follows `mark` in a file of the process, as a number; -1 if `mark` is not there. */
static long read_after(long pid, const char *name, struct bytes mark)
{
	struct buf text = BUF_WITH_MAX(PROC_BYTES_MAX);
	const char *found = NULL;
	char path[PATH_SIZE];
	long number;

	(void)snprintf(path, sizeof(path), "/proc/%ld/%s", pid, name);
	if (file_read(path, &text, NULL) == 0 && text.len > 0)
		found = memmem(buf_cstr(&text), text.len, mark.at, mark.len);
	number = found ? strtol(found + mark.len, NULL, 10) : -1;
	buf_deinit(&text);
	return number;
}

/* Is it the output of a whole script? A wrapper such as sudo shares it too, but has this command's words. */
static bool is_from_script(const struct stat *out)
{
	long pid = getppid();
	char path[PATH_SIZE];
	struct stat outer;

	while (read_after(pid, "cmdline", BYTES_LIT("\0once\0")) != -1)
		pid = read_after(pid, "status", BYTES_LIT("\nPPid:"));
	(void)snprintf(path, sizeof(path), "/proc/%ld/fd/1", pid);
	return stat(path, &outer) != 0 || is_same_file(&outer, out);
}

/* Cron, ssh and other callers read a pipe too, but not as their standard input. */
static bool feeds_pipeline(const struct stat *out)
{
	bool is_found = false;
	struct stat in;
	glob_t inputs;

	if (is_from_script(out) || glob("/proc/[0-9]*/fd/0", GLOB_NOSORT, NULL, &inputs) != 0)
		return false;
	for (size_t i = 0; i < inputs.gl_pathc && !is_found; i++)
		is_found = stat(inputs.gl_pathv[i], &in) == 0 && is_same_file(&in, out);
	globfree(&inputs);
	return is_found;
}

enum job_output job_output_classify(int64_t invoked_ms)
{
	struct stat out, err;
	bool takes_errors;

	if (fstat(STDOUT_FILENO, &out) != 0)
		return JOB_OUTPUT_OTHER;
	takes_errors = fstat(STDERR_FILENO, &err) == 0 && is_same_file(&err, &out);
	if (S_ISFIFO(out.st_mode))
		return !takes_errors && feeds_pipeline(&out) ? JOB_OUTPUT_PRODUCT : JOB_OUTPUT_OTHER;
	if (!S_ISREG(out.st_mode) || out.st_size > 0)
		return JOB_OUTPUT_OTHER;
	if (fcntl(STDOUT_FILENO, F_GETFL) & O_APPEND)
		return JOB_OUTPUT_OTHER;
	if (takes_errors)
		return JOB_OUTPUT_LOG;
	if ((int64_t)out.st_mtim.tv_sec * 1000 + out.st_mtim.tv_nsec / 1000000 < invoked_ms - REDIRECT_MS)
		return JOB_OUTPUT_LOG;
	return JOB_OUTPUT_PRODUCT;
}

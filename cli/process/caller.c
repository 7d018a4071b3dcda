/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/process/caller.h"

#include <stdio.h>
#include <unistd.h>

#include "config/file.h"
#include "proto/base/number.h"

#define PROC_BYTES_MAX 4194304 /* a longer command line counts as that of a script */

struct buf caller_read_file(long pid, const char *name)
{
	struct buf text = BUF_WITH_MAX(PROC_BYTES_MAX);
	char path[48];

	(void)snprintf(path, sizeof(path), "/proc/%ld/%s", pid, name);
	if (file_read(path, &text, NULL) != 0)
		buf_reset(&text);
	return text;
}

/* Returns the parent of a wrapper or a subshell, which has the arguments of its parent; otherwise 0. */
static long skip_process(long pid, struct bytes argument)
{
	struct buf status = caller_read_file(pid, "status"), words = caller_read_file(pid, "cmdline");
	const char *field = strstr(buf_cstr(&status), "\nPPid:");
	const long parent = field ? number_first(field + strlen("\nPPid:")) : 0;
	struct buf parent_words = caller_read_file(parent, "cmdline");
	const bool is_skipped = words.len > 0 && (memmem(words.data, words.len, argument.at, argument.len) ||
							 bytes_eq(buf_bytes(&words), buf_bytes(&parent_words)));

	buf_deinit(&status);
	buf_deinit(&words);
	buf_deinit(&parent_words);
	return is_skipped ? parent : 0;
}

struct caller caller_find(const char *word)
{
	struct caller c = {.pid = getppid(), .child = getpid()};
	struct buf argument = BUF_INIT;

	(void)buf_put_u8(&argument, 0);
	(void)buf_put(&argument, bytes_of(word, strlen(word) + 1));
	for (long parent; (parent = skip_process(c.pid, buf_bytes(&argument))) > 0;)
		c = (struct caller){.pid = parent, .child = c.pid};
	buf_deinit(&argument);
	return c;
}

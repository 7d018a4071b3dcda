/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/journal.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A child inherits the variable, but may have another standard error. */
static bool is_journal(void)
{
	const char *named = getenv("JOURNAL_STREAM");
	struct stat st;
	char actual[48];

	if (!named || fstat(STDERR_FILENO, &st) != 0)
		return false;
	(void)snprintf(
		actual, sizeof(actual), "%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
	return strcmp(named, actual) == 0;
}

const char *journal_warning(void)
{
	return is_journal() ? "<4>" : "";
}

const char *journal_error(void)
{
	return is_journal() ? "<3>" : "";
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The check of `doctor` for a copy of the alert rules in this server's Prometheus, which no upgrade replaces.
 *
 * Operators adapt thresholds and split the file, so only the names of the rules are compared, across all files. A name
 * in a comment counts, which is how an operator declines a rule. */
#include <ctype.h>
#include <glob.h>
#include <string.h>

#include "cli/diag/doctor.h"
#include "config/file.h"
#include "proto/diagnose/problem.h"

#define RULE_FILES     "/etc/prometheus/{,*/}*.{yml,yaml,rules}"
#define TEXT_BYTES_MAX ((size_t)16 << 20) /* of all files together; beyond it, nothing is reported */

/* Returns false if a file cannot be read, because it may have any rule. */
static bool read_rule_files(struct buf *text)
{
	glob_t found = {0};
	bool is_complete = glob(RULE_FILES, GLOB_BRACE, NULL, &found) == 0;

	for (size_t i = 0; i < found.gl_pathc && is_complete; i++)
		is_complete = file_read(found.gl_pathv[i], text, NULL) == 0 && buf_put_str(text, "\n") == 0;
	globfree(&found);
	return is_complete;
}

static bool has_name(const char *text, const char *name, size_t len)
{
	for (const char *at = strchr(text, name[0]); at; at = strchr(at + 1, name[0]))
		if (strncmp(at, name, len) == 0 && !isalnum((unsigned char)at[len]))
			return true;
	return false;
}

/* `names` are separated by spaces. */
static void add_missing_rules(struct buf *missing, const char *text, const char *names)
{
	while (*names) {
		const size_t len = strcspn(names, " ");

		if (!has_name(text, names, len) && !has_name(buf_cstr(missing), names, len))
			(void)buf_printf(missing, "%s%.*s", missing->len ? ", " : "", (int)len, names);
		names += len + strspn(names + len, " ");
	}
}

static void report_missing_rules(struct doctor *d, const char *text)
{
	struct buf missing = BUF_INIT;

	for (enum problem_id id = 0; id < PROBLEM_COUNT; id++)
		if (problem_get(id)->rules)
			add_missing_rules(&missing, text, problem_get(id)->rules);
	if (missing.len)
		doctor_say(d, DOCTOR_WARN, "alert rules",
			"load the installed alerts.yml and dashboard; to do without a rule, name it in a comment",
			"the rules in /etc/prometheus lack %s", buf_cstr(&missing));
	buf_deinit(&missing);
}

void doctor_check_alert_rules(struct doctor *d)
{
	struct buf text = BUF_WITH_MAX(TEXT_BYTES_MAX);

	if (strcmp(d->data_dir, CLI_STATE_DEFAULT) != 0)
		return;
	/* Every release has this rule. Without it, the operator's rules are no copy of ours. */
	if (read_rule_files(&text) && strstr(buf_cstr(&text), "alert: P2posNoQuorum"))
		report_missing_rules(d, buf_cstr(&text));
	buf_deinit(&text);
}

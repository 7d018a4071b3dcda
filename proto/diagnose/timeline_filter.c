/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/timeline_filter.h"

#include <string.h>

#include "proto/lease/wire.h"
#include "proto/p2pos/history_problem.h"

_Static_assert(HISTORY_SUBJECT_SIZE == LEASE_NAME_SIZE, "a filter holds the name of any lease");

bool timeline_filter_is_set(const struct history_filter *f)
{
	return f->peer[0] || f->service[0];
}

static bool starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool starts_with_word(const char *text, const char *word)
{
	return text && starts_with(text, word) && strcspn(text, " :") == strlen(word);
}

static bool is_about_service(const char *name, const char *what, const char *reason)
{
	struct history_problem p;

	if (starts_with(what, "problem"))
		return history_read_problem(bytes_str(reason), &p) && strcmp(p.subject, name) == 0;
	if (starts_with(what, "operation"))
		return (starts_with(reason, "service.") || starts_with(reason, "lease.")) && strchr(reason, ' ') &&
		       strcmp(strchr(reason, ' ') + 1, name) == 0;
	if (starts_with(what, "lease_"))
		return starts_with_word(reason, name) || starts_with_word(job_name_of(reason), name);
	return (starts_with(what, "service_") || strcmp(what, "job_run") == 0 || strcmp(what, "holder_failed") == 0) &&
	       starts_with_word(reason, name);
}

bool timeline_filter_passes(const struct history_filter *f, const char *what, const char *peer, const char *reason)
{
	const char *previous = f->peer[0] ? strstr(reason, " from=") : NULL; /* see history_change_text() */

	if (f->keeps_context && strcmp(what, "clock_jump") == 0) /* corrects the times before it */
		return true;
	if (f->keeps_context && !f->service[0] && strcmp(what, "started") == 0) /* shows a total outage */
		return true;
	if (f->service[0] && !is_about_service(f->service, what, reason))
		return false;
	return !f->peer[0] || strcmp(peer, f->peer) == 0 ||
	       (previous && starts_with_word(previous + strlen(" from="), f->peer));
}

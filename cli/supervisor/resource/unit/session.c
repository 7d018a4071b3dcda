/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/session.h"

#include <stdlib.h>
#include <systemd/sd-login.h>

#include "cli/supervisor/resource/unit/group.h"

/* A PID file can name a process that an administrator has started, and that login must not be ended. */
static bool is_change_of_user(const char *session)
{
	static const char *const services[] = {"su", "su-l", "runuser", "runuser-l", "sudo", "sudo-i", NULL};
	char *service = NULL;
	bool is_found = sd_session_get_service(session, &service) >= 0 && unit_is_one_of(service, services);

	free(service);
	return is_found;
}

/* Usually there is none, which saves reading all of /proc. */
static bool exists_change_of_user(void)
{
	char **sessions = NULL;
	const int count = sd_get_sessions(&sessions);
	bool is_found = false;

	for (int i = 0; i < count; i++) {
		is_found |= is_change_of_user(sessions[i]);
		free(sessions[i]);
	}
	free((void *)sessions);
	return is_found;
}

void unit_find_sessions(pid_t pid, void (*on_scope)(void *arg, const char *name), void *arg)
{
	struct tree t;

	if (!exists_change_of_user())
		return;
	t = tree_scan_below(pid);
	for (size_t i = 0; i <= t.count; i++) {
		const pid_t one = i < t.count ? t.at[i].pid : pid;
		char *session = NULL, *scope = NULL;

		if (sd_pid_get_session(one, &session) >= 0 && is_change_of_user(session) &&
			sd_pid_get_unit(one, &scope) >= 0)
			on_scope(arg, scope);
		free(session);
		free(scope);
	}
	tree_deinit(&t);
}

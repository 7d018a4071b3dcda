/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/self_check.h"

bool self_check_allows_vote(const struct self_check *c)
{
	return !c->disk_error && !c->is_disk_full && !c->is_database_replaced;
}

void self_check_add_alerts(const struct self_check *c, struct view_alerts *alerts)
{
	if (c->disk_error)
		view_add_alert(alerts, "disk_unusable", NULL,
			json_sprintf("p2posd cannot write to its data directory: %s", c->disk_error));
	if (c->is_database_replaced)
		view_add_alert(alerts, "database_replaced", NULL,
			json_string("the database was deleted or replaced while p2posd was running"));
	if (c->unapplied_listen[0])
		view_add_alert(alerts, "listen_differs", NULL,
			json_sprintf("the open sockets differ from the setting listen, for %s", c->unapplied_listen));
	else if (c->former_port)
		view_add_alert(alerts, "listen_differs", NULL,
			json_sprintf("the former address of %s stays open until p2posd is restarted", c->former_port));
	if (c->is_cluster_different)
		view_add_alert(alerts, "cluster_differs", NULL,
			json_string("the configuration names another cluster than the one with which p2posd runs"));
	if (c->obstacle == START_NOT_ENABLED)
		view_add_alert(alerts, "not_enabled", NULL,
			json_string("p2posd is not enabled, so it would not start at boot"));
	else if (c->obstacle != START_POSSIBLE)
		view_add_alert(alerts, "restart_would_fail", NULL,
			json_sprintf("p2posd would not start again: %s", c->start_error));
}

void self_check_add_member_alert(const char *member, uint64_t obstacle, struct view_alerts *alerts)
{
	static const char *const causes[] = {
		[START_UNKNOWN] = "its start check fails",
		[START_CONFIG] = "its configuration is unusable",
		[START_KEY] = "its node key is missing, unusable or another one",
		[START_PROGRAM] = "its program is missing or not executable",
		[START_UNIT] = "p2posd.service is masked or missing",
		[START_NOT_ENABLED] = "p2posd.service is not enabled",
	};

	if (obstacle != START_POSSIBLE)
		view_add_alert(alerts, "member_cannot_restart", member,
			json_sprintf("%s would not return after a reboot: %s", member,
				causes[obstacle <= START_NOT_ENABLED ? obstacle : START_UNKNOWN]));
}

/* SPDX-License-Identifier: Apache-2.0 */
/* self_check.h: what a daemon has found out about its own disk and its next start. daemon/self_check.c collects it. */
#ifndef P2POS_DIAGNOSE_SELF_CHECK_H
#define P2POS_DIAGNOSE_SELF_CHECK_H

#include <stdbool.h>

#include "proto/view/alert.h"

#define SELF_CHECK_TEXT_SIZE 512 /* a longer text is cut */

/* The values are published in the metadata. */
enum start_obstacle {
	START_POSSIBLE,
	START_UNKNOWN, /* the check does not finish */
	START_CONFIG,
	START_KEY,
	START_PROGRAM,
	START_UNIT,
	START_NOT_ENABLED, /* a restart of the daemon alone would succeed */
};

struct self_check {
	enum start_obstacle obstacle;
	char start_error[SELF_CHECK_TEXT_SIZE]; /* its cause and remedy */
	const char *disk_error;                 /* static: why a commit would fail; may be NULL */
	char unapplied_listen[64];              /* an address that is in the file or open, but not both; may be empty */
	const char *former_port;                /* static: a setting whose former address is still open; may be NULL */
	bool is_disk_full, is_database_replaced;
	bool is_cluster_different; /* the configuration file names another one, which a restart would apply */
};

bool self_check_allows_vote(const struct self_check *c);
void self_check_add_alerts(const struct self_check *c, struct view_alerts *alerts);
/* `obstacle` is from the metadata of that member, and may be of a later release. */
void self_check_add_member_alert(const char *member, uint64_t obstacle, struct view_alerts *alerts);

#endif

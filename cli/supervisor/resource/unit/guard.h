/* SPDX-License-Identifier: Apache-2.0 */
/* guard.h: makes systemd enforce the lease on a group of units. Private to unit.c.
 *
 * A drop-in lets the members start only while the file /run/GUARD/held exists. GUARD is a transient service that runs
 * while the lease is held. Its process only waits for the supervisor's socket to close, and the supervisor moves its
 * watchdog timer to the beginning of the stop margin. So it ends if the supervisor dies or freezes, or if the guard
 * is killed. Its ExecStopPost= then removes the file, stops the members, and kills them before the margin is over.
 *
 * At shutdown, systemd would stop all members at once, while the supervisor is still stopping later resources. A second
 * transient service, without a process, is therefore ordered after the members. Its ExecStop= waits until it is their
 * turn, or until the guard ends. Ordering them before the supervisor instead would block the supervisor's own stop
 * jobs. It ends with the guard. Until then, its reference keeps the members loaded, also while the bus restarts. */
#ifndef P2POS_SUPERVISOR_UNIT_GUARD_H
#define P2POS_SUPERVISOR_UNIT_GUARD_H

#include <sys/un.h>

#include "cli/supervisor/resource/unit/group.h"

/* Half of the stop margin, and at least this much, is reserved for SIGKILL. systemd's timers may be 250 ms late. */
#define UNIT_GUARD_KILL_MS 1000

struct unit_guard {
	const char *service;
	uint32_t hash;                  /* of the argument of --unit */
	char name[UNIT_NAME_SIZE];      /* of the transient service */
	char order_name[UNIT_NAME_SIZE]; /* of the service that delays the members' stop at shutdown */
	char directory[UNIT_NAME_SIZE]; /* its RuntimeDirectory= */
	char run_path[UNIT_NAME_SIZE];  /* exists while a run is open */
	int fd;                         /* its standard input; -1 if it was not started */
	pid_t pid;                      /* 0 until it runs */
	struct sockaddr_un notify;
};

void unit_guard_init(struct unit_guard *g, const char *service, const char *argument);

/* Writes the drop-in of a member, below /etc or /run. A permanent one replaces those of removed services. Returns 1 if
 * it changed, 0, or a negative errno value. */
int unit_guard_bind(const struct unit_guard *g, const char *member, bool is_permanent, bool is_fenced);
/* Whether the unit has a drop-in of this service if `is_own`, and otherwise of another that has not been removed. `ret`
 * gets the service. */
bool unit_guard_find_drop_in(const struct unit_guard *g, const char *unit, bool is_own, char ret[RESOURCE_TEXT_SIZE]);
bool unit_guard_has_drop_ins(const char *service);
/* Removes the drop-ins of a service whose hash `should_remove` selects, from the units that match the pattern `unit`.
 * Returns whether there were any. */
bool unit_guard_unbind(
	const char *unit, const char *service, bool (*should_remove)(uint32_t hash, const void *arg), const void *arg);

/* Builds the call that starts the guard. Returns 0 or a negative errno value. */
int unit_guard_prepare(struct unit_guard *g, sd_bus *bus, const struct unit_group *group, int64_t margin_ms,
	int64_t expires_at, sd_bus_message **ret);
/* The same for the ordering service. Send it after the guard's call. */
int unit_guard_prepare_order(
	const struct unit_guard *g, sd_bus *bus, const struct unit_group *group, sd_bus_message **ret);
/* Whether it has reported that it runs. Never blocks. */
bool unit_guard_is_running(struct unit_guard *g);
/* Each returns 0 or an errno value. */
int unit_guard_set_expiry(const struct unit_guard *g, int64_t expires_at);
int unit_guard_set_members(const struct unit_guard *g, const struct unit_group *group);

/* unit_guard_prepare() opens a run, and a proven stop closes it. That is recorded below /run, so it outlasts the
 * supervisor and the guard, but not a reboot. */
bool unit_guard_has_open_run(const struct unit_guard *g);
void unit_guard_close_run(const struct unit_guard *g);

/* From now on, the members cannot start. */
void unit_guard_forbid_start(const struct unit_guard *g);
/* From now on, a shutdown does not delay their stop. */
void unit_guard_allow_stop(const struct unit_guard *g);
/* Ends the guard. It stops the members, unless `are_stopped`. */
void unit_guard_end(struct unit_guard *g, bool are_stopped);
/* For a guard that is not running. Needed only if systemd never started it. */
void unit_guard_remove_directory(const struct unit_guard *g);

#endif

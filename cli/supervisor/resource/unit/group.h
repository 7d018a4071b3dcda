/* SPDX-License-Identifier: Apache-2.0 */
/* group.h: a systemd unit, the units that systemd stops together with it, and the units that any of them triggers.
 * Private to cli/supervisor/unit. */
#ifndef P2POS_SUPERVISOR_UNIT_GROUP_H
#define P2POS_SUPERVISOR_UNIT_GROUP_H

#include <systemd/sd-bus.h>

#include "cli/supervisor/resource/resource.h"
#include "cli/supervisor/resource/unit/stop_check.h"

#define UNIT_GROUP_MAX 64 /* with more, the unit is refused, or its stop cannot be confirmed */
#define UNIT_NAME_SIZE 256
#define UNIT_WORD_SIZE 32

#define SYSTEMD_NAME    "org.freedesktop.systemd1"
#define SYSTEMD_PATH    "/org/freedesktop/systemd1"
#define SYSTEMD_MANAGER "org.freedesktop.systemd1.Manager"

struct unit_group;

struct unit_member {
	struct unit_group *group;
	char name[UNIT_NAME_SIZE];
	bool is_part;       /* the unit itself, or PartOf= it at any depth: its failure is a failure of the resource */
	bool is_work;       /* a part, or triggered by one: it runs because the resource was started */
	bool is_referenced; /* by another member, in the last reading */
	bool is_pinned;     /* in the last reading; see pin.h */

	char load_state[UNIT_WORD_SIZE], state[UNIT_WORD_SIZE], sub_state[UNIT_WORD_SIZE], result[UNIT_WORD_SIZE];
	char freezer[UNIT_WORD_SIZE];
	char job[UNIT_WORD_SIZE]; /* its type; empty if there is none */
	char alarm[RESOURCE_TEXT_SIZE]; /* the warning in its status text; usually empty */
	bool has_job, has_cgroup;
	bool has_leftovers; /* it is inactive, and processes remain (KillMode=process) */
	bool refuses_control, needs_reload;
	uint32_t main_pid;
	uint32_t restarts; /* automatic ones */

	/* Kept by watch.c. */
	uint32_t restarts_before;
	uint64_t active_before_us;
	int64_t interrupted_at; /* 0: it is not */

	struct unit_proof proof;
};

/* Does not move after unit_group_init(). */
struct unit_group {
	struct unit_member members[UNIT_GROUP_MAX]; /* the first is the unit itself */
	size_t count;
	struct unit_member guard, order; /* the transient units of guard.h; only `state` and `has_job` are read */
	bool has_changed;               /* members were added or removed; the owner clears it */
	unsigned pending;               /* calls of the reading in progress */
	char error[RESOURCE_TEXT_SIZE]; /* why the last reading failed; empty if it succeeded */
	bool has_inherited_run;         /* an earlier supervisor started the members, and proved no stop */
	uint64_t newest_change;         /* of the state of any unit that was signalled, on systemd's clock */
	bool has_sessions;              /* those of session.h become members; the owner sets this */
	bool has_overflowed;            /* the last reading found members for which there is no room */
};

void unit_group_init(struct unit_group *g, const char *unit, const char *guard, const char *order);

/* Returns NULL if no member has this name. */
struct unit_member *unit_group_find(const struct unit_group *g, const char *name);

/* Begins to read the state of all members, and to find new ones. The reading is over when `pending` is 0. */
void unit_group_read(struct unit_group *g, sd_bus *bus);

/* Why the last reading does not cover the whole group; NULL if it does. */
const char *unit_group_find_gap(const struct unit_group *g);

/* Whether a D-Bus object path belongs to a member or one of the transient units. */
bool unit_group_has_path(const struct unit_group *g, const char *path);

/* May this signal, which is about no member, mean that the group has a new one? */
bool unit_group_note_signal(struct unit_group *g, sd_bus_message *signal);

/* Its state is "inactive" or "failed". */
bool unit_member_is_down(const struct unit_member *m);
/* It runs the commands of a start or a reload. systemd skips ExecStop= if it is stopped now. */
bool unit_member_is_starting(const struct unit_member *m);

/* `words` ends with NULL. */
bool unit_is_one_of(const char *word, const char *const *words);

/* Blocks until systemd has reloaded its units. */
void unit_reload_systemd(void);

#endif

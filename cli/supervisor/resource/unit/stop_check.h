/* SPDX-License-Identifier: Apache-2.0 */
/* stop_check.h: decides whether the stop commands of a unit have done their job. Private to cli/supervisor/unit.
 *
 * An empty cgroup does not prove a stop, because ExecStart= may start work elsewhere, such as a container. So the
 * commands of ExecStop= and ExecStopPost= must have succeeded too, unless they have the prefix "-". systemd skips
 * ExecStop= after a crash or a failed start. That is accepted, or no such failure would lead to a failover. For the
 * same reason, the ExecStop= of a daemon (daemon.h) need not succeed.
 *
 * systemd does not repeat a stop command. A fault therefore lasts until the unit is active again, or until the operator
 * confirms the stop with `systemctl reset-failed`. Neither the expiry of the lease nor a new supervisor ends it. */
#ifndef P2POS_SUPERVISOR_UNIT_STOP_CHECK_H
#define P2POS_SUPERVISOR_UNIT_STOP_CHECK_H

#include <stdbool.h>
#include <stdint.h>
#include <systemd/sd-bus.h>

#include "cli/process/container.h"

#define UNIT_PROGRAM_SIZE 256 /* a unit with a longer path is no daemon */

enum unit_fault {
	UNIT_FAULT_NONE,
	UNIT_FAULT_FAILED,  /* a stop command exited with an error */
	UNIT_FAULT_KILLED,  /* a stop command timed out or was killed */
	UNIT_FAULT_SKIPPED, /* ExecStop= did not run, because a start or a reload was interrupted */
	UNIT_FAULT_UNKNOWN, /* no stop command is known to have succeeded */
};

/* The commands of one or more Exec…= settings, in the unit's latest run. */
struct unit_commands {
	unsigned count;
	bool were_terminated;
	bool has_success;    /* one has exited with 0 */
	bool was_cut_short;  /* one was killed, or has not ended */
	uint64_t started_us; /* of the first that ran; 0: none did */
	/* Only commands without the prefix "-" count for these. */
	bool are_required, have_failed, were_killed, are_unfinished;
};

struct unit_proof {
	/* From the last reading. The times are systemd's, and 0 stands for never. */
	struct unit_commands start, stop, cleanup;
	uint64_t run_us, active_us, active_exit_us, main_exit_us;
	bool remains_after_exit;
	struct container container; /* of the start commands */
	char program[UNIT_PROGRAM_SIZE]; /* of ExecStart= */
	uint32_t commands_hash;

	bool is_daemon; /* until its commands change */
	uint32_t daemon_hash;

	bool was_read;
	uint64_t closed_run_us; /* the run that needs no proof any more */
	bool was_exited;        /* it was "active (exited)", so any failure is one of its stop */
	bool expects_stop;      /* it had not ended when its stop was requested; the owner sets this */
	enum unit_fault fault;
};

struct unit_member;

/* A reading calls the first, then the second for each property that it does not use itself, then the third. The second
 * consumes the value, and returns a negative errno value on an error. */
void unit_proof_begin_reading(struct unit_proof *p);
int unit_proof_read_property(struct unit_proof *p, sd_bus_message *reply, const char *key);
void unit_proof_update(struct unit_member *m);

/* Treats its ExecStop= as if it had the prefix "-", also in the last reading. */
void unit_proof_mark_daemon(struct unit_member *m);

/* Does it start a container that the kill of the group would not reach? */
bool unit_proof_has_loose_container(const struct unit_member *m);

/* Accepts the latest run as stopped. */
void unit_proof_close(struct unit_proof *p);

#endif

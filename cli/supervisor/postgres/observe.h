/* SPDX-License-Identifier: Apache-2.0 */
/* observe.h: gathers the facts of proto/service/postgres/machine.h. It changes nothing. */
#ifndef P2POS_SUPERVISOR_POSTGRES_OBSERVE_H
#define P2POS_SUPERVISOR_POSTGRES_OBSERVE_H

#include "cli/supervisor/postgres/replication/node.h"

#define PG_SENDERS_MAX 64 /* further rows of pg_stat_replication are ignored, after those that can acknowledge */
#define PG_DISKS       2

/* The facts point into it. */
struct pg_observer {
	struct pg_postmaster postmaster; /* that the facts describe */
	struct buf restore_command;      /* the operator's */
	int sender_fd; /* becomes readable when a synchronous standby disconnects; the caller closes it; -1: none */

	/* Private. */
	struct pg_answer *answers;
	struct pg_sender senders[PG_SENDERS_MAX];
	struct pg_reason access_error, reload_error;
	bool lacks_override; /* of restore_command, in the configuration files */
	pid_t custody_pid;   /* of the last server in custody */
	int64_t settings_at, probe_at;
	int disks[PG_DISKS]; /* of a primary: unnamed files beside the WAL and the data; -1: none */
};

#define PG_OBSERVER_INIT ((struct pg_observer){.sender_fd = -1, .disks = {-1, -1}})

/* Needs `token` in the facts. */
void pg_observe_cluster(struct pg_observer *o, struct pg_node *n, const struct pg_machine *m, struct pg_facts *f);
/* The disk and the server. Needs the lock, the facts of the cluster and `is_in_custody`. */
void pg_observe_copy(struct pg_observer *o, struct pg_node *n, const struct pg_machine *m, struct pg_facts *f);
/* Corrects `is_holder_running` if the holder has begun to stop since pg_observe_cluster(). */
void pg_observe_holder_again(struct pg_node *n, const struct pg_machine *m, struct pg_facts *f);

#endif

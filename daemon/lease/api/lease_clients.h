/* SPDX-License-Identifier: Apache-2.0 */
/* lease_clients.h: which control connection owns which lease, and what happens when that client fails.
 *
 * A name has at most one client on a node. Its record lasts until the client leaves or disconnects and its work is
 * confirmed dead, or, for a client that stopped showing progress, until the lease has expired. The decisions are in
 * proto/lease/client.h. */
#ifndef P2POS_API_LEASE_CLIENTS_H
#define P2POS_API_LEASE_CLIENTS_H

#include "daemon/control/call.h"
#include "daemon/control/control.h"
#include "daemon/io/cgroup_files.h"

struct client;
struct leases_decision;
struct leases_want;

struct lease_client_opts {
	int64_t progress_ms;        /* 0: the client need not show progress */
	const char *supervision;    /* static text; NULL: unknown */
	struct cgroup_files cgroup; /* taken over by lease_clients_add(), also on failure */
};

/* Starts to wait for the lease, or resumes it, on behalf of `client`. A client that resumes displaces one that only
 * waits. Returns 0, P2P_ERR_EXISTS if another client has the name, or another error of lease_drive_take(). */
int lease_clients_add(struct client *client, const char *name, const struct leases_want *want,
	struct lease_client_opts *o);

/* Releases the lease to `next` (none: the longest waiter) once the client's cgroup is empty. Returns false if the
 * client does not own the name. */
bool lease_clients_leave(struct client *client, const char *name, const struct peer_id *next);

/* Answers `t` with the result of lease.get or of lease.renewal. */
typedef void lease_reply_fn(
	struct ticket *t, const struct control *c, const char *name, bool is_mine, int64_t waited_ms);

/* Answers when the caller's lease has been renewed or lost, after `wait_ms` at most, and at once if there is nothing to
 * wait for. The call and the wait count as progress. */
struct answer *lease_clients_await_renewal(struct call *c, const char *name, int64_t wait_ms, lease_reply_fn *reply);
/* A lease may have been renewed. */
void lease_clients_check_renewals(struct control *c);

/* Announces each extended lease to its client, once. Returns whether all clients that show progress have the deadlines
 * of an extended lease. */
bool lease_clients_deliver_extensions(struct control *c);
/* Calls lease_drive_confirm(), if the client owns the name. */
void lease_clients_confirm(struct client *client, const char *name);

/* The client cannot kill its work: raises the alert, if it owns the name. */
void lease_clients_report_stuck(struct client *client, const char *name);

/* The connection ended. */
void lease_clients_disconnect(struct client *client);

/* The state of the lease changed. */
void lease_clients_notify(struct control *c, const char *name);

/* Forgets all clients and leaves their work running: they resume with the next daemon, or stop it on time. */
void lease_clients_close(struct control *c);

/* "cgroup", "subreaper" or NULL. */
const char *lease_clients_supervision(const struct control *c, const char *name);

/* Gives a client whose lease.take was refused a place in the queue, so that its wait takes no room from operators. The
 * queue has no order. The client keeps its place until it takes or leaves the lease, or disconnects. Returns 0, or the
 * limit that has been reached: CONTROL_JOB_QUEUED_MAX or CONTROL_QUEUED_MAX. */
unsigned lease_clients_enqueue(struct client *client, const char *name);
/* The number of queued clients for one lease, or for all if `name` is NULL. */
unsigned lease_clients_count_queued(const struct control *c, const char *name);

/* The number of connections that own a lease or are queued; at most LEASES_WANTS_MAX + CONTROL_QUEUED_MAX. */
unsigned lease_clients_connections(const struct control *c);

/* ---- do_lease.c ---- */

/* Passes LEASES_TAKEN, _LOST, _GIVEN, _REFUSED and _WANTED on to subscribers. */
void control_send_lease_event(struct control *c, const struct leases_decision *d);

/* Reads the parameter `lease`. Returns NULL, or the answer that refuses it. */
struct answer *control_lease_name_param(struct call *c, const char **ret);

struct node_status;

/* For explain: one line for each lease that this node holds or waits for. */
void control_explain_leases(const struct control_node *n, struct node_status *s);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* drive.h: the driver of proto/service/registry/registry.h. It feeds the registry with members and leases, sends and stores
 * its records, and writes its events to the log and the timeline. Without services it does nothing. */
#ifndef P2POS_SERVICE_DRIVE_H
#define P2POS_SERVICE_DRIVE_H

#include "daemon/lease/drive.h"
#include "daemon/net/identify.h"
#include "proto/service/registry/registry.h"

struct service_drive;

struct service_opts {
	struct loop *loop; /* all borrowed; all outlive the driver */
	struct swarm *swarm;
	struct streams *streams;
	struct identify_service *identify;
	struct store *store;
	const struct core *core;
	struct lease_drive *leases;
	const struct store_start *start; /* borrowed for the call */
	void (*on_event)(void *arg, const struct registry_decision *d);
	void *arg;
};

struct service_drive *service_drive_new(const struct service_opts *o);
/* Call it before lease_drive_free(). Accepts NULL. */
void service_drive_free(struct service_drive *d);

/* The membership, a member's liveness or a connection may have changed. Accepts NULL. */
void service_drive_notify_members(struct service_drive *d);
/* The event loop has not run for the last `ms`. Accepts NULL. */
void service_drive_notify_stall(struct service_drive *d, int64_t ms);
/* A lease may have changed. Accepts NULL. */
void service_drive_notify_leases(struct service_drive *d);

/* The registry, with the leases as they are at this moment. Read it before the next call of this driver. */
const struct registry *service_drive_read(struct service_drive *d);

/* Returns 0 unless the member is connected, and lists the protocol. */
uint64_t service_drive_find_connection(const struct service_drive *d, const struct peer_id *peer, const char *protocol);

/* See registry_may_operate(). */
bool service_drive_may_run(struct service_drive *d, const char *name);
/* Is there a service with this name? Accepts NULL. */
bool service_drive_knows(const struct service_drive *d, const char *name);

/* These call the matching functions of registry.h with the current time. */
int service_drive_receive(struct service_drive *d, const struct peer_id *from, uint64_t conn, struct bytes text);
int service_drive_report(struct service_drive *d, const char *name, const struct report *report);
int service_drive_set_evidence(struct service_drive *d, const char *name, const struct report_evidence *evidence);
int service_drive_clear_failure(struct service_drive *d, const char *name);
void service_drive_note_stall(struct service_drive *d, const char *name);
void service_drive_detach(struct service_drive *d, const char *name);
int service_drive_pause(struct service_drive *d, const char *name, bool on, const char *author);
int service_drive_order(
	struct service_drive *d, const char *name, bool stop, uint64_t restart_token, const char *author);
int service_drive_forget(struct service_drive *d, const char *name, const struct peer_id *peer);
int service_drive_dismiss(struct service_drive *d, const char *lease, uint64_t token);

#endif

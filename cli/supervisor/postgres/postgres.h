/* SPDX-License-Identifier: Apache-2.0 */
/* postgres.h: a PostgreSQL copy as a resource. It is RUNNING while the copy is the primary.
 *
 * This is the supervisor's side of driver.h and lease_guard.h, and never blocks. The driver also keeps the standby
 * running while the resource is STOPPED. */
#ifndef P2POS_SUPERVISOR_POSTGRES_POSTGRES_H
#define P2POS_SUPERVISOR_POSTGRES_POSTGRES_H

#include "cli/supervisor/resource/resource.h"
#include "proto/service/definition/definition.h"

/* All arguments but `process` are borrowed until the resource is freed. Returns NULL on an error. */
struct resource *postgres_new(const struct resource_context *context, const struct cli *c, const struct definition *d,
	const char *datadir, const struct process_opts *process, struct resource_error *ret);
/* As command_cgroup(). */
const struct cgroup *postgres_cgroup(const struct resource *r);

/* For `service add`: refuses a directory of another service. `file` is the service file. Returns as above. */
int postgres_check_unused(struct cli *c, const char *datadir, const char *service, const char *file);
/* For a new service file: the copy is not promoted until it has followed a running primary. The stored
 * value may be left from an earlier service, and would not show a primary that an operator has started since. */
int postgres_mark_outsider(struct cli *c, const char *datadir);
/* For `service remove`: does that, and resets restart_after_crash, which a primary that has failed leaves off. */
void postgres_remove_leftovers(struct cli *c, const char *datadir, const char *service);
/* Before anything is removed: refuses if this may be the last copy, and its stored value could not be deleted. */
int postgres_check_removal(struct cli *c, const char *service);
/* Deletes the stored value if the service has no candidate left. With --yes, both go on after a failure. */
int postgres_delete_record(struct cli *c, const char *service);

#endif

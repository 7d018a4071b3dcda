/* SPDX-License-Identifier: Apache-2.0 */
/* removal.h: keeps the units of a removed service from starting here while other servers still have the service.
 *
 * The drop-ins of unit/guard.h stay, and a marker (service_file.h) takes the place of the service file. With that
 * marker, p2pos-service@ supervises nothing. It waits until the service has ended in the cluster, and then releases the
 * units and disables itself. */
#ifndef P2POS_SUPERVISOR_REMOVAL_H
#define P2POS_SUPERVISOR_REMOVAL_H

#include "cli/cli.h"
#include "cli/supervisor/notify.h"

/* Releases the units of the command's service, or starts `unit` to do that later. The service file has been deleted.
 * Returns 0, or the exit code of an error that has been printed. */
int removal_finish(struct cli *c, const char *unit, bool *ret_is_guarded);
/* Runs in p2pos-service@. Returns when the units are released, or when the service has a file again. */
void removal_wait(struct cli *c, const struct notifier *n);
/* Does nothing if there is no marker. */
void removal_delete_marker(const char *service);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* program.h: notices that a package upgrade has replaced the program of a running server.
 *
 * dpkg stops Debian's unit, unpacks the new files beside the old ones, and then renames them. RPM replaces the files and
 * restarts only its own unit. Neither restarts a server of the service. The service does not wait for the package
 * manager either, which may have been interrupted: the old program works until its files are replaced. */
#ifndef P2POS_SUPERVISOR_POSTGRES_PROGRAM_H
#define P2POS_SUPERVISOR_POSTGRES_PROGRAM_H

#include "cli/supervisor/postgres/server.h"
#include "proto/service/postgres/machine.h"

/* Only with `may_restart` does it run the new program, and can return PG_PROGRAM_RENEWABLE. */
enum pg_program_state pg_inspect_program(struct pg_server *s, pid_t postmaster, bool may_restart);

#endif

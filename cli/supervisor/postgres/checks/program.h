/* SPDX-License-Identifier: Apache-2.0 */
/* program.h: notices that a package upgrade has replaced the program of a running server.
 *
 * dpkg stops Debian's unit, unpacks the new files beside the old ones, and then renames them. RPM replaces the files and
 * restarts only its own unit. Neither restarts a server of the service. The service does not wait for the package
 * manager either, which may have been interrupted: the old program works until its files are replaced. */
#ifndef P2POS_SUPERVISOR_POSTGRES_PROGRAM_H
#define P2POS_SUPERVISOR_POSTGRES_PROGRAM_H

#include "cli/supervisor/postgres/server/server.h"
#include "proto/service/postgres/machine.h"

/* Lets the installed program load its libraries, certificate and key, as at a start. It works beside a running server,
 * in the directory `scratch` of DATADIR.p2pos. What cannot be tested counts as working: all of that before version 15
 * or on a full disk, and a key with ssl_passphrase_command, which may prompt. */
bool pg_rehearse_start(struct pg_server *s, const char *scratch);
/* Only with `may_restart` does it run the new program, and can return PG_PROGRAM_RENEWABLE. */
enum pg_program_state pg_inspect_program(struct pg_server *s, pid_t postmaster, bool may_restart);

#endif

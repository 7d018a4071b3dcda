/* SPDX-License-Identifier: Apache-2.0 */
/* daemon.h: recognizes a unit whose work runs in its own processes. Private to cli/supervisor/unit.
 *
 * The ExecStop= of such a unit only asks the daemon to exit, as `rndc stop` does, and fails whenever the daemon hangs.
 * systemd then ends the processes, which leaves no more behind than a crash. So an empty cgroup proves that stop.
 *
 * No setting of systemd says where a unit's work runs. The rule therefore admits only a packaged program, without
 * shell scripts or further commands of the administrator. If a fact cannot be read, the unit is no daemon. */
#ifndef P2POS_SUPERVISOR_UNIT_DAEMON_H
#define P2POS_SUPERVISOR_UNIT_DAEMON_H

#include "cli/supervisor/resource/unit/group.h"

/* Needs a reading of the member. It reads files and waits for systemd, so it is for constructors. */
bool unit_is_daemon(const struct unit_member *m, sd_bus *bus);

#endif

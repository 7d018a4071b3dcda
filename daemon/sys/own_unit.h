/* SPDX-License-Identifier: Apache-2.0 */
/* own_unit.h: whether systemd would start p2posd.service again. The calls block, and may run on any thread. */
#ifndef P2POS_SYS_OWN_UNIT_H
#define P2POS_SYS_OWN_UNIT_H

#include "proto/diagnose/self_check.h"

/* Is this process the system's p2posd.service, and can it read the unit files? */
bool own_unit_is_running(void);
/* Returns START_POSSIBLE, or an obstacle and then its cause and remedy in `why`. `root` is "" outside of tests. */
enum start_obstacle own_unit_check(const char *root, char why[SELF_CHECK_TEXT_SIZE]);

#endif

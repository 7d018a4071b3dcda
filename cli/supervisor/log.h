/* SPDX-License-Identifier: Apache-2.0 */
/* log.h: the supervisor's log, on standard error. */
#ifndef P2POS_SUPERVISOR_LOG_H
#define P2POS_SUPERVISOR_LOG_H

#include "cli/cli.h"

#define SERVICE_LOG_LINE_SIZE 640 /* a longer line is truncated */

/* Prints a line about the service that the command names. The text may quote a peer. In the journal, a failure has
 * the priority `warning`. */
__attribute__((format(printf, 3, 4))) void service_log(const struct cli *c, bool is_failure, const char *format, ...);

#endif

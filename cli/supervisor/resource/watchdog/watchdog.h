/* SPDX-License-Identifier: Apache-2.0 */
/* watchdog.h: resets the machine before the lease expires, unless the service is confirmed to have stopped.
 *
 * It is the first resource of a service, so it is armed before the others start and disarmed after they have stopped.
 * A standby keeps the device open and disabled. A device that cannot give the guarantee makes the resource not ready.
 *
 * The kernel restarts the timer once more when the last descriptor of an armed watchdog is closed, and a supervisor
 * can be killed at any time before the reset. So the timer is set to T seconds only while 2 T remain until the
 * deadline. T shrinks as the deadline approaches, which leaves most of the stop margin for an orderly stop. */
#ifndef P2POS_SUPERVISOR_WATCHDOG_WATCHDOG_H
#define P2POS_SUPERVISOR_WATCHDOG_WATCHDOG_H

#include "cli/supervisor/resource/resource.h"

#define WATCHDOG_SLACK_MS  250 /* for the inaccuracy of the device */
#define WATCHDOG_TIMEOUT_MAX 60  /* seconds; longer timeouts are not used */

/* `argument` is the path of the device. Returns NULL on an error. */
struct resource *watchdog_new(const struct resource_context *context, const char *argument, struct resource_error *ret);

/* The longest timeout, in seconds, that may be set with `left_ns` until the deadline; 0 if there is none. Bit T of
 * `timeouts` is set if the device supports exactly T seconds. */
int watchdog_choose_timeout(uint64_t timeouts, int64_t left_ns);

/* After the deadline has moved earlier: the timeout that must replace `timeout`, which runs out in `reset_in_ns`; 0 if
 * the timer stays as it is. If no timeout meets the deadline, the shortest one comes closest. */
int watchdog_shorten_timeout(uint64_t timeouts, int64_t left_ns, int timeout, int64_t reset_in_ns);

#endif

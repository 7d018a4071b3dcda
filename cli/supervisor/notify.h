/* SPDX-License-Identifier: Apache-2.0 */
/* notify.h: reports readiness and status to systemd, feeds its watchdog, and uses its file descriptor store. Without
 * systemd it does nothing. */
#ifndef P2POS_SUPERVISOR_NOTIFY_H
#define P2POS_SUPERVISOR_NOTIFY_H

#include <stdbool.h>
#include <stdint.h>

struct notifier {
	int64_t wakeup; /* call notifier_step() then */
	int inherited;  /* what a killed supervisor has stored, or -1; open until notifier_store() */

	/* Private. */
	char *socket;
	int64_t interval_ns;
	bool has_stored;
};

/* Removes systemd's variables from the environment, so that the service's commands do not speak for this process. */
void notifier_init(struct notifier *n);
void notifier_deinit(struct notifier *n);

/* `text` is as for sd_notify(3). */
void notifier_send(const struct notifier *n, const char *text);
/* Shown by `systemctl status`. */
void notifier_set_status(const struct notifier *n, const char *line);
void notifier_step(struct notifier *n, int64_t now);

/* Has systemd keep the socket of the fence open until notifier_deinit(), or for the next supervisor if this one is
 * killed. Call it once. If a socket was inherited, `fd` is a duplicate of it, or -1 to discard it. */
void notifier_store(struct notifier *n, int fd);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* working.h: whether a service that reports `running` works now. A start, a restart, a move, a drain and a drill all
 * wait for this answer.
 *
 * It works if it has not only just started without a check, its --on-change command has succeeded, and the probes do
 * not find it unreachable. A fault counts only once the service has had time to recover. The module is pure. */
#ifndef P2POS_SERVICE_WORKING_H
#define P2POS_SERVICE_WORKING_H

#include "proto/service/registry/registry.h"

#define WORKING_WAIT_MS  6000 /* for a port to open, or for the next run of a hook that has failed */
#define WORKING_PROBE_MS (PROBE_WINDOW_MS + 9000) /* for the result of a probe, which its limit can delay */

struct working_facts {
	uint64_t token;
	enum registry_reach reach;
	enum report_hook hook; /* of the holder */
	bool is_unproven;      /* see REPORT_UNPROVEN_KEY */
	int64_t listen_ms;     /* see REPORT_LISTEN_KEY; 0: none */
};

/* `details` are those of the holder, and may be NULL. */
struct working_facts working_make_facts(uint64_t token, enum registry_reach reach, const json_t *details);
struct working_facts working_read_facts(const struct registry *r, const struct registry_view *v, mono_t now);

enum working_answer {
	WORKING_NOT_YET,  /* ask again, even if no fact changes */
	WORKING_UNPROBED, /* nothing is known against it, but the probes are late */
	WORKING_YES,
	WORKING_NO,
};

/* One caller's observation of a service. It begins zeroed. */
struct working {
	bool has_begun, has_awaited_hook;
	uint64_t token;
	int64_t since_ms;
	const char *problem; /* static: why the last answer was not WORKING_YES; it follows the holder's name */
};

/* Only for a service whose state is REGISTRY_STATE_RUNNING. */
enum working_answer working_judge(struct working *w, const struct working_facts *f, int64_t now_ms);

#endif

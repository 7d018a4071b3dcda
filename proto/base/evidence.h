/* SPDX-License-Identifier: Apache-2.0 */
/* evidence.h: how often each fact of the forecast is confirmed, and the age at which it no longer counts.
 * docs/reference/readiness.md lists the facts. */
#ifndef P2POS_BASE_EVIDENCE_H
#define P2POS_BASE_EVIDENCE_H

#define EVIDENCE_NOTICE_MS 30000 /* the loss of any fact shows within this time */

/* The supervisor responds. */
#define EVIDENCE_SUPERVISOR_INTERVAL_MS 5000
#define EVIDENCE_SUPERVISOR_AGE_MS      15000

/* The service could start, and so could the next supervisor. A failure counts once a second run has confirmed it. */
#define EVIDENCE_VALIDATION_INTERVAL_MS 10000
#define EVIDENCE_VALIDATION_RETRY_MS    1000
#define EVIDENCE_VALIDATION_TIMEOUT_MS  10000 /* counts at once */

/* A port answers another server. A failure counts once a second probe has confirmed it. */
#define EVIDENCE_PROBE_INTERVAL_MS 12000
#define EVIDENCE_PROBE_TIMEOUT_MS  2000

/* The daemon's disk works, and the daemon would start again. The timeout also applies to a commit. */
#define EVIDENCE_SELF_CHECK_INTERVAL_MS 15000
#define EVIDENCE_SELF_CHECK_TIMEOUT_MS  10000

_Static_assert(EVIDENCE_SELF_CHECK_INTERVAL_MS + EVIDENCE_SELF_CHECK_TIMEOUT_MS < EVIDENCE_NOTICE_MS,
	"a hung disk shows in time");
_Static_assert(EVIDENCE_SUPERVISOR_AGE_MS < EVIDENCE_NOTICE_MS, "a frozen supervisor shows in time");
_Static_assert(EVIDENCE_VALIDATION_INTERVAL_MS + EVIDENCE_VALIDATION_RETRY_MS + EVIDENCE_VALIDATION_TIMEOUT_MS <
		       EVIDENCE_NOTICE_MS,
	"a validation that hangs shows in time");
_Static_assert(
	EVIDENCE_PROBE_INTERVAL_MS + 2 * EVIDENCE_PROBE_TIMEOUT_MS < EVIDENCE_NOTICE_MS, "a silent port shows in time");

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* report_evidence.h: what shows whether a candidate could serve clients, beyond its state.
 *
 * The same JSON object is the parameter of service.evidence and the field `evidence` of a candidate record. */
#ifndef P2POS_SERVICE_REPORT_EVIDENCE_H
#define P2POS_SERVICE_REPORT_EVIDENCE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/service/proof.h"

#define EVIDENCE_TEXT_SIZE 256 /* with the NUL; longer texts are cut */

/* Zeroed for a report that has none. */
struct report_evidence {
	bool is_present;

	/* The daemon keeps these when the supervisor ends. */
	uint64_t ran_ms;    /* Unix time at which it stopped running its present definition; 0: never ran */
	uint64_t failed_ms; /* Unix time of the last failed start, which also identifies that */
	char failure[EVIDENCE_TEXT_SIZE]; /* its reason; empty after a successful start, or once it is cleared */
	struct port_proofs ports;         /* the supervisor names them, and the daemon has them probed */
	bool learns_ports;                /* those on which the holder has seen clients are probed too */
	uint64_t check_interval_ms;       /* for so long, the probes can know of a fault before the checks */

	/* The result of the validation. It lasts until the next one, also if another supervisor runs that. */
	bool is_unvalidated;                    /* only from a supervisor: it has no result yet */
	char restart_error[EVIDENCE_TEXT_SIZE]; /* why the next supervisor would not run the service; may be empty */
	bool cannot_start;                      /* nor could this one start it, for the same reason */
	char warning[EVIDENCE_TEXT_SIZE];       /* a violated precondition that does no harm; may be empty */
	bool knows_routes;
	uint64_t routes;      /* a bit for each family of the virtual IPs in which it has a default route of its own */
	uint64_t lost_routes; /* those in which it has no working one now, not even one of the service */
};

/* Unknown fields and invalid values are ignored. `object` may be NULL. */
void report_evidence_parse(const json_t *object, struct report_evidence *ret);
/* NULL unless it is present. */
json_t *report_evidence_encode(const struct report_evidence *e);

bool report_evidence_is_same(const struct report_evidence *a, const struct report_evidence *b);

/* Takes what a supervisor has sent, and keeps what only the daemon knows. */
void report_evidence_merge(struct report_evidence *e, const struct report_evidence *sent);
/* For a record that is too large. Each call drops more: the ends of the texts, the ports without a failure, and then
 * everything. */
void report_evidence_shorten(struct report_evidence *e);

#endif

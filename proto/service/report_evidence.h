/* SPDX-License-Identifier: Apache-2.0 */
/* report_evidence.h: what shows whether a candidate could serve clients, beyond its state.
 *
 * The same JSON object is the parameter of service.evidence and the field `evidence` of a candidate record. */
#ifndef P2POS_SERVICE_REPORT_EVIDENCE_H
#define P2POS_SERVICE_REPORT_EVIDENCE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define EVIDENCE_TEXT_SIZE  256 /* with the NUL; longer texts are cut */
#define EVIDENCE_SILENT_MAX 32  /* one for each candidate; further ones are ignored */
#define EVIDENCE_ID_SIZE    9   /* the end of a peer id, which keeps the record small */

/* A candidate that does not answer a probe which it should. */
struct evidence_silence {
	char id[EVIDENCE_ID_SIZE];
	uint16_t port;
};

struct evidence_probes {
	bool has_targets;
	uint64_t token;  /* of the holder at the time of the results; 0: there are none */
	bool is_reached; /* that holder has answered as a client would need */
	uint64_t direct; /* a bit for each target whose port that holder answers at its own address */
	size_t silent_count;
	struct evidence_silence silent[EVIDENCE_SILENT_MAX];
};

/* Zeroed for a report that has none. */
struct report_evidence {
	bool is_present;

	/* The daemon keeps these when the supervisor ends. */
	uint64_t ran_ms;    /* Unix time at which it stopped running its present definition; 0: never ran */
	uint64_t failed_ms; /* Unix time of the last failed start, which also identifies that */
	char failure[EVIDENCE_TEXT_SIZE]; /* its reason; empty after a successful start, or once it is cleared */
	uint64_t answered;                /* a bit for each target of probe.h that has ever answered */
	struct evidence_probes probes;

	char restart_error[EVIDENCE_TEXT_SIZE]; /* why the next supervisor would not run the service; may be empty */
	bool cannot_start;                      /* nor could this one start it, for the same reason */
	char warning[EVIDENCE_TEXT_SIZE];       /* a violated precondition that does no harm; may be empty */
	bool knows_routes;
	uint64_t routes;      /* a bit for each family of the virtual IPs in which it has a default route of its own */
	uint64_t lost_routes; /* likewise, those that it has lost while it runs the service */
};

/* Unknown fields and invalid values are ignored. `object` may be NULL. */
void report_evidence_parse(const json_t *object, struct report_evidence *ret);
/* NULL unless it is present. */
json_t *report_evidence_encode(const struct report_evidence *e);

bool report_evidence_is_same(const struct report_evidence *a, const struct report_evidence *b);

/* Takes what a supervisor has sent, and keeps what only the daemon knows. */
void report_evidence_merge(struct report_evidence *e, const struct report_evidence *sent);
/* Drops what holds only while the supervisor runs. */
void report_evidence_end(struct report_evidence *e);
/* For a record that is too large. The first call cuts the texts, and the second drops everything. */
void report_evidence_shorten(struct report_evidence *e);

void evidence_add_silence(struct evidence_probes *p, const char *peer_id, uint16_t port);
/* Returns the port that this candidate does not answer, or 0. */
uint16_t evidence_find_silence(const struct evidence_probes *p, const char *peer_id);

#endif

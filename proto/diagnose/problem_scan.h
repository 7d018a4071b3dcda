/* SPDX-License-Identifier: Apache-2.0 */
/* problem_scan.h: finds the problems that a node has at present. */
#ifndef P2POS_DIAGNOSE_PROBLEM_SCAN_H
#define P2POS_DIAGNOSE_PROBLEM_SCAN_H

#include "proto/diagnose/problem.h"
#include "proto/diagnose/verdict_tolerance.h"

struct findings;

struct problem_entry {
	enum problem_id id;
	enum problem_level level; /* that of the row, or a note */
	const char *subject;      /* may be NULL */
	json_t *text;
	const char *remedy; /* if set, it replaces that of the row */
	bool has_details;   /* its text says more than its row */
	bool is_cause;      /* its text is that of the first finding */
	bool is_explained;  /* by maintenance, or by another problem, so it causes no notification of its own */
	bool is_actionable; /* an operator must act, and this node is in a position to say so; the alert rules follow it
			     */
	bool notifies;      /* this node sends the notification `problem` if it lasts */
};

/* The entries borrow from the inputs, whose limits also bound their number. */
struct problem_scan {
	const struct view_status *status;
	const struct view_services *services;
	const struct verdict_tolerance *tolerance;
	const struct findings *findings; /* may be NULL */

	struct problem_entry *at; /* in the order of the table, but notes last */
	size_t count;
};

/* The caller sets the inputs, and zeroes the rest. */
void problem_scan_run(struct problem_scan *scan);
void problem_scan_deinit(struct problem_scan *scan);
/* The entries of that row, without notes. */
size_t problem_scan_count(const struct problem_scan *scan, enum problem_id id);
/* The first of them, or NULL. */
const struct problem_entry *problem_scan_find(const struct problem_scan *scan, enum problem_id id);
/* The first problem of that service that is no note, or NULL. */
const struct problem_entry *problem_scan_find_of_service(const struct problem_scan *scan, const char *name);
/* Returns a new array, the field `problems` of node.status without `in_verdict`. */
json_t *problem_scan_describe(const struct problem_scan *scan);

#endif

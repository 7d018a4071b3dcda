/* SPDX-License-Identifier: Apache-2.0 */
/* alert_code.h: the alerts on which a rule depends.
 *
 * An alert is raised with a code as text, which is a released log and JSON value. The daemon parses it once, when it
 * records the alert, and the rules branch on the enum. */
#ifndef P2POS_DIAGNOSE_ALERT_CODE_H
#define P2POS_DIAGNOSE_ALERT_CODE_H

#define ALERT_CODES(X)                            \
	X(CHANGE_LOST, "change_lost")             \
	X(CLOCK_SKEW, "clock_skew")               \
	X(EQUIVOCATION, "equivocation")           \
	X(IDENTITY_CONFLICT, "identity_conflict") \
	X(LIST_REFUSED, "list_refused")

enum alert_code {
	ALERT_OTHER, /* an alert that is only displayed */
#define X(id, name) ALERT_##id,
	ALERT_CODES(X)
#undef X
};

/* Returns ALERT_OTHER for any name that is not listed above. */
enum alert_code alert_code_parse(const char *name);

#endif

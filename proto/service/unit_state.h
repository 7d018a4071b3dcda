/* SPDX-License-Identifier: Apache-2.0 */
/* unit_state.h: what systemd's state of a started unit means for its service. systemctl(1) lists the states. */
#ifndef P2POS_SERVICE_UNIT_STATE_H
#define P2POS_SERVICE_UNIT_STATE_H

#include <stdbool.h>

/* The texts are systemd's. Those that a unit or an older systemd does not have are empty. */
struct unit_state {
	const char *active, *sub, *result, *freezer;
	const char *job; /* the type; empty without a job */
	bool is_main;    /* the unit that the service names, and not one that is PartOf= it */
};

enum unit_condition {
	UNIT_FINE,        /* it works, or is a part that may be down */
	UNIT_INTERRUPTED, /* it does not work now, but may without our help, as in an administrator's restart */
	UNIT_STOPPED,     /* it is down, or going down, without an error */
	UNIT_FAILED,      /* likewise, with the error in `result` */
	UNIT_RECOVERING,  /* it has ended, and waits for Restart= */
};

enum unit_condition unit_state_assess(const struct unit_state *s);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* probe.h: recognizes the health checks of load balancers.
 *
 * They are accepted with any Host header or none, because load balancers send whatever suits the checked application.
 * A page that abuses DNS rebinding learns one bit. */
#ifndef P2POS_HTTP_PROBE_H
#define P2POS_HTTP_PROBE_H

#include "proto/http/http1.h"

#define PROBE_NAME_SIZE 65 /* as for a lease; a longer name is no probe */

enum probe_kind {
	PROBE_HEALTH,  /* /health */
	PROBE_LEASE,   /* /lease/NAME */
	PROBE_SERVICE, /* /service/NAME */
	PROBE_STANDBY, /* /service/NAME/standby */
};

struct probe {
	enum probe_kind kind;
	char name[PROBE_NAME_SIZE];
};

/* Returns false unless the request is a GET, HEAD or OPTIONS of such a path. A query string is ignored. */
bool probe_parse(const struct http1_head *h, struct probe *ret);

#endif

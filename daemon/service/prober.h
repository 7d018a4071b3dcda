/* SPDX-License-Identifier: Apache-2.0 */
/* prober.h: both sides of PROTOCOL_PORT_PROBE. It asks other members to connect to this node's ports
 * (proto/service/probe.h), and connects to theirs. */
#ifndef P2POS_SERVICE_PROBER_H
#define P2POS_SERVICE_PROBER_H

#include "daemon/service/drive.h"

#define PROBER_OPEN_MAX 64 /* probes for other members at once; it abstains from further ones */

struct prober {
	const struct service_opts *o; /* these are borrowed */
	struct registry *registry;
	struct turn_end *pump; /* runs after each outcome */

	/* Private. */
	struct list questions, probes;
	size_t probe_count;
};

/* Set the public fields first. */
void prober_start(struct prober *p);
void prober_stop(struct prober *p);
/* Carries out a REGISTRY_PROBE. */
void prober_ask(struct prober *p, const struct registry_decision *d);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* probe_targets.h: the addresses and ports that are probed. They come only from this node's definition. */
#ifndef P2POS_SERVICE_PROBE_TARGETS_H
#define P2POS_SERVICE_PROBE_TARGETS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PROBE_TARGETS_MAX 4 /* --probe refuses more; further ports of checks are not probed */
#define PROBE_IP_SIZE     46

struct definition;

struct probe_target {
	char ip[PROBE_IP_SIZE]; /* a virtual IP; empty if the service has none, so that clients use the holder's */
	uint16_t port;
	bool is_explicit;
	bool runs_everywhere; /* standbys listen on the port too */
	bool has_hook;        /* which may open the port only on the holder */
	bool is_routed;       /* `ip` is empty or has no network of its own, like a floating IP */
	bool is_seen;         /* the port comes from the holder's clients, not from the definition */

	char own_ip[PROBE_IP_SIZE]; /* this server's address in the network of `ip`; empty if it has none */
};

struct probe_targets {
	struct probe_target at[PROBE_TARGETS_MAX];
	size_t count;
};

/* Reads --probe, which must be given. Returns NULL, or what is wrong with it. */
const char *probe_parse_targets(const struct definition *d, struct probe_targets *ret);
/* Adds the port of a check for the virtual IP `ip`, or with NULL for the first one of each family. */
void probe_add_check(struct probe_targets *t, const struct definition *d, const char *ip, uint16_t port);

#endif

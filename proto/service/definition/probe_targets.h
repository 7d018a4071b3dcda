/* SPDX-License-Identifier: Apache-2.0 */
/* probe_targets.h: the addresses and ports that are probed. They come only from this node's definition and sockets.
 *
 * A port is probed at one virtual IP of each network. Routed addresses of one family and interface count as one. */
#ifndef P2POS_SERVICE_PROBE_TARGETS_H
#define P2POS_SERVICE_PROBE_TARGETS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/multi/subnet.h"
#include "proto/service/definition/definition.h"
#include "proto/service/definition/probe_target.h"

struct probe_targets {
	struct probe_target at[PROBE_TARGETS_MAX];
	size_t count;
};

struct probe_addresses {
	struct probe_address {
		struct subnet net; /* with the host part */
		unsigned interface;
	} at[DEFINITION_ADDRESSES_MAX]; /* further ones are left out */
	size_t count;
};

struct probe_host {
	struct probe_addresses virtual, own; /* the service's virtual IPs, and the server's permanent addresses */
	bool forwards;                       /* as it must for a container whose port bypasses the firewall */
};

/* The ports on which the holder has had clients. */
struct probe_seen {
	struct probe_seen_port {
		struct maddr_ip at;
		uint64_t listener; /* identifies its socket */
		bool is_lasting;   /* two scans have found the same socket, which passive FTP would have replaced */
	} at[PROBE_TARGETS_MAX];
	size_t count;
};

/* These two collect ports for probe_list_targets(). In that list, `ip` is empty unless the definition names one. */
/* Reads --probe, which must be given. Returns NULL, or what is wrong with it. */
const char *probe_parse_ports(const struct definition *d, struct probe_targets *ret);
/* Adds the port of a check of the virtual IP `ip`, or with NULL of a loopback address. With --probe it adds no port,
 * but notes that standbys listen on it. */
void probe_add_port(
	struct probe_targets *ports, const struct definition *d, const char *ip, uint16_t port, bool runs_everywhere);

struct probe_targets probe_list_targets(const struct definition *d, const struct probe_host *h,
	const struct probe_targets *ports, const struct probe_seen *seen);

/* Could this connection to `local` add a port to `seen`? */
bool probe_is_new_client(const struct probe_host *h, const struct probe_seen *seen, const struct maddr_ip *local,
	const struct maddr_ip *remote);
/* Call it once per scan for each port of `seen`, and for a new client. `listener` is 0 if the port is closed. */
void probe_note_listener(struct probe_seen *seen, struct maddr_ip at, uint64_t listener);

#endif

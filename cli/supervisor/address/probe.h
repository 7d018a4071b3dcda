/* SPDX-License-Identifier: Apache-2.0 */
/* probe.h: asks whether a neighbor is there, by ARP or neighbor discovery, and reads what the segment says about it.
 *
 * Unlike neighbor.h, which checks that an address is unused, this asks for addresses that other hosts have. The packets
 * bypass the firewall and the kernel's neighbor cache. Nothing here waits. */
#ifndef P2POS_SUPERVISOR_ADDRESS_PROBE_H
#define P2POS_SUPERVISOR_ADDRESS_PROBE_H

#include <stddef.h>

#include "cli/supervisor/address/link.h"

#define PROBE_TARGETS_MAX 8
#define PROBE_NOTE_SIZE   14 /* fits into the padding of an ARP frame, and into an option of two units */

enum probe_kind {
	PROBE_REPLY,        /* the host that has the target has answered this server, so both directions work */
	PROBE_ANNOUNCEMENT, /* any other packet from the host that has the target */
	PROBE_REQUEST,      /* another host asks for the target */
};

struct probe_packet {
	enum probe_kind kind;
	size_t target; /* an index into the targets */
	uint8_t sender[ETH_ALEN];
	uint8_t note[PROBE_NOTE_SIZE]; /* of a request; zeros or padding if the sender added none */
};

/* A socket for 1 to PROBE_TARGETS_MAX addresses of one family, on the interface `index`. -1 with errno on failure. */
int probe_open(const struct vip *targets, size_t count, unsigned index);
/* Changes them. This is faster than closing a packet socket, which blocks for several milliseconds. */
bool probe_set_targets(int fd, const struct vip *targets, size_t count, unsigned index);

/* The server's own address from which to ask for `target`. It is never a virtual IP, and has size 0 if there is none.
 * A request without a source is valid, but a host that is just starting may take it for an address conflict. */
struct vip probe_find_source(struct mnl_socket *requests, const struct vip *target, unsigned index);

/* Asks for `target`. `source` may be NULL. With a `note` of PROBE_NOTE_SIZE bytes, which other software ignores, the
 * request goes to every host of the segment. Returns whether the packet was sent. */
bool probe_send(
	int fd, const struct link_state *link, const struct vip *source, const struct vip *target, const uint8_t *note);

/* Reads the next packet about one of the targets. Returns false if none has arrived. */
bool probe_read(int fd, const struct vip *targets, size_t count, struct probe_packet *ret);

#endif

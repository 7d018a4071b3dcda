/* SPDX-License-Identifier: Apache-2.0 */
/* second_path.h: which addresses to dial, and when, for a member that is already connected.
 *
 * - An upgrade replaces a TCP connection by QUIC to the same host. Members meet over TCP if the configuration names a
 *   TCP address, or if UDP was blocked at the time. Attempts back off until one succeeds.
 *   An upgrade also replaces a relayed connection by any direct one. Hole punching does not suffice for that: it is off
 *   behind a proxy, and only one end starts it.
 * - A backup takes another transport or another host address, because the connection has stopped responding.
 *
 * The caller decides whether it wants a second connection at all, and which of the two it keeps. `remote` and `up` are
 * the address of the existing connection and the time at which it was established. `dial` is the number with which an
 * address is marked as busy, as for addrs_take(). */
#ifndef P2POS_MESH_SECOND_PATH_H
#define P2POS_MESH_SECOND_PATH_H

#include "proto/mesh/addrs.h"

/* The upgrade attempts for one peer. The fields are private, and zero is the initial state. */
struct upgrade {
	mono_t tried_at;
	uint8_t tries; /* since the last QUIC connection that this node dialled */
	uint8_t next;  /* the index of the next direct address to try */
};

/* The time of the next attempt; MONO_NEVER if there is no need or no address. One dial is enough, so the side that
 * does not go first waits longer. */
mono_t upgrade_due_at(
	const struct upgrade *u, const struct addrs *as, const struct maddr *remote, mono_t up, bool goes_first);
/* Counts an attempt that is due, takes its addresses and returns their number: one, or up to CORE_DIAL_ADDRS_MAX if
 * `remote` is relayed. No other dial to the peer may be in progress. */
size_t upgrade_take(
	struct upgrade *u, struct addrs *as, const struct maddr *remote, uint8_t dial, struct maddr *ret, mono_t now);
void upgrade_note_success(struct upgrade *u);

/* The earliest time at which a backup can be dialled; MONO_NEVER if there is no other path. */
mono_t backup_due_at(const struct addrs *as, const struct maddr *remote, mono_t up);
/* Takes up to `max` free addresses on other paths, best first, and returns their number. */
size_t backup_take(
	struct addrs *as, const struct maddr *remote, uint8_t dial, struct maddr *ret, size_t max, mono_t now);

#endif

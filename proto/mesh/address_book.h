/* SPDX-License-Identifier: Apache-2.0 */
/* address_book.h: where one peer may be reached, and which reports about that are believed.
 *
 * A peer announces all its addresses, including loopback and link-local ones. Dialling those from another host would
 * reach an unrelated process, so they are accepted only if the peer, or the member that forwarded them, has itself
 * been seen in that scope. Several nodes on one host find each other in this way. */
#ifndef P2POS_MESH_ADDRESS_BOOK_H
#define P2POS_MESH_ADDRESS_BOOK_H

#include "proto/mesh/addrs.h"
#include "proto/mesh/failures.h"
#include "proto/mesh/compact_addr.h"

#define HINT_PORTS_MAX 4 /* ports that are tried at the IP address of a hint; further ones are ignored */
#define SEEN_IPS_MAX   8 /* beyond that, the oldest is forgotten */

/* Zero is empty. Other modules may read the fields, and may use the functions of addrs.h on `addrs`. */
struct address_book {
	struct addrs addrs;
	struct place *seen_at;    /* owned; the remote address of the last connection, or NULL */
	struct place *reached_at; /* owned; the last address that a dial reached, or NULL */

	struct maddr_ip *seen_ips; /* owned; the remote hosts of direct connections, in the order of their first use */
	size_t seen_ip_count;
};

void address_book_deinit(struct address_book *b);

/* Adds an address of `peer` if it is plausible. A trailing /p2p is removed; if it names another peer, the address is
 * ignored. `reporter` is the scope of the member that forwarded it, or MADDR_REACH_NONE. */
void address_book_learn(struct address_book *b, const struct peer_id *peer, const struct maddr *addr,
	enum core_addr_from from, enum maddr_reach reporter, mono_t now);
/* A connection has come up, in either direction. */
void address_book_note_seen(struct address_book *b, const struct maddr *remote);
/* A dial has produced a connection. */
void address_book_note_reached(struct address_book *b, const struct maddr *remote, wall_t wall, mono_t now);
/* Restores the address that a dial reached in an earlier run. `last_seen` may be WALL_ZERO. */
void address_book_restore(struct address_book *b, const struct maddr *reached, wall_t last_seen, mono_t now);

/* Whether the configuration or its DNS entries name the peer. */
bool address_book_is_configured(const struct address_book *b);
/* Whether it has an address that the peer did not merely announce itself. */
bool address_book_has_independent_source(const struct address_book *b);
/* failures_classify_dials(), with precedence for the hosts on which the peer has been connected. */
enum dial_failure address_book_classify_dials(
	const struct address_book *b, enum dial_scope scope, const struct addr **ret_example);

/* ---- hints ----
 *
 * A hint is the address at which another member last saw the peer. Its port may be that of an outgoing connection, so
 * the same IP address is also tried with ports on which the peer, or else other members, are known to listen. */

/* Zero is empty. */
struct hint_ports {
	uint16_t at[HINT_PORTS_MAX];
	size_t count;
};

/* Adds the ports of all addresses in `b` that are not hints themselves. */
void hint_ports_add_known(struct hint_ports *ports, const struct address_book *b);
void hint_ports_add_default(struct hint_ports *ports);
/* Adds the hint itself, unless its port is an ephemeral TCP port. Returns false if it has no IP address. */
bool address_book_learn_hint(struct address_book *b, const struct peer_id *peer, const struct maddr *hint,
	enum maddr_reach reporter, mono_t now);
/* Adds a QUIC and a TCP address for each port, at the IP address of a hint that address_book_learn_hint() took. */
void address_book_guess_ports(struct address_book *b, const struct peer_id *peer, const struct maddr *hint,
	const struct hint_ports *ports, enum maddr_reach reporter, mono_t now);
/* Adds a QUIC and a TCP address with `port` for each known host of the peer, except loopback, as far as there is room.
 * Returns whether it added any. It adds none if an address has that port already. */
bool address_book_guess_new_port(struct address_book *b, uint16_t port, mono_t now);

#endif

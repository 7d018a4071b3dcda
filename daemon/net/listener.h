/* SPDX-License-Identifier: Apache-2.0 */
/* listener.h: our doors: which sockets listen, and who gets as far as a handshake
 * (rules ).
 *
 * A door is one address with TCP and QUIC on the same port number, or with one of them; secure WebSocket has
 * doors of its own. Strangers of all share the slots. Who comes by QUIC may lie about where: from LISTEN_RETRY_FROM strangers on,
 * and beyond a source's own pace, it is sent away with a token that proves its address when it comes
 * back. What unproven newcomers use up of a source's pace is counted apart, so that nobody can take
 * it from the one who really lives there. */
#ifndef P2POS_NET_LISTENER_H
#define P2POS_NET_LISTENER_H

#include "daemon/net/quic_ports.h"

#define LISTEN_ADDRS_MAX  16 /* of each kind: ordinary doors, and those of secure WebSocket */
#define LISTEN_DOORS_MAX  (2 * LISTEN_ADDRS_MAX)
#define LISTEN_RETRY_FROM 17 /* strangers half open, the newcomer included */
#define LISTEN_CHURN_MS   60000 /* a source that made us work for nothing is kept out */

/* One door, as it stands open. */
struct listen_door {
	struct maddr_ip ip;
	bool has_tcp, has_quic; /* an ordinary door */
	bool has_wss;           /* secure WebSocket, and nothing else */
};

struct listener;
struct web_cert; /* proto/tls/web_cert.h */

struct listener_opts {
	struct swarm *swarm;
	struct quic_ports *ports; /* borrowed, outlives the listener; NULL: no QUIC */
	bool no_tcp;
	/* True for a source with a slot in reserve: seen with an authenticated member in the last
	 * seven days, or listed in the configuration. NULL: nobody. */
	bool (*is_known_source)(void *arg, const struct maddr_ip *source);
	void *arg;
};

struct listener *listener_new(const struct listener_opts *opts);
/* Closes every door. NULL is fine. */
void listener_free(struct listener *l);

/* Listens on exactly these addresses, except on [::] among others if IPv6 is off. Connections are not touched. Errors
 * as tcp_listen() and udp_open(), and P2P_ERR_FULL; nothing has changed then, and `ret_failed` (may be NULL) is the
 * address that could not be opened. */
int listener_set(struct listener *l, const struct maddr_ip *addrs, size_t count,
	struct maddr_ip *ret_failed);
bool listener_is_open(const struct listener *l, const struct maddr_ip *addr);
/* Finds an address that listener_set() would open or close. */
bool listener_find_difference(
	const struct listener *l, const struct maddr_ip *addrs, size_t count, struct maddr_ip *ret);

/* The same for the doors of secure WebSocket, which show `cert` from now on; it is held. NULL: they are all
 * closed. */
int listener_set_wss(struct listener *l, struct web_cert *cert, const struct maddr_ip *addrs, size_t count,
	struct maddr_ip *ret_failed);

/* The doors as bound (ports where 0 was asked for). Returns how many, at most `max`. */
size_t listener_doors(const struct listener *l, struct listen_door *ret, size_t max);

/* Dials by TCP from the address of a listening socket, and from its port if `port` is 0. P2P_ERR_UNSUPPORTED when
 * there is none of that family. */
int listener_dial(struct listener *l, uint16_t port, const struct maddr_ip *to, int64_t timeout_ms,
	tcp_dialled_fn *on_done, void *arg, struct tcp_dial **ret);

/* Connections whose peer has not proven itself, at most SLOTS_MAX; and sources whose rate is remembered, at
 * most BUCKETS_MAX. */
size_t listener_unproven(const struct listener *l);
size_t listener_sources(const struct listener *l);

/* The source of a connection did wrong; nothing from it for `ms`. */
void listener_punish(struct listener *l, const struct maddr_ip *source, int64_t ms);

/* Explains to the operator why an address could not be listened on. The text is static. */
const char *listener_error_text(int err);

#endif

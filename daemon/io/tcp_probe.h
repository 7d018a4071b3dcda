/* SPDX-License-Identifier: Apache-2.0 */
/* tcp_probe.h: tests whether a TCP port accepts connections. The last packet of the handshake is a reset, so the
 * application neither sees nor logs it. */
#ifndef P2POS_IO_TCP_PROBE_H
#define P2POS_IO_TCP_PROBE_H

#include "daemon/io/uv_loop.h"
#include "proto/multi/maddr.h"

struct tcp_probe;

/* Called once, unless cancelled, with 0 or an errno value. Never from inside tcp_probe_start().
 * ECONNREFUSED means a reset. A refusal by ICMP, which only a firewall sends, is EACCES. */
typedef void tcp_probed_fn(void *arg, int error);

/* Returns NULL if this host cannot try, as without a route. */
struct tcp_probe *tcp_probe_start(
	struct loop *l, const struct maddr_ip *to, int64_t timeout_ms, tcp_probed_fn *on_done, void *arg);
/* Does this host have the address itself? */
bool tcp_probe_is_local(const struct tcp_probe *p);
void tcp_probe_cancel(struct tcp_probe *p);

#endif

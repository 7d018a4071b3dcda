/* SPDX-License-Identifier: Apache-2.0 */
/* narrow.h: the fallback for paths that silently drop packets below QUIC's minimum of 1,200 bytes (quic.md 7.1).
 *
 * QUIC cannot work on such a path. TCP connects, because its handshake is small, and stalls at the first full segment.
 * After NARROW_STALLS stalled connections in a row, the core asks for TCP with a small maximum segment size. The
 * dialer announces that size in its SYN, so it applies to both directions. A QUIC connection ends the fallback. */
#ifndef P2POS_CLUSTER_NARROW_H
#define P2POS_CLUSTER_NARROW_H

#include "proto/cluster/core.h"

#define NARROW_STALLS 2 /* a single stall is usually a short outage */

/* Whether the next TCP connection to `peer` should use small segments. */
bool core_needs_small_segments(const struct core *c, const struct peer_id *peer);

#endif

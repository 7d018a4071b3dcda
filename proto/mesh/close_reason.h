/* SPDX-License-Identifier: Apache-2.0 */
/* close_reason.h: why a connection was closed or refused.
 *
 * The transports report a reason code as text, for logs and metrics. The cluster and daemon/net parse it when the
 * connection ends, and branch on the enum. The names are released log and metric values. */
#ifndef P2POS_MESH_CLOSE_REASON_H
#define P2POS_MESH_CLOSE_REASON_H

#include <stdbool.h>

#define CLOSE_REASONS(X)                                                                                     \
	/* Reported by a transport: the peer ended it. close_reason_is_remote() tests for this range. */     \
	X(REMOTE_CLOSE, "remote_close")             /* a running process closed the connection */            \
	X(REMOTE_EOF, "remote_eof")                 /* the stream ended without a graceful close */          \
	X(REMOTE_IDLE, "remote_idle")               /* the peer no longer needs the connection */            \
	X(REMOTE_SHUTDOWN, "remote_shutdown")       /* the peer is shutting down */                          \
	X(REMOTE_SUPPLANTED, "remote_supplanted")   /* the peer prefers another connection with our key */   \
	X(REMOTE_UNREACHABLE, "remote_unreachable") /* the peer's kernel reports that the port is closed */  \
	X(REMOTE_ERROR, "remote_error")                                                                      \
	X(REMOTE_GATED, "remote_gated")                                                                      \
	X(REMOTE_INTERNAL, "remote_internal")                                                                \
	X(REMOTE_LIMIT, "remote_limit")                                                                      \
	X(REMOTE_PROTOCOL, "remote_protocol")                                                                \
	X(REMOTE_RATE, "remote_rate")                                                                        \
	X(REMOTE_VIOLATION, "remote_violation")                                                              \
	X(TRANSPORT_FAILED, "transport_failed")                                                              \
	/* Reported by a transport, which gave up. */                                                        \
	X(PATH_TOO_NARROW, "path_too_narrow")       /* the path's MTU is too small for QUIC */               \
	X(SELECT_REFUSED, "select_refused")         /* the peer closed after refusing a security protocol */ \
	X(YAMUX_CHURN, "yamux_churn")               /* the peer opens or resets streams too fast */          \
	X(QUIC_CHURN, "quic_churn")                 /* the same over QUIC */                                 \
	/* Decided by this node, for one of two connections to the same peer. */                             \
	X(DUPLICATE, "duplicate")                                                                            \
	X(REPLACED, "replaced")                                                                              \
	X(SUPPLANTED, "supplanted")                 /* the older connection still responds */                \
	/* Decided by this node, for a connection that is no longer useful. */                               \
	X(SILENCE, "silence")                                                                                \
	X(IDLE, "idle")                                                                                      \
	X(REMOVED, "removed")                                                                                \
	X(MADE_ROOM, "made_room")                                                                            \
	X(ADMIN_TIME_OVER, "admin_time_over")                                                                \
	X(GUEST_TIME_OVER, "guest_time_over")                                                                \
	/* Decided by this node, at admission. */                                                            \
	X(SELF, "self")                                                                                      \
	X(NOT_A_MEMBER, "not_a_member")                                                                      \
	X(CONNECTIONS_FULL, "connections_full")                                                              \
	X(ADMINS_FULL, "admins_full")                                                                        \
	X(CONTACTS_FULL, "contacts_full")                                                                    \
	X(GUESTS_FULL, "guests_full")

enum close_reason {
	CLOSE_NONE, /* no reason, or one that no rule depends on */
#define X(id, name) CLOSE_##id,
	CLOSE_REASONS(X)
#undef X
};

/* Returns a static string, or NULL for CLOSE_NONE. */
const char *close_reason_name(enum close_reason reason);

/* Returns CLOSE_NONE for NULL and for any name that is not listed above. */
enum close_reason close_reason_parse(const char *name);

/* Returns whether the peer or its host ended the connection. A transport's new `remote_` code must be listed above. */
bool close_reason_is_remote(enum close_reason reason);

#endif

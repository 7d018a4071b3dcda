/* SPDX-License-Identifier: Apache-2.0 */
/* errors.h: every error of the control socket, once: number, reason word, exit code of p2posctl,
 * sentence and hint (operator.md, "JSON-RPC").
 *
 * Scripts test `data.reason`, never the number. The sentence and the hint stand in for those of
 * a call that has nothing more precise to say; no error leaves without a hint. */
#ifndef P2POS_RPC_ERRORS_H
#define P2POS_RPC_ERRORS_H

/* Nothing later than a list that was signed ahead is taken: said by who signs, and by who publishes. */
#define RPC_HINT_AHEAD                                                                             \
	"correct this host's clock; if it is correct, the previous signer's clock was ahead: p2posctl member recover " \
	"--system-key @system.key --admin-key @admin.key"

/* A list of an admin who was revoked: said by who signs, and by who publishes. */
#define RPC_HINT_REVOKED                                                                           \
	"sign with another admin key; to create one: p2posctl admin new --cluster NAME --system-key @system.key " \
	"--out DIR"

#define RPC_DETAIL_CATCHING_UP "catching_up" /* of NOT_READY: it usually ends within seconds */

/* X(id, code, "reason", exit, "sentence", "hint") */
#define RPC_ERROR_LIST(X)                                                                          \
	X(PARSE, -32700, "parse_error", 65, "the request is not valid JSON",                       \
		"send one JSON-RPC 2.0 object or batch per line, UTF-8, at most 16 levels deep")   \
	X(REQUEST, -32600, "invalid_request", 65, "not a JSON-RPC 2.0 request",                    \
		"send {\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"node.status\"}")                  \
	X(METHOD, -32601, "method_not_found", 64, "unknown method",                                \
		"list the available methods: p2posctl rpc list")                              \
	X(PARAMS, -32602, "invalid_params", 64, "invalid parameter",                               \
		"show the method's parameters: p2posctl rpc call rpc.describe '{\"method\":\"NAME\"}'")                \
	X(INTERNAL, -32603, "internal", 70, "internal error",                                      \
		"this is a bug; please report it and attach a support bundle: p2posctl debug bundle")                  \
	X(NOT_READY, 1000, "not_ready", 75, "the node is still starting",                          \
		"try again shortly, or wait for the node to start: --wait-daemon")                  \
	X(SHUTTING_DOWN, 1001, "shutting_down", 75, "the node is stopping",                        \
		"start it again: systemctl start p2posd")                                          \
	X(BUSY, 1002, "busy", 75, "too many concurrent requests",                                                  \
		"wait for earlier requests to finish, then try again")                                             \
	X(TIMEOUT, 1003, "timeout", 75, "the request timed out", "try again, or allow more time: --timeout 1m") \
	X(PERMISSION_DENIED, 1004, "permission_denied", 77, "permission denied",                   \
		"use sudo, or add your user to the p2pos group: usermod -aG p2pos YOU")            \
	X(NOT_FOUND, 1005, "not_found", 1, "not found",                                                            \
		"list the members: p2posctl member list; list the connected peers: p2posctl peer list")            \
	X(UNSUPPORTED, 1006, "unsupported", 1, "not supported by this node",                       \
		"show the method's parameters: p2posctl rpc call rpc.describe '{\"method\":\"NAME\"}'")                \
	X(UNCONFIGURED, 1100, "unconfigured", 1, "this node is not a member of a cluster yet",     \
		"find out why: p2posctl explain")                                                  \
	X(NO_QUORUM, 1101, "no_quorum", 1, "no quorum: too few members are online",                \
		"see which members are offline: p2posctl explain; to publish anyway: --force")        \
	X(ADMIN_KEY_MISSING, 1102, "admin_key_missing", 77, "signing requires the admin key",      \
		"specify the key file: --admin-key @FILE")                                         \
	X(ADMIN_PROOF_INVALID, 1103, "admin_proof_invalid", 65, "the admin proof is not valid",    \
		"inspect the proof: p2posctl admin proof show @admin.proof; renew it: p2posctl admin proof renew "     \
		"@admin.proof --system-key @system.key --out admin.proof")                                             \
	X(SNAPSHOT_STALE, 1104, "snapshot_stale", 75, "the node already has a newer snapshot",     \
		"create a new plan from the current membership: p2posctl member plan")             \
	X(SNAPSHOT_REJECTED, 1105, "snapshot_rejected", 65, "the snapshot was rejected",           \
		"see which check fails: p2posctl member verify @FILE")                        \
	X(WOULD_LOCK_OUT, 1106, "would_lock_out", 1, "the change would lock members out of the cluster", \
		"to proceed anyway: --force")                 \
	X(LEASES_AT_RISK, 1107, "leases_at_risk", 1, "two nodes could hold one lease",             \
		"change fewer members at a time; to proceed anyway: --force")                      \
	X(UNCONFIRMED, 1108, "unconfirmed", 75, "the membership change could not be confirmed",    \
		"run the command again; to see which members are offline: p2posctl explain")       \
	X(OUTAGE, 1109, "outage", 1, "a service would go down",                                    \
		"add or repair a standby, or stop the service; to accept the outage: --force")     \
	X(CONFIG_INVALID, 1200, "config_invalid", 78, "the configuration is invalid",              \
		"show the errors: p2posctl config check")                                                \
	X(RESTART_REQUIRED, 1201, "restart_required", 1, "this change takes effect only after a restart", \
		"systemctl restart p2posd")                                                        \
	X(DIAL_FAILED, 1300, "dial_failed", 69, "could not connect to any address of the peer",    \
		"trace the connection: p2posctl peer trace ADDR")                                   \
	X(PROTOCOL_UNSUPPORTED, 1301, "protocol_unsupported", 76, "the peer does not support that protocol", \
		"list its protocols: p2posctl peer identify ID")                              \
	X(PEER_ID_MISMATCH, 1302, "peer_id_mismatch", 76, "the node at that address has a different peer ID", \
		"correct the /p2p/ID part of the address, or its DNS record")                      \
	X(NOT_CONNECTED, 1303, "not_connected", 69, "not connected to that peer",                  \
		"connect to it: p2posctl peer connect ADDR")                                          \
	X(AUTOTLS_FAILED, 1400, "autotls_failed", 1, "could not obtain a certificate",             \
		"see which step failed: p2posctl autotls status")                                  \
	X(STORAGE, 1600, "storage", 74, "database error",                                          \
		"check the free space in the data directory, then check the database: p2posctl db check") \
	X(QUEUE_FULL, 1700, "queue_full", 75, "the queue for that recipient is full",              \
		"show the queues: p2posctl msg queue")

enum rpc_error_code {
#define X(id, code, reason, exit_code, text, hint) RPC_ERR_##id = (code),
	RPC_ERROR_LIST(X)
#undef X
};

struct rpc_error_info {
	enum rpc_error_code code;
	const char *reason; /* the stable word */
	int exit_code;      /* of p2posctl, sysexits */
	const char *text;   /* a sentence without its full stop */
	const char *hint;   /* what to do next; never NULL or empty */
};

/* The entry of a number, or NULL for one that is not in the list. */
const struct rpc_error_info *rpc_error_find(long code);

/* The entries in the order of the list; NULL past the end. */
const struct rpc_error_info *rpc_error_at(unsigned index);

#endif

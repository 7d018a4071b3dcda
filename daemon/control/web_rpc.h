/* SPDX-License-Identifier: Apache-2.0 */
/* web_rpc.h: JSON-RPC over libp2p for the web UI (/p2pos/ask/1.0.0; p2pos.md 3.10).
 *
 * The peer must have presented an admin proof on its connection, and the proof must still be valid. Only the methods of
 * rpc_method_is_for_pages() and rpc_method_is_for_operators() are allowed, member.confirm, and member.publish
 * without `force`. */
#ifndef P2POS_CONTROL_WEB_RPC_H
#define P2POS_CONTROL_WEB_RPC_H

#define WEB_RPC_REQUEST_BYTES_MAX (1024 * 1024)     /* a longer request is invalid */
#define WEB_RPC_RESPONSE_BYTES_MAX   (4 * 1024 * 1024) /* a longer response is replaced by an error */
#define WEB_RPC_CLIENTS_MAX        32 /* requests in progress; the next one gets `busy` */
#define WEB_RPC_BURST              64 /* requests accepted at once, from all sessions together */
#define WEB_RPC_INTERVAL_MS            31 /* then one per interval; the others get `busy` */

struct control;

/* Serves requests until web_rpc_close(). Does nothing if the node has no network. */
void web_rpc_open(struct control *c);
void web_rpc_close(struct control *c);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* web_rpc.h: /p2pos/ask/1.0.0: the page of the Web Admin asks over libp2p what it could ask at the control socket
 * (p2pos.md 3.10). Who may: a peer that has shown an admin proof on its connection, while that holds. What: the
 * methods of rpc_method_is_for_pages() and rpc_method_is_for_operators(). */
#ifndef P2POS_CONTROL_WEB_RPC_H
#define P2POS_CONTROL_WEB_RPC_H

#define WEB_RPC_REQUEST_BYTES_MAX (1024 * 1024)     /* a longer one is an invalid request */
#define WEB_RPC_RESPONSE_BYTES_MAX   (4 * 1024 * 1024) /* a longer one becomes an error that says so */
#define WEB_RPC_CLIENTS_MAX        32 /* beside clients of the socket: with so many in all the next question is `busy` */
#define WEB_RPC_BURST              64 /* questions of all pages at once, then … */
#define WEB_RPC_INTERVAL_MS            31 /* … one each; beyond: `busy` */

struct control;

/* From now on questions are answered, until web_rpc_close(). Without a network nothing happens. */
void web_rpc_open(struct control *c);
void web_rpc_close(struct control *c);

#endif

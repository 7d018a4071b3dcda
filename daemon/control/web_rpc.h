/* SPDX-License-Identifier: Apache-2.0 */
/* web_rpc.h: /p2pos/ask/1.0.0: the page of the Web Admin asks over libp2p what it could ask at the control socket
 * (p2pos.md 3.10). Who may: a peer that has shown an admin proof on its connection, while that holds. What: the
 * methods of rpc_method_is_for_pages() and rpc_method_is_for_operators(). */
#ifndef P2POS_CONTROL_WEB_RPC_H
#define P2POS_CONTROL_WEB_RPC_H

#define PAGES_QUESTION_BYTES_MAX (1024 * 1024)     /* a longer one is an invalid request */
#define PAGES_ANSWER_BYTES_MAX   (4 * 1024 * 1024) /* a longer one becomes an error that says so */
#define PAGES_CLIENTS_MAX        32 /* beside clients of the socket: with so many in all the next question is `busy` */
#define PAGES_BURST              64 /* questions of all pages at once, then … */
#define PAGES_EACH_MS            31 /* … one each; beyond: `busy` */

struct control;

/* From now on questions are answered, until pages_close(). Without a network nothing happens. */
void pages_open(struct control *c);
void pages_close(struct control *c);

#endif

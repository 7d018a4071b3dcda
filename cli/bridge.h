/* SPDX-License-Identifier: Apache-2.0 */
/* bridge.h: the protocol between --host and `p2posctl rpc bridge`, which ssh starts on the server.
 *
 * The bridge connects to the control socket and prints one greeting line:
 *
 *     p2pos-bridge/1 STATUS TIME
 *
 * STATUS is 0, or the exit code for the failure to connect. TIME is the server's clock in Unix seconds. The client
 * ignores further fields, and all earlier lines, which come from login scripts. After status 0, the bridge copies
 * bytes in both directions until either side closes.
 *
 * The client also sends keepalive bytes, which the bridge removes. sshd can take hours to notice that a client has
 * lost its network, and the daemon would hold that client's leases for as long. */
#ifndef P2POS_CLI_BRIDGE_H
#define P2POS_CLI_BRIDGE_H

#define BRIDGE_GREETING     "p2pos-bridge/1 "
#define BRIDGE_KEEPALIVE    '\0' /* never part of JSON text, so it may arrive in the middle of a request */
#define BRIDGE_KEEPALIVE_MS 5000
#define BRIDGE_SILENCE_MS   30000 /* the client asks the bridge to disconnect after this long without input */

#endif

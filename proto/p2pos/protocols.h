/* SPDX-License-Identifier: Apache-2.0 */
/* protocols.h: the stream protocols of p2pos by their libp2p names (p2pos.md section 3). */
#ifndef P2POS_P2POS_PROTOCOLS_H
#define P2POS_P2POS_PROTOCOLS_H

#define PROTOCOL_MEMBERSHIP       "/p2pos/membership/1.0.0"       /* pull */
#define PROTOCOL_MEMBERSHIP_PUSH  "/p2pos/membership-push/1.0.0"
#define PROTOCOL_HEARTBEAT        "/p2pos/heartbeat/1.0.0"
#define PROTOCOL_STATUS           "/p2pos/status/1.0.0"
/* Of this implementation: a peer that does not list them in identify is never asked. */
#define PROTOCOL_PEERS            "/p2pos/peers/1.0.0"
#define PROTOCOL_ADMIN            "/p2pos/admin/1.0.0"
#define PROTOCOL_SNAPSHOT         "/p2pos/snapshot/1.0.0"
#define PROTOCOL_ADMINS           "/p2pos/admins/1.0.0"
#define PROTOCOL_REVOCATIONS      "/p2pos/revocations/1.0.0"
#define PROTOCOL_SUSPECT          "/p2pos/suspect/1.0.0"
#define PROTOCOL_RESTART          "/p2pos/restart/1.0.0"
#define PROTOCOL_INDIRECT_PROBE   "/p2pos/ask-through/1.0.0"
#define PROTOCOL_PATHS            "/p2pos/paths/1.0.0"
#define PROTOCOL_LEASE            "/p2pos/lease/1.0.0"
#define PROTOCOL_LEASE_VOTERS     "/p2pos/lease-voters/1.0.0"
#define PROTOCOL_LEASE_VALUE      "/p2pos/lease-value/1.0.0"
#define PROTOCOL_LEASE_FORWARD    "/p2pos/lease-forward/1.0.0"
#define PROTOCOL_LEASE_CHANNEL    "/p2pos/lease-channel/1.0.0"
#define PROTOCOL_SERVICES         "/p2pos/services/1.0.0"
#define PROTOCOL_PORT_PROBE       "/p2pos/port-probe/1.0.0"
#define PROTOCOL_VALIDATE         "/p2pos/validate/1.0.0"
#define PROTOCOL_INVITE           "/p2pos/invite/1.0.0"
#define PROTOCOL_HISTORY          "/p2pos/history/1.0.0"
#define PROTOCOL_ASK              "/p2pos/ask/1.0.0"
#define PROTOCOL_HEARTBEAT_DIGEST "/p2pos/heartbeat-digest/1.0.0"
#define PROTOCOL_HEARTBEAT_SYNC   "/p2pos/roll/1.0.0"
#define PROTOCOL_MESSAGE          "/p2pos/message/1.0.0"
#define PROTOCOL_MESSAGE_SUMMARY  "/p2pos/message-summary/1.0.0"
#define PROTOCOL_CONTACT          "/p2pos/contact/1.0.0"
#define PROTOCOL_FILE             "/p2pos/file/1.0.0"
#define PROTOCOL_FILE_PACKS       "/p2pos/file-packs/1.0.0" /* only announced: this node takes packs from members */

#endif

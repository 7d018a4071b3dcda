/* SPDX-License-Identifier: Apache-2.0 */
/* events.h: the kinds of events, and which of them somebody wants to hear of.
 *
 * A filter is pairs KEY=VALUE, as `p2posctl events --filter` and the HTTP door take them. An event passes when each
 * KEY that is named has one of the values named for it. A peer may be meant by its whole id, the beginning of it, an
 * id as tables shorten it, or its name. */
#ifndef P2POS_RPC_EVENTS_H
#define P2POS_RPC_EVENTS_H

#include <jansson.h>

#include "proto/base/buf.h"

#define EVENT_TYPE_LIST(X)                                                                         \
	X(STATE, "state")                                                                          \
	X(MEMBER, "member")                                                                        \
	X(MEMBERSHIP, "membership")                                                                \
	X(PEER, "peer")                                                                            \
	X(ALERT, "alert")                                                                          \
	X(LOG, "log")                                                                              \
	X(PENDING, "pending")                                                                      \
	X(LEASE, "lease")                                                                          \
	X(SERVICE, "service")                                                                      \
	X(DRAIN, "drain")                                                                          \
	X(NAME_CONFLICT, "name_conflict")                                                          \
	X(MSG_RECEIVED, "msg.received")                                                            \
	X(MSG_DELIVERED, "msg.delivered")                                                          \
	X(MSG_READ, "msg.read")                                                                    \
	X(MSG_DEAD, "msg.dead")                                                                    \
	X(FILE_PROGRESS, "file.progress")                                                          \
	X(FILE_DONE, "file.done")                                                                  \
	X(REACHABILITY, "reachability")

enum event_type {
#define X(id, name) EVENT_##id,
	EVENT_TYPE_LIST(X)
#undef X
	EVENT_TYPE_COUNT
};

#define EVENT_BIT(type)   (1u << (type))
/* Without those that come in numbers. */
#define EVENT_ALL_BUT_LOG (((1u << EVENT_TYPE_COUNT) - 1) & ~EVENT_BIT(EVENT_LOG) & ~EVENT_BIT(EVENT_FILE_PROGRESS))

const char *event_type_name(enum event_type type);
/* P2P_ERR_INVALID for another word. */
int event_type_parse(const char *word, enum event_type *ret);

/* The name beside an id (proto/rpc/README.md): of "peer_id" that is "name", or "peer_name" where there is one. NULL
 * when there is none. */
const char *event_name(const json_t *event, const char *key);

#define EVENT_PAIRS_MAX 16 /* of one filter; more are P2P_ERR_FULL */
#define EVENT_KEY_MAX   32 /* bytes of a KEY; a longer one names nothing that an event has */
#define EVENT_VALUE_MAX 128

struct event_pair {
	char key[EVENT_KEY_MAX + 1], value[EVENT_VALUE_MAX + 1];
};

struct event_filter {
	unsigned types; /* bits; which kinds can pass at all */
	unsigned count;
	struct event_pair *pairs; /* owned; NULL while there is none */
};

/* Everything but what comes in numbers passes. */
#define EVENT_FILTER_INIT ((struct event_filter){.types = EVENT_ALL_BUT_LOG})

/* P2P_ERR_INVALID: an unknown type, an empty key; P2P_ERR_TOO_LARGE, P2P_ERR_FULL. */
int event_filter_add(struct event_filter *f, struct bytes key, struct bytes value);
void event_filter_deinit(struct event_filter *f);
bool event_passes(const struct event_filter *f, enum event_type type, const json_t *event);

/* Does the event have this field with this value? */
bool event_has(const json_t *event, const char *key, const char *value);

#endif

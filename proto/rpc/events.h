/* SPDX-License-Identifier: Apache-2.0 */
/* events.h: event types and subscription filters.
 *
 * A filter is a list of KEY=VALUE pairs, as accepted by `p2posctl events --filter` and the HTTP API. An event passes
 * if, for every KEY in the filter, it has one of the values listed for that KEY. A peer may be given by its full id, a
 * prefix, the abbreviation that tables show, or its name. */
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
	X(JOB, "job")                                                                              \
	X(PROBLEM, "problem")                                                                      \
	X(DRAIN, "drain")                                                                          \
	X(METADATA, "metadata")                                                                    \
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
/* All types except the high-volume ones. */
#define EVENT_ALL_BUT_LOG (((1u << EVENT_TYPE_COUNT) - 1) & ~EVENT_BIT(EVENT_LOG) & ~EVENT_BIT(EVENT_FILE_PROGRESS))

const char *event_type_name(enum event_type type);
/* Returns P2P_ERR_INVALID for an unknown name. */
int event_type_parse(const char *word, enum event_type *ret);

/* Returns the node name that accompanies the peer id in the field `key`, or NULL (rpc-methods.md). For "peer_id",
 * this is "peer_name" if present, and otherwise "name". */
const char *event_name(const json_t *event, const char *key);

#define EVENT_PAIRS_MAX 16 /* per filter; more cause P2P_ERR_FULL */
#define EVENT_KEY_MAX   32 /* no event has a longer field name */
#define EVENT_VALUE_MAX 128

struct event_pair {
	char key[EVENT_KEY_MAX + 1], value[EVENT_VALUE_MAX + 1];
};

struct event_filter {
	unsigned types; /* bit mask of the types that can pass */
	unsigned count;
	struct event_pair *pairs; /* owned; NULL while the filter is empty */
};

/* The default filter passes all events except the high-volume types. */
#define EVENT_FILTER_INIT ((struct event_filter){.types = EVENT_ALL_BUT_LOG})

/* Adds a pair. Returns P2P_ERR_INVALID for an unknown type or an empty key, P2P_ERR_TOO_LARGE or P2P_ERR_FULL. */
int event_filter_add(struct event_filter *f, struct bytes key, struct bytes value);
void event_filter_deinit(struct event_filter *f);
bool event_passes(const struct event_filter *f, enum event_type type, const json_t *event);

/* Returns whether the event's field `key` matches `value`. */
bool event_has(const json_t *event, const char *key, const char *value);

#endif

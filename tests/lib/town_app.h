/* SPDX-License-Identifier: Apache-2.0 */
/* town_app.h: runs further modules, such as leases, on the nodes of a simulated cluster (town.h).
 *
 * The application gets requests and responses, rows on the node's disk, and timers. All of them end with the process.
 *
 * A request is a stream on the connection that the core keeps, and the daemon's limits apply: the streams open per
 * connection and per protocol, and the rate of new streams, to which the core's messages count as well.
 * An inbound stream is open until the application responds. A request of TOWN_CHANNEL has no timeout, and both ends
 * write to its stream for as long as it is open.
 *
 * A cluster without cores has no connections. Its requests
 * and responses are datagrams, which may be lost or reordered, and no limits apply. */
#ifndef P2POS_TESTS_LIB_TOWN_APP_H
#define P2POS_TESTS_LIB_TOWN_APP_H

#include "tests/lib/town.h"

#define TOWN_KEY_SIZE   256
#define TOWN_REQUEST_MS 3000 /* a request without a response then fails with P2P_ERR_TIMEOUT */

enum town_protocol { TOWN_LEASE, TOWN_LEASE_VOTERS, TOWN_LEASE_FORWARD, TOWN_LEASE_VALUE, TOWN_SERVICES, TOWN_CHANNEL };

struct town_request {
	enum town_protocol protocol;
	unsigned peer;
	uint64_t id;       /* of an outbound request, the application's; of an inbound one, for town_respond() */
	uint64_t conn;     /* 0 without cores; an outbound request with one ignores `peer` */
	struct bytes text; /* borrowed for the call */
};

/* The callbacks report facts. The application executes its decisions in on_turn_end(), which follows them. */
struct town_app {
	void *arg;
	void (*on_decision)(void *arg, unsigned node, const struct core_decision *d);
	void (*on_conn)(void *arg, unsigned node, unsigned peer);
	/* A voter may use the lease protocols although it is not a member. */
	bool (*is_voter)(void *arg, unsigned node, unsigned peer);
	void (*on_request)(void *arg, unsigned node, const struct town_request *r);
	/* `r` has the text of the response. */
	void (*on_response)(void *arg, unsigned node, const struct town_request *r, int err);
	void (*on_written)(void *arg, unsigned node, uint64_t id, bool ok);
	void (*on_timer)(void *arg, unsigned node, uint32_t what);
	void (*on_turn_end)(void *arg, unsigned node);
	/* `r` has the text of one town_write_stream(). */
	void (*on_data)(void *arg, unsigned node, const struct town_request *r, bool is_inbound);
};

/* Returns 0, and one on_response() follows; or P2P_ERR_CLOSED or P2P_ERR_FULL. A request to NET_NOWHERE times out. */
int town_send_request(struct town *t, unsigned node, const struct town_request *r);
/* With `err`, the request fails with that error. */
void town_respond(struct town *t, unsigned node, uint64_t id, int err, struct bytes text);
/* `id` is that of struct town_request. Both ignore a stream that is gone. */
void town_write_stream(struct town *t, unsigned node, uint64_t id, bool is_inbound, struct bytes text);
/* Resets an outbound stream of TOWN_CHANNEL. No on_response() follows. */
void town_close_channel(struct town *t, unsigned node, uint64_t id);
/* The newest connection to `peer`; 0 if there is none. */
uint64_t town_find_conn(const struct town *t, unsigned node, unsigned peer);

/* An empty value deletes the row. on_written() follows, unless `id` is 0. */
void town_write_row(struct town *t, unsigned node, const char *key, struct bytes value, uint64_t id);
/* The value is empty if there is no such row, and borrowed until the simulation continues. */
struct bytes town_read_row(const struct town *t, unsigned node, const char *key);
/* Finds the next row whose key starts with `prefix`. `*cursor` starts at 0. */
bool town_scan_rows(const struct town *t, unsigned node, const char *prefix, size_t *cursor, struct bytes *ret);

void town_set_timer(struct town *t, unsigned node, int64_t us, uint32_t what);
/* Calls core_sync_now(). */
void town_sync(struct town *t, unsigned node);

#endif

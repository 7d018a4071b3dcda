/* SPDX-License-Identifier: Apache-2.0 */
/* quorum.h: counts votes against a set of voters. */
#ifndef P2POS_P2POS_QUORUM_H
#define P2POS_P2POS_QUORUM_H

#include "proto/multi/peer_id.h"

struct quorum {
	size_t votes, needed;
	bool is_reached;
	/* The other voters are no quorum, so every quorum includes one of those counted. Half of an even set suffices.
	 */
	bool overlaps_all;
};

typedef bool quorum_test(const void *arg, const struct peer_id *voter);

/* Counts the voters that pass the test. Each is tested once, so neither a non-voter nor a repeated reply can count.
 * `voters` has no duplicates. An empty set reaches no quorum, and overlaps none. */
struct quorum quorum_count(const struct peer_id *voters, size_t voter_count, quorum_test *test, const void *arg);
/* The same for a caller whose table already has one entry for each voter. */
struct quorum quorum_of(size_t votes, size_t voter_count);

#endif

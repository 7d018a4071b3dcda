/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/path_ranking.h"

#include <stdlib.h>
#include <string.h>

static unsigned rank(const char *transport)
{
	static const char *const order[] = {"quic-v1", "tcp", "wss", "ws", "relay"};
	unsigned i = 0;

	while (i < sizeof(order) / sizeof(order[0]) && strcmp(order[i], transport) != 0)
		i++;
	return i;
}

static int compare(const void *a, const void *b)
{
	const struct ranked_path *x = a, *y = b;
	unsigned rx = rank(x->transport), ry = rank(y->transport);

	unsigned ax = x->answered * y->tries, ay = y->answered * x->tries; /* compares the ratios */

	if (ax != ay)
		return ax > ay ? -1 : 1;
	if (x->answered && x->rtt_ns != y->rtt_ns)
		return x->rtt_ns < y->rtt_ns ? -1 : 1;
	return rx != ry ? (rx < ry ? -1 : 1) : bytes_cmp(maddr_bytes(&x->addr), maddr_bytes(&y->addr));
}

void ranked_paths_sort(struct ranked_path *paths, size_t count)
{
	if (count)
		qsort(paths, count, sizeof(*paths), compare);
}

const char *ranked_path_transport(const struct maddr *addr)
{
	switch (maddr_kind(addr)) {
	case MADDR_TCP: return "tcp";
	case MADDR_QUIC: return "quic-v1";
	case MADDR_WS: return "ws";
	case MADDR_WSS: return "wss";
	case MADDR_CIRCUIT: return "relay";
	case MADDR_DNSADDR:
	case MADDR_DNS:
	case MADDR_OTHER: break;
	}
	return "other";
}

/* SPDX-License-Identifier: Apache-2.0 */
/* announcer.h: when the holder announces an address.
 *
 * A series follows each takeover, because packets may be lost. After it, a refresh every ANNOUNCER_REFRESH_MS is for
 * switches that were restarted. They learn the MAC address from any one address, so the addresses of an interface take
 * turns: the one that has waited longest is due first in each period, and the others skip that period. */
#ifndef P2POS_SERVICE_NETWORK_ANNOUNCER_H
#define P2POS_SERVICE_NETWORK_ANNOUNCER_H

#include "proto/base/clock.h"

#define ANNOUNCER_BURST      3 /* of a series in any second */
#define ANNOUNCER_REFRESH_MS 10000

struct announcer {
	bool is_ipv6; /* set by the owner */
	mono_t due_at, sent_at;

	/* Private. */
	unsigned sent; /* of the series */
};

void announcer_begin_series(struct announcer *a);
bool announcer_is_refreshing(const struct announcer *a);
/* Call one of these at `due_at`. Only a refresh may be skipped. */
void announcer_note_sent(struct announcer *a, mono_t now);
void announcer_skip_refresh(struct announcer *a, mono_t now);

#endif

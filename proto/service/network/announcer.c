/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/network/announcer.h"

/* RFC 4861, 7.2.6: MAX_NEIGHBOR_ADVERTISEMENT, at least RetransTimer apart. */
#define IPV6_SERIES   3
#define IPV6_PAUSE_MS 1000

#define IPV4_SERIES    6
#define HEAD_START_MS  10  /* for each period that an address has waited */
#define HEAD_START_MAX 500 /* periods */

static const int ipv4_pauses_ms[IPV4_SERIES - 1] = {20, 280, 1000, 1000, 2500};

void announcer_begin_series(struct announcer *a)
{
	a->sent = 0;
	a->due_at = a->is_ipv6 ? mono_add_ms(a->sent_at, IPV6_PAUSE_MS) : MONO_ZERO;
}

bool announcer_is_refreshing(const struct announcer *a)
{
	return a->sent == (a->is_ipv6 ? IPV6_SERIES : IPV4_SERIES);
}

void announcer_skip_refresh(struct announcer *a, mono_t now)
{
	mono_t period = mono_next_period(now, ANNOUNCER_REFRESH_MS);
	int64_t waited = mono_since_ms(period, a->sent_at) / ANNOUNCER_REFRESH_MS;

	a->due_at = mono_add_ms(period, waited < HEAD_START_MAX ? (HEAD_START_MAX - waited) * HEAD_START_MS : 0);
}

void announcer_note_sent(struct announcer *a, mono_t now)
{
	a->sent_at = now;
	if (!announcer_is_refreshing(a))
		a->sent++;
	if (announcer_is_refreshing(a))
		announcer_skip_refresh(a, now);
	else
		a->due_at = mono_add_ms(now, a->is_ipv6 ? IPV6_PAUSE_MS : ipv4_pauses_ms[a->sent - 1]);
}

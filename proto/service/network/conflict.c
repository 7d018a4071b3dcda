/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/network/conflict.h"

#include <string.h>

#define PAUSE_MS 250 /* after a foreign answer */

/* Returns NULL if all answers may be the holder's. */
static const uint8_t *find_foreign_owner(const struct evidence *e, const struct conflict_holder *holder)
{
	if (!holder->is_summary_cut)
		return e->owners.at[0];
	for (size_t i = 0; i < e->owners.count && holder->macs.count > 0; i++)
		if (!mac_set_has(&holder->macs, e->owners.at[i]))
			return e->owners.at[i];
	return NULL;
}

static void count_answer(struct conflict *c, const struct evidence *e, const struct conflict_holder *holder, mono_t now)
{
	const uint8_t *foreign = find_foreign_owner(e, holder);

	if (foreign) {
		memcpy(c->answerer, foreign, MAC_SIZE);
		c->foreign_answers += c->foreign_answers < 2;
		c->pause_until = mono_add_ms(now, PAUSE_MS);
	} else {
		c->is_unused = c->was_answered; /* by the second round, the listed addresses have been answered */
		c->foreign_answers = 0;
	}
	c->was_answered = true;
	c->counted_at = e->claimed_at;
}

bool conflict_step(struct conflict *c, const struct evidence *e, const struct conflict_holder *holder, mono_t now)
{
	if (holder->has_all || (c->is_listed && !holder->is_summary_cut))
		c->is_unused = true;
	if (!c->is_unused && mono_before(c->counted_at, e->claimed_at))
		count_answer(c, e, holder, now);
	if (c->is_unused)
		return false;
	if (e->unanswered < CONFLICT_PROBES)
		return mono_reached(c->pause_until, now);
	c->is_unused = e->unanswered > CONFLICT_PROBES || mono_since_ms(now, e->asked_at) >= CONFLICT_INTERVAL_MS;
	return false;
}

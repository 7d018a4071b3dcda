/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/network/evidence.h"

#include <string.h>

#define TOGETHER_MS 20 /* between the answers of two ports to one request, at most */

bool mac_set_has(const struct mac_set *s, const uint8_t mac[MAC_SIZE])
{
	for (size_t i = 0; i < s->count; i++)
		if (memcmp(s->at[i], mac, MAC_SIZE) == 0)
			return true;
	return false;
}

void mac_set_add(struct mac_set *s, const uint8_t mac[MAC_SIZE])
{
	if (s->count < MAC_SET_MAX && !mac_set_has(s, mac))
		memcpy(s->at[s->count++], mac, MAC_SIZE);
}

void evidence_note_request(struct evidence *e, mono_t now)
{
	e->asked_at = now;
	e->is_shared = false;
	e->unanswered++;
}

void evidence_share_request(struct evidence *e, mono_t since)
{
	e->asked_at = since;
	e->is_shared = true;
}

void evidence_note_claim(struct evidence *e, const uint8_t mac[MAC_SIZE], bool is_reply, mono_t now)
{
	if (mono_since_ms(now, e->claimed_at) >= TOGETHER_MS) {
		e->owners.count = 0;
		e->owner_replied_at = MONO_ZERO;
	}
	mac_set_add(&e->owners, mac);
	e->unanswered = 0;
	e->claimed_at = now;
	if (is_reply)
		e->replied_at = now;
}

bool evidence_note_other_reply(struct evidence *e, const uint8_t mac[MAC_SIZE], mono_t now)
{
	if (e->owners.count == 0 || memcmp(e->owners.at[0], mac, MAC_SIZE) != 0)
		return false;
	e->owner_replied_at = now;
	return e->is_shared;
}

bool evidence_is_answered(const struct evidence *e, mono_t since)
{
	if (mono_reached(since, e->replied_at))
		return true;
	return e->is_shared && mono_reached(since, e->owner_replied_at);
}

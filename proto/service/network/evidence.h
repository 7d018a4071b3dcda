/* SPDX-License-Identifier: Apache-2.0 */
/* evidence.h: what an interface has shown about one IP address: when it was requested, which hosts answered, and when.
 *
 * The conflict check, the cut-off check and the tiebreaker all read it, so one request serves all three. */
#ifndef P2POS_SERVICE_NETWORK_EVIDENCE_H
#define P2POS_SERVICE_NETWORK_EVIDENCE_H

#include <stddef.h>

#include "proto/base/clock.h"

#define MAC_SIZE    6
#define MAC_SET_MAX 4 /* further ones are left out */

/* Linux answers for an address on each of its ports, so one host can have several of these. */
struct mac_set {
	uint8_t at[MAC_SET_MAX][MAC_SIZE];
	size_t count;
};

bool mac_set_has(const struct mac_set *s, const uint8_t mac[MAC_SIZE]);
void mac_set_add(struct mac_set *s, const uint8_t mac[MAC_SIZE]);

/* It begins zeroed. */
struct evidence {
	mono_t asked_at;
	bool is_shared;      /* another supervisor has sent the last request, possibly for another address of the owner */
	unsigned unanswered; /* own requests since the last claim */

	mono_t claimed_at;       /* by any packet from a host that has the address */
	mono_t replied_at;       /* by a reply to this server, which shows that both directions work */
	mono_t owner_replied_at; /* by a reply from owners.at[0] about any address */
	struct mac_set owners;   /* of the last claims that arrived together, the fastest first */
};

void evidence_note_request(struct evidence *e, mono_t now);
/* Another supervisor has taken the turn that began at `since`. */
void evidence_share_request(struct evidence *e, mono_t since);
void evidence_note_claim(struct evidence *e, const uint8_t mac[MAC_SIZE], bool is_reply, mono_t now);
/* A reply about another address. Returns true if it answers a shared request. */
bool evidence_note_other_reply(struct evidence *e, const uint8_t mac[MAC_SIZE], mono_t now);

bool evidence_is_answered(const struct evidence *e, mono_t since);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* description.h: the cluster description, in the form in which an admin signs it (docs/internals/p2pos.md 3.12).
 *
 *   {"admins":{NAME:ID},"members":{ID:{"name":NAME,"tags":{KEY:VALUE},"denied":{KEY:VALUE}}},
 *    "services":{NAME:{"non_voting":[NAME|ID|"KEY=VALUE"]}},"serial":N}
 *
 * Every key is optional, and unknown ones are kept. A description is never changed once it is shared. The queries
 * accept NULL for a cluster that has none, and their results are borrowed. */
#ifndef P2POS_P2POS_DESCRIPTION_H
#define P2POS_P2POS_DESCRIPTION_H

#include <jansson.h>

#include "proto/p2pos/metadata.h"

#define DESCRIPTION_HASH_BYTES 32
#define DESCRIPTION_GRANTED    "granted:" /* before a tag in a selector: leave out the members that only claim it */
#define DESCRIPTION_CLAIM_HINT                                                                                         \
	"write granted:KEY=VALUE to leave them out, or grant it: p2posctl member tag ID KEY=VALUE --admin-key "        \
	"@admin.key"

/* Whether the known keys have their types, and their strings are safe to print. */
bool description_is_valid(const json_t *d);
/* Whether it is an object of tags within the limits of metadata.h. */
bool description_tags_are_valid(const json_t *tags);
/* Splits KEY=VALUE. Returns false if that is not a valid tag. */
bool description_parse_tag(const char *text, struct metadata_tag *ret);
/* Returns a new object. */
json_t *description_encode_tags(const struct metadata *m);

/* Appends the canonical text, which is compact and has sorted keys. Returns 0 or P2P_ERR_TOO_LARGE. */
int description_print(struct buf *out, const json_t *d);
/* The SHA-256 of that text. */
void description_hash(const json_t *d, uint8_t ret[DESCRIPTION_HASH_BYTES]);

/* Each returns NULL if the description has no such entry. */
json_t *description_get_member(const json_t *d, const struct peer_id *peer);
json_t *description_get_tags(const json_t *d, const struct peer_id *peer);
const char *description_get_name(const json_t *d, const struct peer_id *peer);
const char *description_find_admin_name(const json_t *d, const struct peer_id *admin);

bool description_find_named(const json_t *d, struct bytes name, struct peer_id *ret);
bool description_has_tag(const json_t *tags, struct metadata_tag tag);
/* Is it a tag that the member claims, and that an admin has neither granted nor denied? */
bool description_is_undecided(const json_t *d, const struct peer_id *peer, struct metadata_tag claim);
/* All such tags of a member as a new object, or NULL if there is none. */
json_t *description_list_undecided(const json_t *d, const struct metadata *claims);

/* Has an admin decided on the non-voting candidates? Until then, those that exist stay. */
bool description_has_services(const json_t *d);
bool description_grants_service(const json_t *d, const char *service, const struct peer_id *peer);

#endif

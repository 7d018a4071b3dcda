/* SPDX-License-Identifier: Apache-2.0 */
/* edit.h: changes a private copy of a description. */
#ifndef P2POS_DESCRIPTION_EDIT_H
#define P2POS_DESCRIPTION_EDIT_H

#include "proto/p2pos/description.h"
#include "proto/p2pos/member_list.h"

/* Returns such a copy. `d` may be NULL. */
json_t *description_edit(const json_t *d);

/* Returns false if the member then exceeds the limits on tags. */
bool description_set_tag(json_t *d, const struct peer_id *peer, struct metadata_tag tag);
/* Removes the tag with this key; if `tag.value` is not BYTES_NONE, only with that value. It also denies such a claim.
 */
void description_remove_tag(json_t *d, const struct metadata *claims, struct metadata_tag tag);
/* Gives the name, the tags and the services of one member to its replacement. */
void description_hand_over(json_t *d, const struct peer_id *from, const struct peer_id *to);

/* A member goes on claiming a tag that it has lost. This denies those claims, so that they block no command. */
void description_settle_claims(json_t *d, const json_t *before, const struct metadata *claims);
/* Removes what is empty, and what refers to no member. Call it last. */
void description_finish(json_t *d, const struct member_list *members);

#endif

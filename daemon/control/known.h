/* SPDX-License-Identifier: Apache-2.0 */
/* known.h: the one place that knows whom a word means, so that nobody copies 52 characters.
 *
 *   an id, in full, by an unambiguous beginning, or as tables shorten it
 *   fra1-b           the member of that name, else the contact
 *   role=db          the members to which an admin has granted that tag; refused if another one claims it
 *   granted:role=db  the same, whatever the others claim
 *   @all, @online    the members; those that count as online
 *   @offline         the other members
 *   @voting, @non-voting   the members with that role
 *   %ops             the members of that group (daemon/messages/groups.h)
 *
 * An id goes before a name, so no name can stand in for one. */
#ifndef P2POS_CONTROL_KNOWN_H
#define P2POS_CONTROL_KNOWN_H

#include "daemon/control/call.h"
#include "daemon/control/face.h"

#define KNOWN_CANDIDATES_MAX 8  /* named when a beginning is ambiguous */

struct known_peer {
	const char *text; /* `base58`, for the search */
	char base58[PEER_ID_TEXT_SIZE];
	struct peer_id peer;
};

/* Whom this node knows at one moment: itself, the members, the connected and the pending ones. Made once
 * for all that a request names, since the members may be thousands and the names, too. */
struct known {
	const struct control_node *node;
	const struct snapshot *held; /* borrowed; members in the order of their texts */
	struct known_peer *others;   /* owned; all the rest, in the same order */
	size_t count, cap;
};

/* Good until the request has been answered or waits. */
void known_init(struct known *k, const struct control_node *n);
void known_deinit(struct known *k);

/* A whole id, as it was typed or pasted. P2P_ERR_INVALID. */
int known_parse(const char *typed, struct peer_id *ret);

/* The peers that `typed` fits (proto/p2pos/short_id.h): how many there are, at most `max` of them in
 * `ret`, each once. */
size_t known_find(const struct known *k, const char *typed, struct peer_id *ret, size_t max);

/* The contacts that a word means: the one of that name, else those whose ids it fits. */
size_t known_contacts(const struct control_node *n, const char *typed, struct peer_id *ret, size_t max);

/* Each selector in a list reads all members. Returns NULL, or the answer that refuses too many of them. */
struct answer *call_limit_selectors(struct call *c, const char *param);

/* Whom a word means. */
struct known_choice {
	struct peer_id *peers; /* owned; each once */
	size_t count;
	bool may_be_many;      /* a tag, @all, @online; else more than one is too many */
	bool is_contested;     /* the name of the one was another's (proto/membership/names.h) … */
	struct peer_id owner;  /* … this one's */
	size_t claim_count;    /* of the members that claim the tag without a grant; the first ones follow */
	struct peer_id claimants[KNOWN_CANDIDATES_MAX];
};
void known_choose(const struct known *k, const char *typed, struct known_choice *ret);
void known_choice_deinit(struct known_choice *ch);
/* NULL when it is a choice, of one or of as many as there may be; else the answer that refuses it, with
 * the candidates or the nearest names. */
struct answer *known_refuse(struct call *c, const struct known *k, const char *param,
	const char *typed, const struct known_choice *ch);

/* Their ids with commas, for a sentence. `to` has KNOWN_NAMES_SIZE bytes. */
#define KNOWN_NAMES_SIZE (KNOWN_CANDIDATES_MAX * (PEER_ID_TEXT_SIZE + 2))
const char *known_names(const struct peer_id *found, size_t count, char *to);

/* A parameter of type peer that is there, for one peer. NULL with `ret` written, or the answer that
 * refuses it. */
struct answer *call_peer(struct call *c, const char *name, struct peer_id *ret);

/* Returns NULL, unless the name is that of a service which this node may not operate. */
struct answer *call_require_service_right(struct call *c, const char *name);

#endif

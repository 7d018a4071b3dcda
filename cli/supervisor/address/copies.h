/* SPDX-License-Identifier: Apache-2.0 */
/* copies.h: the three copies of the fence's table (ruleset.h) in one family, which all supervisors of a server share.
 *
 * The ordinary copy survives every process, but not `nft flush ruleset`. An owned copy survives a flush, but ends with
 * the socket that created it. Its owner has no other duty, and may be frozen. No supervisor owns more than one, so
 * after any one of them has ended, each of the others is still covered by an owned copy.
 *
 * systemd keeps that socket open when a supervisor is killed, and passes it to the next one (../notify.h).
 *
 * Functions return 0 or an errno value. */
#ifndef P2POS_SUPERVISOR_ADDRESS_COPIES_H
#define P2POS_SUPERVISOR_ADDRESS_COPIES_H

#include "cli/supervisor/address/ruleset.h"

struct copies {
	enum control_format format;
	uint16_t family;
	struct nft_table tables[RULESET_COPIES];
	bool exists[RULESET_COPIES]; /* at the last survey */
	enum ruleset_copy own;       /* of this process; RULESET_COPIES if it has none */
};

struct copies copies_make(enum control_format format, uint16_t family);
struct nft_table copies_name_table(const struct copies *c, enum ruleset_copy copy);

/* Finds the copy that a socket from nft_adopt() owns, if any. */
void copies_inherit(struct mnl_socket *s, struct copies *c);
/* Finds out which copies exist. Does not block. */
int copies_survey(struct mnl_socket *s, struct copies *c);
/* The table that a control packet passes last, so that its effect there confirms it for all. False without any. */
bool copies_find_last(const struct copies *c, struct nft_table *ret);
/* Whether copies_create() has something to do. */
bool copies_are_incomplete(const struct copies *c);

/* Creates the ordinary copy if it is missing, and a missing owned one unless this process has one. `s` is its owner.
 * Waits for the lock of the ruleset. */
int copies_create(struct mnl_socket *s, struct copies *c);
/* Removes the copy that this process owns, if any. */
void copies_put_removal(struct nft_batch *b, const struct copies *c);

/* Checks that the kernel accepts the rules, without installing them. May wait for the lock of the ruleset. */
int copies_check_support(struct mnl_socket *s, uint16_t family);

#endif

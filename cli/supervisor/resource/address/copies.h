/* SPDX-License-Identifier: Apache-2.0 */
/* copies.h: the copies of the fence's table (ruleset.h) in one family, which all supervisors of a server share.
 *
 * The ordinary copy survives every process, but not `nft flush ruleset`. An owned copy survives a flush, but ends with
 * the socket that created it. The supervisors share that socket (owner.h), so there is normally one owned copy. The
 * others are for supervisors that could not get it.
 *
 * systemd keeps that socket open when a supervisor is killed, and passes it to the next one (../notify.h).
 *
 * Functions return 0 or an errno value. */
#ifndef P2POS_SUPERVISOR_ADDRESS_COPIES_H
#define P2POS_SUPERVISOR_ADDRESS_COPIES_H

#include "cli/supervisor/resource/address/ruleset.h"

struct copies {
	uint16_t family;
	struct nft_table tables[RULESET_COPIES];
	bool exists[RULESET_COPIES]; /* at the last survey */
	enum ruleset_copy own;       /* of `owner`, at the last survey; RULESET_COPIES if it has none */
	struct mnl_socket *owner;    /* borrowed; NULL if the caller changes no copy */
};

struct copies copies_make(uint16_t family, struct mnl_socket *owner);
struct nft_table copies_name_table(const struct copies *c, enum ruleset_copy copy);

/* Finds out which copies exist. Does not block. */
int copies_survey(struct mnl_socket *s, struct copies *c);
/* The table that a control packet passes last, so that its effect there confirms it for all. False without any. */
bool copies_find_last(const struct copies *c, struct nft_table *ret);
/* Whether copies_create() has something to do. */
bool copies_are_incomplete(const struct copies *c);

/* Creates the ordinary copy and that of `owner`, if they are missing. Fails with EUSERS if all owned copies belong to
 * other sockets. Waits for the lock of the ruleset. */
int copies_create(struct mnl_socket *s, struct copies *c);

/* Checks that the kernel accepts the rules, without installing them. May wait for the lock of the ruleset. */
int copies_check_support(struct mnl_socket *s, uint16_t family);

#endif

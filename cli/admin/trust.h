/* SPDX-License-Identifier: Apache-2.0 */
/* trust.h: reads the system keys of the running node, and checks keys against proofs. */
#ifndef P2POS_CLI_ADMIN_TRUST_H
#define P2POS_CLI_ADMIN_TRUST_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/view/membership.h"

#define TRUST_HINT_LIST "list the system keys: p2posctl admin trust list"

struct trust {
	struct view_trust view; /* usable */
	bool has_snapshot;
	json_t *report; /* `trust` of node.status */
};

/* Returns 0, and the caller owns `report`; or the exit code of an error that has been printed. */
int trust_fetch(struct cli *c, struct trust *ret);
/* Each returns 0, or the exit code of an error that has been printed. The first checks that `system` is the key of the
 * current snapshot. The second checks that it has signed the proof, unless --force is given. */
int trust_check_current(struct cli *c, const struct key_pair *system, const struct admin_proof *current);
int trust_check_issuer(struct cli *c, const struct key_pair *system, const struct admin_proof *proof);
/* Refuses a proof that the local node would reject, with the exit code of an error that has been printed. Returns 0 if
 * no node responds, or if both its cluster ID and its system key differ. --force overrides all but a revocation. */
int trust_check_new_proof(struct cli *c, const struct key_pair *system, const struct admin_proof *proof);
bool trust_has_signed(const struct key_pair *system, const struct admin_proof *proof);
/* Parses --system-pubkey, which may be a node's whole `system_pubkey`. Returns false if it is NULL, empty or invalid. */
bool trust_parse_keys(const char *text, struct system_keys *ret);
/* Finds the node's key that has signed the proof. Returns false, and prints nothing, if there is none or no daemon. */
bool trust_find_signer(struct cli *c, const struct admin_proof *proof, struct key_public *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* tokens.h: the join string and the Web Admin bundle (p2pos.md section 10).
 *
 * A join string is p2pos-join:// and base64url (no padding; padding is accepted) of
 * {"v":1,"cluster_id","system_pubkey","bootstrap":[multiaddr or name,…]}. It holds no secret, unless
 * it is an invitation: then it has "exp", "invite" (invite.h) and "secret", the base64 of the seed of
 * the invitation's key. Whoever does not know invitations joins by it as by any other.
 *
 * A bundle holds the admin's private key: p2pos-admin:// and base64 of
 * {"v":1,"cluster_id","bootstrap","admin_priv","admin_proof":{…},"system_pubkey"}. The same JSON
 * is also accepted bare. Old ones have no system_pubkey. Wipe what was printed. Version 2 is the
 * same JSON under a passphrase: {"v":2,"salt","nonce","sealed"} (passphrase_box.h). */
#ifndef P2POS_P2POS_TOKENS_H
#define P2POS_P2POS_TOKENS_H

#include "proto/p2pos/admin_proof.h"
#include "proto/p2pos/invite.h"

#define JOIN_PREFIX         "p2pos-join://"
#define JOIN_TEXT_MAX       16384 /* a longer string is refused */
#define JOIN_BOOTSTRAP_MAX  16    /* more entries are refused */
#define BUNDLE_PREFIX       "p2pos-admin://"
#define BUNDLE_TEXT_MAX     8192
#define BUNDLE_ADDRESSES_MAX 8    /* more are left out; also one that does not fit the next limit */
#define BUNDLE_ADDRESS_SIZE 192
#define BOOTSTRAP_TEXT_MAX  512   /* of one entry */

/* Is `text` a multiaddr, or a DNS name? */
bool bootstrap_is_valid(struct bytes text);

/* Zero is empty. */
struct join_token {
	char cluster_id[CLUSTER_ID_SIZE];
	struct key_public system;
	wall_t expires; /* optional field "exp"; zero = never, which is what p2pos.md's form says */
	size_t bootstrap_count;
	char *bootstrap[JOIN_BOOTSTRAP_MAX]; /* owned */
	bool is_invitation;      /* otherwise the next two fields are empty */
	struct invite invite;    /* as signed, without join requests; it expires at `expires` */
	struct key_pair secret;  /* the key pair of invite.key */
};

/* Wipes. */
void join_token_deinit(struct join_token *t);

/* Adds a copy. P2P_ERR_INVALID, P2P_ERR_FULL. */
int join_token_add_bootstrap(struct join_token *t, struct bytes text);

/* Whether the token has a private address and no public one, so that it works only in its creator's network. Loopback
 * addresses do not count. */
bool join_token_is_local(const struct join_token *t);

/* Appends the string, without a newline; give a secret buffer for an invitation. P2P_ERR_INVALID (no
 * cluster ID), P2P_ERR_TOO_LARGE. */
int join_token_print(struct buf *out, const struct join_token *t);

/* White space around is allowed. P2P_ERR_INVALID whatever is wrong with it: a join string is not
 * repaired by hand but copied again; also when secret, invitation and cluster do not belong together.
 * P2P_ERR_UNSUPPORTED for a later version. */
int join_token_parse(struct bytes text, struct join_token *ret);

struct admin_bundle {
	char cluster_id[CLUSTER_ID_SIZE];
	char bootstrap[BOOTSTRAP_TEXT_MAX + 1]; /* may be "" */
	struct key_pair admin;
	struct admin_proof proof;
	bool has_system;
	struct key_public system;
	size_t address_count; /* optional field "addresses": members to try besides `bootstrap` */
	char addresses[BUNDLE_ADDRESSES_MAX][BUNDLE_ADDRESS_SIZE];
};

/* Adds a copy of a multiaddr or a DNS name. P2P_ERR_INVALID, P2P_ERR_TOO_LARGE, P2P_ERR_FULL. */
int admin_bundle_add_address(struct admin_bundle *b, struct bytes text);

/* Wipes. */
void admin_bundle_deinit(struct admin_bundle *b);

/* Appends the string, without a newline; give a secret buffer. P2P_ERR_INVALID when the proof is
 * not for this key and cluster, P2P_ERR_TOO_LARGE. */
int admin_bundle_print(struct buf *out, const struct admin_bundle *b);

/* The same, encrypted with a passphrase. Key derivation is slow. It can also return the errors of locked_put(). */
int admin_bundle_seal(struct buf *out, const struct admin_bundle *b, struct bytes passphrase, struct rng *rng);

/* P2P_ERR_INVALID whatever is wrong, also when the key, the proof and the cluster do not belong
 * together, or the proof is not signed by the bundle's own system_pubkey. P2P_ERR_DENIED for one
 * that a passphrase opens, P2P_ERR_UNSUPPORTED for a later version. */
int admin_bundle_parse(struct bytes text, struct admin_bundle *ret);

/* Parses an encrypted bundle. Returns P2P_ERR_CRYPTO for a wrong passphrase, or an error of locked_open(). */
int admin_bundle_unseal(struct bytes text, struct bytes passphrase, struct admin_bundle *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* openssh.h: Ed25519 public keys in OpenSSH's format (RFC 8709), and the two requests of the ssh-agent protocol that
 * signing needs. For such a key, the agent returns a plain Ed25519 signature of the data, which any node can verify.
 *
 * All buffers that are passed in must have no size limit. */
#ifndef P2POS_KEYS_OPENSSH_H
#define P2POS_KEYS_OPENSSH_H

#include "proto/keys/key.h"

#define OPENSSH_AGENT_MESSAGE_MAX (256 * 1024) /* OpenSSH closes the connection after a longer message */
#define OPENSSH_AGENT_TEXT_MAX    (OPENSSH_AGENT_MESSAGE_MAX - 64) /* what remains for the signed text */

/* The content of a key file. Only the first can be used; the others let an error name the cause. */
enum openssh_key {
	OPENSSH_ED25519,
	OPENSSH_UNKNOWN, /* not a format of OpenSSH */
	OPENSSH_DAMAGED,
	OPENSSH_SEVERAL,
	OPENSSH_RSA,
	OPENSSH_DSA,
	OPENSSH_ECDSA,
	OPENSSH_SECURITY_KEY, /* FIDO: it signs a structure of its own, with a counter */
	OPENSSH_CERTIFICATE,
	OPENSSH_RFC4716,
	OPENSSH_PRIVATE,
	OPENSSH_ENCRYPTED,
};

/* Parses "ssh-ed25519 BASE64 [COMMENT]". Empty lines and lines that start with # are skipped. */
enum openssh_key openssh_parse_key(struct bytes text, struct key_public *ret);
/* Appends that line, without a comment or a newline. */
void openssh_encode_key(struct buf *out, const struct key_public *key);
/* Appends the fingerprint as `ssh-add -l` prints it. */
void openssh_encode_fingerprint(struct buf *out, const struct key_public *key);

/* A request includes its length prefix, and a response does not. The parsers return 0, P2P_ERR_REFUSED if the agent
 * reports a failure, or P2P_ERR_INVALID. */
void openssh_encode_list_request(struct buf *out);
/* Also returns P2P_ERR_NOT_FOUND. */
int openssh_find_listed_key(struct bytes response, const struct key_public *key);
/* Returns 0 or P2P_ERR_TOO_LARGE. */
int openssh_encode_sign_request(struct buf *out, const struct key_public *key, struct bytes text);
/* Does not verify the signature. */
int openssh_parse_signature(struct bytes response, uint8_t ret_sig[KEY_SIGNATURE_BYTES]);

#endif

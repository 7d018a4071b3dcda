/* SPDX-License-Identifier: Apache-2.0 */
/* manifest.h: release manifests, which need two signatures, and the decision whether this host may install a release
 * (reliability.md ).
 *
 *     p2pos release 1
 *     version 20261120-0800
 *     channels stable develop
 *     since 20260101-0000
 *     valid 2026-11-20T08:00:00Z 2026-12-20T08:00:00Z
 *     file linux-amd64 p2pos-20261120-0800-linux-amd64.tar.gz 1512345 SHA-256 in hex
 *     signed PUBLIC-KEY SIGNATURE
 *     signed PUBLIC-KEY SIGNATURE
 *
 * The lines must be in this order, with single spaces between fields. `since` is optional, and is the oldest version
 * that may be upgraded to this one. There may be several `file` lines. A signature covers all lines before the first
 * `signed` line. No other signed text in p2pos starts with the same first line, so a signature cannot be reused from
 * another context. */
#ifndef P2POS_RELEASE_MANIFEST_H
#define P2POS_RELEASE_MANIFEST_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/keys/key.h"

#define MANIFEST_BYTES_MAX   (16 * 1024)        /* a longer manifest is refused unread */
#define MANIFEST_SIGNERS_MIN 2                  /* distinct trusted keys */
#define MANIFEST_SIGNED_MAX  16                 /* signatures after this many are ignored */
#define MANIFEST_VALID_SEC   (31 * 24 * 3600)   /* a longer validity is refused */
#define MANIFEST_FILE_MAX    (64 * 1024 * 1024) /* a manifest with a larger file is refused */
#define RELEASE_KEYS_MAX     8                  /* trusted keys per installation; more are refused */

/* The host that checks for a release. A version is empty if none has been installed or announced yet. */
struct release_host {
	struct key_public keys[RELEASE_KEYS_MAX];
	size_t key_count;
	struct bytes channel;   /* "stable", "develop" */
	struct bytes system;    /* "linux-amd64" */
	struct bytes installed; /* the installed version */
	struct bytes seen;      /* the newest version that any manifest has announced to this host */
	wall_t now;
};

/* The release for this host's platform. The strings borrow from the manifest. */
struct release {
	struct bytes version, since;
	wall_t from, until;
	struct bytes file;
	int64_t size;
	struct bytes sha256; /* 64 hex digits */
};

/* Each verdict has a reason code, a message and a hint. */
#define RELEASE_VERDICTS(X) \
	X(NEWER, "newer", "it can be installed", "") \
	X(CURRENT, "current", "no newer version is available", "") \
	X(UNSIGNED, "unsigned", "it is not signed by two trusted release keys",              \
		"the manifest was ignored; the publisher must sign it with two trusted keys") \
	X(MALFORMED, "malformed", "it is signed, but this version cannot parse the manifest",    \
		"a newer p2pos may support it: install that version manually") \
	X(CHANNEL, "channel", "it is not for the requested channel",          \
		"-dev versions are available only on the develop channel") \
	X(EXPIRED, "expired", "it has expired",   \
		"either the publisher did not sign it again in time, or a newer manifest is being withheld") \
	X(EARLY, "early", "it is not valid yet",    \
		"correct the clock of this host")      \
	X(OLDER, "older", "it offers an older version than one announced earlier",        \
		"the site serves an outdated manifest: contact the publisher") \
	X(GAP, "gap", "it does not support upgrading from a version as old as the installed one", \
		"install it manually") \
	X(SYSTEM, "system", "it has no package for this platform", \
		"ask the publisher for a build for this CPU architecture")

enum release_verdict {
#define X(id, word, text, hint) RELEASE_##id,
	RELEASE_VERDICTS(X)
#undef X
};
struct release_verdict_info {
	const char *word, *text, *hint;
};
struct release_verdict_info release_describe_verdict(enum release_verdict v);

/* Decides whether the release may be installed. Signatures are verified first, so the content of an untrusted manifest
 * is never parsed. `ret` is written for RELEASE_NEWER and RELEASE_CURRENT. */
enum release_verdict release_validate(struct bytes manifest, const struct release_host *host, struct release *ret);

/* Appends a signature, after adding a final newline if it is missing. Returns P2P_ERR_INVALID if the text does not
 * start like a manifest, P2P_ERR_EXISTS if this key has already signed it, or P2P_ERR_TOO_LARGE. */
int manifest_sign(struct buf *manifest, const struct key_pair *key);

/* Returns how many of these keys have signed the manifest. */
size_t manifest_signers(struct bytes manifest, const struct key_public *keys, size_t count);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* manifest.h: what is released, signed by two, and whether this machine may take it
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
 * Lines have this order and single blanks; `since`, the oldest version that may be updated to this one, and
 * further files may be left out. A signature covers all lines before the first `signed`. Nothing else in p2pos
 * signs a text that begins with the first line, so no signature can be carried over from elsewhere. */
#ifndef P2POS_RELEASE_MANIFEST_H
#define P2POS_RELEASE_MANIFEST_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/keys/key.h"

#define MANIFEST_BYTES_MAX   (16 * 1024)        /* a longer one is refused unread */
#define MANIFEST_SIGNERS_MIN 2                  /* different ones of the keys that are trusted */
#define MANIFEST_SIGNED_MAX  16                 /* signatures; a manifest with more is refused */
#define MANIFEST_VALID_SEC   (31 * 24 * 3600)   /* one that is valid for longer is refused */
#define MANIFEST_FILE_MAX    (64 * 1024 * 1024) /* so is one with a larger file */
#define RELEASE_KEYS_MAX     8                  /* that an installation trusts; more are refused */

/* What asks. Versions may be empty: then nothing is installed, or nothing was announced before. */
struct release_host {
	struct key_public keys[RELEASE_KEYS_MAX];
	size_t key_count;
	struct bytes channel;   /* "stable", "develop" */
	struct bytes system;    /* "linux-amd64" */
	struct bytes installed; /* version */
	struct bytes seen;      /* the newest one that a manifest ever named here */
	wall_t now;
};

/* What it names for that system; borrowed from the manifest. */
struct release {
	struct bytes version, since;
	wall_t from, until;
	struct bytes file;
	int64_t size;
	struct bytes sha256; /* 64 digits of hex */
};

/* Word, text, and what can be done. */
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

/* May what the manifest names be installed? Signatures come first: of what nobody trusted has signed no line is
 * read. `ret` is filled for NEWER and CURRENT. */
enum release_verdict release_validate(struct bytes manifest, const struct release_host *here, struct release *ret);

/* Adds a signature, and a newline where the text ends without one. P2P_ERR_INVALID when it does not begin as a manifest,
 * P2P_ERR_EXISTS when this key has signed it, P2P_ERR_TOO_LARGE. */
int manifest_sign(struct buf *manifest, const struct key_pair *key);

/* How many of these keys have signed it. */
size_t manifest_signers(struct bytes manifest, const struct key_public *keys, size_t count);

#endif

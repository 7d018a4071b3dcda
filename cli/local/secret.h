/* SPDX-License-Identifier: Apache-2.0 */
/* secret.h: files and keys on this machine: read with a limit, written whole with mode 0600.
 *
 * Secrets come as @FILE or - (standard input), never as a word of the command line, where every
 * user of the machine could read them (operator.md). */
#ifndef P2POS_CLI_LOCAL_SECRET_H
#define P2POS_CLI_LOCAL_SECRET_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/base/buf.h"
#include "proto/keys/key.h"
#include "proto/p2pos/admin_proof.h"

/* Reads the text of "@FILE", "-" or, when `form` allows it, a bare file name into `out`, which is empty
 * and whose max bounds it. It is read as people save it (proto/base/normalize.h). 0, or the exit code after
 * the message. */
enum secret_form { SECRET_MARKED, SECRET_PLAIN };
int secret_read(struct cli *c, const char *what, const char *where, enum secret_form form,
	struct buf *out);
/* The same of what need not be text. */
int secret_read_bytes(struct cli *c, const char *what, const char *where, enum secret_form form,
	struct buf *out);
/* Opens "FILE", "@FILE" or "-" to be read as a stream. The caller closes the descriptor. */
int secret_open(struct cli *c, const char *what, const char *where, int *ret_fd);
/* As secret_read_bytes(), from an open descriptor. `name` is for the error message. */
int secret_read_fd(struct cli *c, int fd, const char *name, struct buf *out);

/* Where a text stops being JSON, to follow "FILE is no ...": ": line 3, column 2: ...", or "" when it is. `to`
 * has JSON_FLAW_SIZE bytes. */
#define JSON_FLAW_SIZE 256
const char *secret_json_flaw(struct bytes text, char *to);

/* A private key from "@FILE" or "-". An encrypted one needs --key-passphrase or a terminal. */
int secret_read_key(struct cli *c, const char *what, const char *where, struct key_pair *ret);
/* The one that --system-key names. */
int secret_read_system_key(struct cli *c, struct key_pair *ret);

/* The key in a file of this machine, else a fresh one, written there. What is there is never replaced:
 * a file that holds no key, or that others can read, is CLI_CONFIG. */
int secret_keep_key(struct cli *c, const char *path, struct key_pair *ret);
/* Prints a warning if `where` names a file that another user can read or replace (config/key_access.h). */
void secret_warn_if_exposed(struct cli *c, const char *what, const char *where);

/* Writes an output file of mode 0600, whole or not at all (a temporary name, synced, renamed). An existing one is
 * replaced, and closed to others, unless it contains a private key (key_file.h): that is CLI_CANTCREAT. */
int secret_write(struct cli *c, const char *path, struct bytes content);
/* The same with a newline behind. */
int secret_write_line(struct cli *c, const char *path, const char *line);
/* The two steps of secret_write(). The second alone is only for a file that the command has read, and now edits. */
int secret_check_output(struct cli *c, const char *path, struct bytes content, struct bytes passphrase);
int secret_rewrite(struct cli *c, const char *path, struct bytes content);
int secret_rewrite_line(struct cli *c, const char *path, const char *line);
/* For keys, which nobody can make again: the same, but a file that holds anything else stays as it is,
 * and that is CLI_CANTCREAT. */
int secret_create(struct cli *c, const char *path, struct bytes content);
int secret_create_line(struct cli *c, const char *path, const char *line);

/* If the standard output is an empty file, as after `> node.key`, only its owner can read it from now on. */
void secret_protect_stdout(void);

/* Makes a directory of mode 0700 unless it is there. */
int secret_mkdir(struct cli *c, const char *path);

/* "dir/name", to be freed. */
char *secret_path(const char *dir, const char *name);

#define PROOF_BACKDATE_SEC 300 /* a node whose clock is behind shall take it too */

enum admin_key_place { ADMIN_KEY_IN_FILE, ADMIN_KEY_IN_AGENT, ADMIN_KEY_IN_SIGNER };

/* An admin who signs here (cli/admin/signer.h). */
struct admin {
	enum admin_key_place place;
	struct key_pair key;          /* only for ADMIN_KEY_IN_FILE */
	struct key_public public_key; /* set by admin_read() and admin_read_key() */
	struct peer_id id;            /* also set by admin_read_proof() */
	struct admin_proof proof;
	bool has_proof;
};

/* "x/admin.key" has its proof in "x/admin.proof". Returns that path, to be freed, or NULL if it is unreadable. */
char *admin_find_proof_beside(const char *key_path);
/* Reads a private key, a bundle, or an OpenSSH public key, whose private key ssh-agent must have. `ret` is zeroed by
 * the caller. Returns 0 or the exit code. */
int admin_read_key(struct cli *c, const char *where, struct admin *ret);
/* --admin-key and its proof: --admin-proof, else the file beside the key whose
 * name ends in .proof, else the bundle's own, else `fallback` (may be NULL) when it is for this
 * key. The passphrase of a bundle is asked for at the terminal. "@admin.key" falls back to the key that `init`
 * wrote, if the working directory has no such file. Refuses an approver key. Returns 0 or the exit code. */
int admin_read(struct cli *c, const struct admin_proof *fallback, struct admin *ret);
/* The two steps of admin_read(), for the commands that an approver may run. */
int admin_read_any(struct cli *c, const struct admin_proof *fallback, struct admin *ret);
int admin_require_full(struct cli *c, const struct admin *a);
/* The proof alone, for a key that is elsewhere: --admin-proof, else `fallback`. */
int admin_read_proof(struct cli *c, const struct admin_proof *fallback, struct admin *ret);
/* Both from admin.key and admin.proof of a directory that init or admin new made. */
int admin_read_files(struct cli *c, const char *dir, struct admin *ret);
/* Writes both there, making the directory; the key only where there is no other one. Adds "files" with
 * their paths to `r`. 0 or the exit code. */
int admin_write_files(struct cli *c, const char *dir, const struct key_pair *key,
	const struct admin_proof *proof, json_t *r);
/* Issues a proof for --public-key, or else for a new key, and writes the files likewise. The role is that of
 * `replaced`. If that is NULL, --approver selects it. Nothing is written if `check` returns an exit code. */
typedef int admin_accept_fn(struct cli *c, const struct key_pair *system, const struct admin_proof *proof);
int admin_create(struct cli *c, const struct key_pair *system, const char *cluster_id, const char *dir,
	const struct admin_proof *replaced, admin_accept_fn *check, struct admin_proof *ret_proof, json_t *r);
void admin_deinit(struct admin *a);

/* How long a proof is to last, from --admin-ttl or --ttl (NULL = 365d): 0, or the exit code. */
int admin_validity_ms(struct cli *c, const char *valid, int64_t *ret_ms);

/* Makes `proof` valid from a little before now for the duration `valid`. If that is NULL, it gets the lifetime of
 * `old`, but at most 365 days. `old` may be NULL, or the same as `proof`. Returns 0 or the exit code. */
int admin_set_period(struct cli *c, const char *valid, const struct admin_proof *old, struct admin_proof *proof);

/* Makes a proof for `key`, valid from a little before now for `valid` (a duration; NULL = 365d). */
int admin_make_proof(struct cli *c, const struct key_pair *system, const struct key_pair *key,
	const char *cluster_id, const char *valid, struct admin_proof *ret);

/* Gives an admin a new proof for --ttl, also in the file that the old one came from. */
int admin_renew_proof(struct cli *c, const struct key_pair *system, const char *cluster_id, struct admin *a);

#endif

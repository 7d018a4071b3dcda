/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/key_file.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/local/tar.h"
#include "proto/base/err.h"
#include "proto/base/normalize.h"
#include "proto/base/text.h"
#include "proto/p2pos/tokens.h"

#define HEAD_BYTES_MAX (1 << 20) /* the rest of a file is not examined; a node's backup has the key at its start */
#define SEED_BYTES     32

/* These are searched anywhere, because a key can be damaged, or be part of a configuration, a backup or a note. */
static const char *const markers[] = {
	"PRIVATE KEY-----", /* PEM and OpenSSH, plain or encrypted */
	"PRIVATE KEY BLOCK-----",
	"PuTTY-User-Key-File-",
	"\"encrypted_key\"",
	BUNDLE_PREFIX,
};

static bool has_marker(struct bytes text)
{
	for (size_t i = 0; i < sizeof(markers) / sizeof(markers[0]); i++)
		if (memmem(text.at, text.len, markers[i], strlen(markers[i])))
			return true;
	return false;
}

/* In base64, libp2p's header of a private key is CAESQ, or CAESY in the former format. A public key has CAESI. */
static bool has_libp2p_key(struct bytes text)
{
	for (size_t i = 0; i < text.len; i++) {
		const struct bytes rest = bytes_from(text, i);

		if (i > 0 && isalnum(text.at[i - 1])) /* in a signature or a peer ID, the letters are a coincidence */
			continue;
		if (bytes_starts(rest, BYTES_LIT("CAESQ")) || bytes_starts(rest, BYTES_LIT("CAESY")))
			return true;
	}
	return false;
}

/* The other formats that `key convert` reads. */
static bool is_bare_key(struct bytes text)
{
	struct buf raw = BUF_SECRET(2 * SEED_BYTES);
	struct key_pair key = {0};
	struct bytes word;
	bool is_key = key_private_parse(text, &key) == 0;

	if (plain_word(text, &word))
		is_key |= text.len == SEED_BYTES;
	else
		is_key |= text_unhex(&raw, word) == 0 && raw.len % SEED_BYTES == 0;
	key_pair_deinit(&key);
	buf_deinit(&raw);
	return is_key;
}

static bool find_bundle_admin(struct bytes text, struct bytes passphrase, struct peer_id *ret)
{
	struct admin_bundle bundle = {0};
	int err = plain_word(text, &text);

	if (!err)
		err = admin_bundle_parse(text, &bundle);
	if (err == P2P_ERR_DENIED && passphrase.len)
		err = admin_bundle_unseal(text, passphrase, &bundle);
	if (!err)
		*ret = bundle.proof.peer;
	admin_bundle_deinit(&bundle);
	return err == 0;
}

static const char *judge_content(struct bytes old, struct bytes content, struct bytes passphrase)
{
	struct peer_id admin, old_admin;

	if (old.len == 0)
		return NULL;
	if (!has_marker(old) && !has_libp2p_key(old) && !is_bare_key(old))
		return NULL;
	if (!find_bundle_admin(content, passphrase, &admin))
		return "contains a private key";
	if (!find_bundle_admin(old, passphrase, &old_admin))
		return "contains a private key";
	return peer_id_eq(&admin, &old_admin) ? NULL : "contains the private key of another admin";
}

static bool read_head(const char *path, struct buf *out)
{
	FILE *file = fopen(path, "re");
	bool is_read;

	if (!file)
		return false;
	(void)setvbuf(file, NULL, _IONBF, 0); /* stdio would not wipe its copy */
	buf_truncate(out, fread(buf_grow(out, HEAD_BYTES_MAX), 1, HEAD_BYTES_MAX, file));
	is_read = !ferror(file);
	(void)fclose(file); /* nothing was written */
	return is_read;
}

const char *key_file_forbid_replacement(const char *path, struct bytes content, struct bytes passphrase)
{
	struct buf head = BUF_SECRET(0), unpacked = BUF_SECRET(HEAD_BYTES_MAX);
	const char *why = "is unreadable, and may contain a private key";
	struct stat st;

	if (stat(path, &st) != 0) /* the write then creates the file, or fails for the same reason */
		return NULL;
	if (!S_ISREG(st.st_mode))
		return "is not a regular file";
	if (read_head(path, &head)) {
		(void)tar_unzip(buf_bytes(&head), &unpacked); /* the start of a larger archive suffices */
		why = judge_content(buf_bytes(&unpacked), content, passphrase);
	}
	buf_deinit(&head);
	buf_deinit(&unpacked);
	return why;
}

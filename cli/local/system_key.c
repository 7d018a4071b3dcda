/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/system_key.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"

#define FILE_BYTES_MAX 16384 /* a larger file is not a key */
#define RECORD_NAME    "system-key-path"
#define PROMPT         "New passphrase for the system key"

bool system_key_can_offer(const struct cli *c)
{
	return !c->json && out_is_typed(c);
}

int system_key_read_passphrase(struct cli *c, bool offers, struct buf *out)
{
	const char *where = cli_value(c, "key-passphrase");

	if (where)
		return passphrase_new(c, where, PROMPT, out);
	return offers ? passphrase_offer(c, PROMPT " (empty for none)", out) : 0;
}

/* Returns nothing if the file cannot be read. */
static struct bytes read_word(const char *path, struct buf *text)
{
	struct bytes word;

	return file_read(path, text, NULL) || plain_word(buf_bytes(text), &word) ? BYTES_NONE : word;
}

int system_key_keep(struct cli *c, const char *path, struct bytes passphrase, struct key_pair *ret)
{
	struct buf text = BUF_SECRET(FILE_BYTES_MAX), encrypted = BUF_INIT;
	bool is_encrypted, exists = access(path, F_OK) == 0;
	struct locked_key locked;
	int code = 0;

	is_encrypted = locked_key_parse(read_word(path, &text), &locked) == 0;
	buf_deinit(&text);
	if (is_encrypted)
		return passphrase_decrypt_key(c, path, &locked, passphrase, ret);
	if (!passphrase.len)
		return secret_keep_key(c, path, ret);
	if (exists)
		code = secret_keep_key(c, path, ret);
	else /* a new key never reaches the disk in plain text */
		key_generate(c->rng, ret);
	if (!code)
		code = passphrase_encrypt_key(c, ret, passphrase, &encrypted);
	if (!code)
		code = (exists ? secret_rewrite : secret_create)(c, path, buf_bytes(&encrypted));
	buf_deinit(&encrypted);
	return code;
}

int system_key_encrypt(struct cli *c, const char *path, struct bytes passphrase, bool *is_changed)
{
	struct key_pair key = {0};
	int code;

	if (!passphrase.len || access(path, F_OK) != 0)
		return 0;
	*is_changed |= system_key_is_plain(path, NULL);
	code = system_key_keep(c, path, passphrase, &key);
	key_pair_deinit(&key);
	return code;
}

bool system_key_is_plain(const char *path, struct key_public *ret)
{
	struct buf text = BUF_SECRET(FILE_BYTES_MAX);
	struct key_pair key = {0};
	bool is_plain = key_private_parse_text(read_word(path, &text), &key) == 0;

	if (is_plain && ret)
		key_public_of(&key, ret);
	key_pair_deinit(&key);
	buf_deinit(&text);
	return is_plain;
}

char *system_key_find_path(const struct place *p, const char *cluster_id)
{
	char *record = secret_path(p->dir, RECORD_NAME), *dir = place_keys_dir(p, cluster_id), *path;
	struct buf text = BUF_WITH_MAX(PATH_MAX);

	path = file_read_nofollow(record, &text, NULL) ? secret_path(dir, "system.key") : xstrdup(buf_cstr(&text));
	buf_deinit(&text);
	free(record);
	free(dir);
	return path;
}

void system_key_record_path(const struct place *p, const char *cluster_id, const char *path)
{
	char *record = secret_path(p->dir, RECORD_NAME), *usual, real[PATH_MAX];

	(void)unlink(record);
	usual = system_key_find_path(p, cluster_id);
	if (strcmp(path, usual) != 0 && realpath(path, real))
		(void)file_create(record, bytes_str(real), 0600); /* without it, only a warning of doctor is lost */
	free(usual);
	free(record);
}

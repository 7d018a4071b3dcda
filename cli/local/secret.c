/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/secret.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/local/edit.h"
#include "cli/local/json_input.h"
#include "cli/local/key_file.h"
#include "cli/local/passphrase.h"
#include "cli/local/node_paths.h"
#include "cli/local/public_key.h"
#include "cli/local/ssh_agent.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "config/key_access.h"
#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"
#include "proto/base/text.h"
#include "proto/keys/openssh.h"
#include "proto/p2pos/tokens.h"

#define KEY_FILE_BYTES_MAX 16384
#define PROOF_VALID_MS_MIN 60000 /* a shorter one ends before it has gone round */

int secret_read_fd(struct cli *c, int fd, const char *name, struct buf *out)
{
	for (;;) {
		uint8_t chunk[4096];
		ssize_t n = read(fd, chunk, sizeof(chunk));

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return out_fail(c, CLI_NOINPUT, NULL, "cannot read %s: %s", name, strerror(errno));
		if (n == 0)
			return 0;
		if (buf_put(out, bytes_of(chunk, (size_t)n)))
			return out_fail(c, CLI_DATAERR, NULL, "%s is larger than %zu bytes", name, out->max);
		mem_wipe(chunk, sizeof(chunk));
	}
}

int secret_open(struct cli *c, const char *what, const char *where, int *ret_fd)
{
	const char *path = where[0] == '@' ? where + 1 : where;

	*ret_fd = strcmp(where, "-") == 0 ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0) : open(path, O_RDONLY | O_CLOEXEC);
	if (*ret_fd < 0)
		return out_fail(c, errno == EACCES ? CLI_NOPERM : CLI_NOINPUT, NULL, "cannot open %s (%s): %s", path,
			what, strerror(errno));
	return 0;
}

int secret_read_bytes(struct cli *c, const char *what, const char *where, enum secret_form form,
	struct buf *out)
{
	int fd, code;

	if (strcmp(where, "-") == 0)
		return secret_read_fd(c, STDIN_FILENO, "standard input", out);
	if (where[0] != '@' && form == SECRET_MARKED)
		return out_fail(c, CLI_USAGE, "use @FILE, or - for standard input",
			"%s cannot be given directly on the command line", what);
	code = secret_open(c, what, where, &fd);
	if (code)
		return code;
	code = secret_read_fd(c, fd, where[0] == '@' ? where + 1 : where, out);
	close(fd);
	return code;
}

int secret_read(struct cli *c, const char *what, const char *where, enum secret_form form,
	struct buf *out)
{
	const char *name = strcmp(where, "-") == 0 ? "standard input" : where[0] == '@' ? where + 1 : where;
	int code = secret_read_bytes(c, what, where, form, out);
	struct plain_error flaw;
	struct bytes text;

	if (code)
		return code;
	if (plain_text(buf_bytes(out), &text, &flaw) == 0) {
		buf_truncate(out, (size_t)(text.at - out->data) + text.len);
		buf_drop(out, out->len - text.len);
		return 0;
	}
	if (flaw.line)
		return out_fail(c, CLI_DATAERR, "save it as UTF-8", "%s (%s): line %zu %s", name, what, flaw.line,
			flaw.what);
	return out_fail(c, CLI_DATAERR, flaw.is_empty ? NULL : "save it as UTF-8",
		"%s (%s) %s", name, what, flaw.what);
}

const char *secret_json_flaw(struct bytes text, char *to)
{
	json_error_t why;
	json_t *doc = json_input_parse(text, JSON_REJECT_DUPLICATES | JSON_DECODE_ANY, &why);

	to[0] = '\0';
	if (!doc) {
		jsontext_explain_error(text, &why);
		(void)snprintf(to, JSON_FLAW_SIZE, ": line %d, column %d: %s", why.line, why.column, why.text);
	}
	json_decref(doc);
	return to;
}

void secret_warn_if_exposed(struct cli *c, const char *what, const char *where)
{
	const char *path = where[0] == '@' ? where + 1 : where;
	struct key_access access;
	struct stat st;

	if (strcmp(where, "-") == 0 || stat(path, &st) != 0 || !S_ISREG(st.st_mode))
		return;
	/* Under sudo, the file belongs to the user who typed the command. */
	key_access_check(path, geteuid() == 0 ? st.st_uid : geteuid(), &access);
	if (access.flaw == KEY_SAFE || access.flaw == KEY_UNREACHABLE || access.is_in_private_dir)
		return;
	out_note(c, "warning: %s (%s) %s", path, what, access.why);
}

int secret_read_system_key(struct cli *c, struct key_pair *ret)
{
	const char *where = cli_value(c, "system-key");

	if (!where)
		return out_fail(c, CLI_NOPERM, "specify the key file: --system-key @FILE",
			"this command requires the system key");
	return secret_read_key(c, "the system key", where, ret);
}

int secret_read_key(struct cli *c, const char *what, const char *where, struct key_pair *ret)
{
	struct buf text = BUF_SECRET(KEY_FILE_BYTES_MAX);
	int code = secret_read(c, what, where, SECRET_MARKED, &text);
	struct locked_key locked;

	if (!code && locked_key_parse(buf_bytes(&text), &locked) == 0)
		code = passphrase_decrypt_key(c, where, &locked, BYTES_NONE, ret);
	else if (!code && key_private_parse_text(buf_bytes(&text), ret))
		code = out_fail(c, CLI_DATAERR,
			"a key file contains one line of base64; to create one: p2posctl key generate",
			"%s: %s is not an Ed25519 private key", what, where);
	if (!code)
		secret_warn_if_exposed(c, what, where);
	buf_deinit(&text);
	return code;
}

static int refuse_key_file(struct cli *c, const char *path, int err)
{
	const char *hint = "keys are never overwritten: restore the file, or move it away to generate a new key";

	if (err == P2P_ERR_INVALID)
		return out_fail(c, CLI_CONFIG, hint, "%s exists, but is not an Ed25519 private key", path);
	return out_fail(c, CLI_NOPERM, "a key must be a regular file that only its owner can read",
		"cannot read %s: %s",
		path, err_text(err));
}

static int refuse_open_key(struct cli *c, const char *path)
{
	char hint[PATH_MAX + 16];

	(void)snprintf(hint, sizeof(hint), "chmod 600 %s", path);
	return out_fail(c, CLI_CONFIG, hint, "%s is readable by other users", path);
}

static int load_key(struct cli *c, const char *path, struct key_pair *ret, bool *ret_found)
{
	struct buf text = BUF_SECRET(KEY_FILE_BYTES_MAX);
	struct key_access access;
	struct bytes word;
	int err = key_access_read(path, KEY_ANY_FILE, geteuid(), &text, &access);

	if (!err && (plain_word(buf_bytes(&text), &word) || key_private_parse_text(word, ret)))
		err = P2P_ERR_INVALID;
	buf_deinit(&text);
	*ret_found = err != P2P_ERR_NOT_FOUND;
	if (access.flaw == KEY_EXPOSED)
		return refuse_open_key(c, path);
	if (access.flaw != KEY_SAFE)
		return out_fail(c, CLI_NOPERM, "keep the key where only you and root can read or replace it", "%s %s",
			path, access.why);
	return err && *ret_found ? refuse_key_file(c, path, err) : 0;
}

int secret_keep_key(struct cli *c, const char *path, struct key_pair *ret)
{
	char line[KEY_TEXT_SIZE];
	bool found;
	int code = load_key(c, path, ret, &found);

	if (found)
		return code;
	key_generate(c->rng, ret);
	code = secret_create_line(c, path, key_private_text(ret, line));
	mem_wipe(line, sizeof(line));
	return code;
}

/* Whether a second run would write what is there. */
static bool holds(const char *path, struct bytes content)
{
	struct buf text = BUF_SECRET(KEY_FILE_BYTES_MAX);
	bool same = file_read_nofollow(path, &text, NULL) == 0 && bytes_eq(buf_bytes(&text), content);

	buf_deinit(&text);
	return same;
}

/* A file keeps its mode when it is replaced; a secret shall not inherit one that lets others in. */
static bool close_to_others(const char *path)
{
	struct stat st;

	return stat(path, &st) != 0 || !(st.st_mode & 077) || chmod(path, 0600) == 0;
}

static int refuse_write(struct cli *c, const char *path)
{
	return out_fail(c, CLI_CANTCREAT, "check that the directory exists and that you can write to it",
		"cannot write %s: %s", path, strerror(errno));
}

static int refuse_existing(struct cli *c, const char *path, const char *why)
{
	return out_fail(c, CLI_CANTCREAT, "nothing was changed; choose another path, or move the existing file away",
		"%s %s", path, why);
}

int secret_check_output(struct cli *c, const char *path, struct bytes content, struct bytes passphrase)
{
	const char *why = key_file_forbid_replacement(path, content, passphrase);

	return why ? refuse_existing(c, path, why) : 0;
}

int secret_write(struct cli *c, const char *path, struct bytes content)
{
	int code = secret_check_output(c, path, content, BYTES_NONE);

	return code ? code : secret_rewrite(c, path, content);
}

int secret_rewrite(struct cli *c, const char *path, struct bytes content)
{
	if (close_to_others(path) && (holds(path, content) || edit_replace(path, content, 0600) == 0))
		return 0;
	return refuse_write(c, path);
}

int secret_create(struct cli *c, const char *path, struct bytes content)
{
	int err = 0;

	if (!holds(path, content))
		err = file_create(path, content, 0600);
	else if (!close_to_others(path))
		err = P2P_ERR_DENIED;
	if (err == P2P_ERR_EXISTS)
		return refuse_existing(c, path, "already exists, and keys are never overwritten");
	return err ? refuse_write(c, path) : 0;
}

static int put_line(struct cli *c, const char *path, const char *line,
	int (*put)(struct cli *c, const char *path, struct bytes content))
{
	struct buf text = BUF_SECRET(0);
	int code;

	(void)buf_put_str(&text, line);
	(void)buf_put_u8(&text, '\n');
	code = put(c, path, buf_bytes(&text));
	buf_deinit(&text);
	return code;
}

int secret_write_line(struct cli *c, const char *path, const char *line)
{
	return put_line(c, path, line, secret_write);
}

int secret_rewrite_line(struct cli *c, const char *path, const char *line)
{
	return put_line(c, path, line, secret_rewrite);
}

int secret_create_line(struct cli *c, const char *path, const char *line)
{
	return put_line(c, path, line, secret_create);
}

void secret_protect_stdout(void)
{
	struct stat st;

	if (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode) && st.st_size == 0)
		(void)fchmod(STDOUT_FILENO, st.st_mode & S_IRWXU); /* the file of another user keeps its mode */
}

int secret_mkdir(struct cli *c, const char *path)
{
	if (mkdir(path, 0700) == 0 || errno == EEXIST)
		return 0;
	return out_fail(c, CLI_CANTCREAT, NULL, "cannot create the directory %s: %s", path, strerror(errno));
}

char *secret_path(const char *dir, const char *name)
{
	size_t len = strlen(dir) + 1 + strlen(name) + 1;
	char *path = xmalloc(len);

	snprintf(path, len, "%s/%s", dir, name);
	return path;
}

static int parse_proof(struct cli *c, const char *name, struct bytes text, struct admin_proof *ret)
{
	char flaw[JSON_FLAW_SIZE];

	if (admin_proof_parse(text, ret) == 0)
		return 0;
	return out_fail(c, CLI_DATAERR, "use the JSON file admin.proof",
		"%s is not a valid admin proof%s", name,
		secret_json_flaw(text, flaw));
}

static int read_proof(struct cli *c, const char *where, struct admin_proof *ret)
{
	struct buf text = BUF_WITH_MAX(KEY_FILE_BYTES_MAX);
	int code = secret_read(c, "the admin proof", where, SECRET_PLAIN, &text);

	if (!code)
		code = parse_proof(c, where, buf_bytes(&text), ret);
	buf_deinit(&text);
	return code;
}

char *admin_find_proof_beside(const char *key_path)
{
	size_t len = strlen(key_path);
	char *path;

	if (len < 5)
		return NULL;
	if (strcmp(key_path + len - 4, ".key") != 0 && strcmp(key_path + len - 4, ".pub") != 0)
		return NULL;
	path = xmalloc(len + 8);
	snprintf(path, len + 8, "%.*s.proof", (int)(len - 4), key_path);
	if (access(path, R_OK) == 0)
		return path;
	free(path);
	return NULL;
}

/* A bundle has key and proof in one text. */
static int take_key_text(struct cli *c, const char *where, struct bytes text, struct admin *ret)
{
	struct admin_bundle b;
	int err;

	if (key_private_parse_text(text, &ret->key) == 0)
		return 0;
	if (locked_key_parse(text, &(struct locked_key){0}) == 0)
		return out_fail(c, CLI_DATAERR, NULL,
			"%s is an encrypted key file, but an admin key can be encrypted only as a bundle", where);
	err = admin_bundle_parse(text_trim(text), &b);
	if (err == P2P_ERR_DENIED) {
		int code = passphrase_unseal(c, NULL, where, text, &b);

		if (code)
			return code;
	} else if (err)
		return out_fail(c, CLI_DATAERR, "use the file admin.key or admin.bundle",
			"%s is neither an Ed25519 private key nor an admin bundle", where);
	ret->key = b.admin;
	ret->proof = b.proof;
	ret->has_proof = true;
	admin_bundle_deinit(&b);
	return 0;
}

int admin_read_key(struct cli *c, const char *where, struct admin *ret)
{
	struct buf text = BUF_SECRET(KEY_FILE_BYTES_MAX);
	int code = secret_read(c, "the admin key", where, SECRET_MARKED, &text);

	if (!code && public_key_is_openssh(buf_bytes(&text))) {
		ret->place = ADMIN_KEY_IN_AGENT;
		code = public_key_parse(c, where, buf_bytes(&text), &ret->public_key);
	} else if (!code) {
		code = take_key_text(c, where, buf_bytes(&text), ret);
		key_public_of(&ret->key, &ret->public_key);
	}
	buf_deinit(&text);
	if (code)
		return code;
	key_peer_id(&ret->public_key, &ret->id);
	if (ret->place == ADMIN_KEY_IN_AGENT)
		return ssh_agent_check_key(c, &ret->public_key);
	secret_warn_if_exposed(c, "the admin key", where);
	return 0;
}

static int read_admin_at(struct cli *c, const char *where, const struct admin_proof *fallback, struct admin *ret)
{
	const char *proof = cli_value(c, "admin-proof");
	char *beside;
	int code;

	if (!where)
		return out_fail_error(c, RPC_ERR_ADMIN_KEY_MISSING, "specify the key file: --admin-key @FILE",
			NULL, "signing requires the admin key");
	code = admin_read_key(c, where, ret);
	if (code)
		return code;
	beside = proof ? NULL : admin_find_proof_beside(where + 1);
	if (proof || beside) {
		code = read_proof(c, proof ? proof : beside, &ret->proof);
		ret->has_proof = code == 0;
	}
	free(beside);
	if (!code && !ret->has_proof && fallback && peer_id_eq(&fallback->peer, &ret->id)) {
		ret->proof = *fallback;
		ret->has_proof = true;
	}
	if (!code && !ret->has_proof)
		code = out_fail_error(c, RPC_ERR_ADMIN_PROOF_INVALID,
			"specify the proof file: --admin-proof @FILE",
			NULL, "no admin proof was found for this admin key");
	if (!code && ret->place == ADMIN_KEY_IN_AGENT && !peer_id_eq(&ret->proof.peer, &ret->id))
		code = out_fail(c, CLI_DATAERR, NULL, "the admin key does not match the admin proof");
	if (code)
		admin_deinit(ret);
	return code;
}

int admin_read_any(struct cli *c, const struct admin_proof *fallback, struct admin *ret)
{
	const char *where = cli_value(c, "admin-key");
	struct stat st;
	char *found;
	int code;

	memset(ret, 0, sizeof(*ret));
	if (!where || strcmp(where, "@admin.key") != 0 || lstat(where + 1, &st) == 0 || errno != ENOENT)
		return read_admin_at(c, where, fallback, ret);
	/* The key of a node on this machine may belong to another cluster. */
	if (c->host)
		return read_admin_at(c, where, fallback, ret);
	/* Hints name this file, because the daemon and the web UI cannot know where the key is kept. */
	found = place_find_admin_key(c);
	if (!found)
		return out_fail(c, CLI_NOINPUT,
			"give its full path, on a server that has it; init wrote it to /root/p2pos-CLUSTER on the "
			"first one",
			"cannot open admin.key (the admin key): %s", strerror(ENOENT));
	out_note(c, "Using the admin key %s", found + 1);
	code = read_admin_at(c, found, fallback, ret);
	free(found);
	return code;
}

int admin_require_full(struct cli *c, const struct admin *a)
{
	if (!admin_proof_is_limited(&a->proof))
		return 0;
	return out_fail_error(c, RPC_ERR_ADMIN_PROOF_INVALID, "use the key of a full admin",
		json_pack("{s:s}", "detail", admin_proof_reason_name(ADMIN_PROOF_ROLE)),
		"this is an approver key, which can only add and remove non-voting members");
}

int admin_read(struct cli *c, const struct admin_proof *fallback, struct admin *ret)
{
	int code = admin_read_any(c, fallback, ret);

	if (!code)
		code = admin_require_full(c, ret);
	if (code)
		admin_deinit(ret);
	return code;
}

int admin_read_proof(struct cli *c, const struct admin_proof *fallback, struct admin *ret)
{
	const char *where = cli_value(c, "admin-proof");
	int code = 0;

	memset(ret, 0, sizeof(*ret));
	if (where)
		code = read_proof(c, where, &ret->proof);
	else if (fallback)
		ret->proof = *fallback;
	else
		code = out_fail_error(c, RPC_ERR_ADMIN_PROOF_INVALID, "specify the proof file: --admin-proof @FILE",
			NULL, "--signer needs an admin proof to identify the admin, but none was found");
	ret->place = ADMIN_KEY_IN_SIGNER;
	ret->id = ret->proof.peer;
	ret->has_proof = code == 0;
	return code;
}

int admin_read_files(struct cli *c, const char *dir, struct admin *ret)
{
	char *path = secret_path(dir, "admin.proof"), *key = secret_path(dir, "admin.key");
	struct buf where = BUF_INIT;
	int code;

	memset(ret, 0, sizeof(*ret));
	(void)buf_printf(&where, "@%s", key);
	code = secret_read_key(c, "the admin key", buf_cstr(&where), &ret->key);
	if (!code)
		code = read_proof(c, path, &ret->proof);
	ret->has_proof = code == 0;
	if (code)
		admin_deinit(ret);
	buf_deinit(&where);
	free(path);
	free(key);
	return code;
}

static int write_files(struct cli *c, const char *dir, const char *key, const struct admin_proof *proof, json_t *r)
{
	char *key_path = secret_path(dir, "admin.key");
	char *proof_path = secret_path(dir, "admin.proof");
	struct buf json = BUF_INIT;
	int code = secret_mkdir(c, dir);

	if (!code)
		code = secret_check_output(c, proof_path, BYTES_NONE, BYTES_NONE);
	if (!code)
		code = secret_create_line(c, key_path, key);
	(void)admin_proof_print(&json, proof);
	if (!code)
		code = secret_write_line(c, proof_path, buf_cstr(&json));
	json_object_set_new(r, "files", json_pack("{s:s,s:s}", "admin_key", key_path, "admin_proof", proof_path));
	buf_deinit(&json);
	free(key_path);
	free(proof_path);
	return code;
}

int admin_write_files(struct cli *c, const char *dir, const struct key_pair *key,
	const struct admin_proof *proof, json_t *r)
{
	char text[KEY_TEXT_SIZE];
	int code = write_files(c, dir, key_private_text(key, text), proof, r);

	mem_wipe(text, sizeof(text));
	return code;
}

void admin_deinit(struct admin *a)
{
	key_pair_deinit(&a->key);
}

int admin_validity_ms(struct cli *c, const char *valid, int64_t *ret_ms)
{
	if (cli_duration_ms(valid ? valid : "365d", ret_ms) == 0 && *ret_ms >= PROOF_VALID_MS_MIN)
		return 0;
	return out_fail(c, CLI_USAGE, "use a duration of at least 1m, such as 365d or 12h",
		"'%s' is not a valid lifetime for an admin proof", valid);
}

int admin_set_period(struct cli *c, const char *valid, const struct admin_proof *old, struct admin_proof *proof)
{
	const wall_t now = {cli_now().sec, 0};
	int64_t ms;
	int code = admin_validity_ms(c, valid, &ms);

	if (code)
		return code;
	if (old && !valid) {
		int64_t old_ms = (old->valid_to.sec - old->valid_from.sec - PROOF_BACKDATE_SEC) * 1000;

		/* Earlier releases kept the start at a renewal, so a longer period may be the sum of several. */
		if (old_ms < ms)
			ms = old_ms > PROOF_VALID_MS_MIN ? old_ms : PROOF_VALID_MS_MIN;
	}
	proof->valid_from = wall_add_sec(now, -PROOF_BACKDATE_SEC);
	proof->valid_to = wall_add_sec(now, ms / 1000);
	return 0;
}

/* Fills in and signs a proof whose period is set. */
static int issue_proof(struct cli *c, const struct key_pair *system, const struct key_public *key,
	const char *cluster_id, const char *role, struct admin_proof *ret)
{
	*ret = (struct admin_proof){.valid_from = ret->valid_from, .valid_to = ret->valid_to};
	text_copy(ret->cluster_id, sizeof(ret->cluster_id), bytes_str(cluster_id));
	text_copy(ret->role, sizeof(ret->role), bytes_str(role));
	key_peer_id(key, &ret->peer);
	if (admin_proof_sign(ret, system))
		return out_fail(c, CLI_DATAERR, "a cluster ID has 1 to 64 characters from A-Z a-z 0-9 . _ -",
			"cannot create a proof for cluster '%s'", cluster_id);
	return 0;
}

int admin_make_proof(struct cli *c, const struct key_pair *system, const struct key_pair *key,
	const char *cluster_id, const char *valid, struct admin_proof *ret)
{
	struct key_public public_key;
	int code = admin_set_period(c, valid, NULL, ret);

	key_public_of(key, &public_key);
	return code ? code : issue_proof(c, system, &public_key, cluster_id, ADMIN_ROLE, ret);
}

/* Gets the key of a new admin, and the line for its admin.key. A public key is stored under that name too, so that
 * every suggested command works unchanged. */
static int obtain_key(struct cli *c, struct key_public *ret, struct buf *line)
{
	const char *where = cli_value(c, "public-key");
	struct buf text = BUF_SECRET(KEY_FILE_BYTES_MAX);
	char secret[KEY_TEXT_SIZE];
	struct key_pair pair;
	int code;

	if (!where) {
		key_generate(c->rng, &pair);
		key_public_of(&pair, ret);
		(void)buf_put_str(line, key_private_text(&pair, secret));
		mem_wipe(secret, sizeof(secret));
		key_pair_deinit(&pair);
		return 0;
	}
	code = secret_read(c, "the public key", where, SECRET_PLAIN, &text);
	if (!code)
		code = public_key_parse(c, where, buf_bytes(&text), ret);
	if (!code)
		openssh_encode_key(line, ret);
	buf_deinit(&text);
	return code;
}

int admin_create(struct cli *c, const struct key_pair *system, const char *cluster_id, const char *dir,
	const struct admin_proof *replaced, admin_accept_fn *check, struct admin_proof *ret_proof, json_t *r)
{
	bool is_limited = replaced ? admin_proof_is_limited(replaced) : cli_given(c, "approver");
	const char *role = is_limited ? ADMIN_ROLE_APPROVER : ADMIN_ROLE;
	struct buf line = BUF_SECRET(0);
	struct key_public key;
	int code = obtain_key(c, &key, &line);

	if (!code)
		code = admin_set_period(c, cli_value(c, "ttl"), replaced, ret_proof);
	if (!code)
		code = issue_proof(c, system, &key, cluster_id, role, ret_proof);
	if (!code && replaced && peer_id_eq(&replaced->peer, &ret_proof->peer))
		code = out_fail(c, CLI_DATAERR, NULL, "--public-key is the key that the rotation should replace");
	if (!code)
		code = check(c, system, ret_proof);
	if (!code)
		code = write_files(c, dir, buf_cstr(&line), ret_proof, r);
	buf_deinit(&line);
	return code;
}

int admin_renew_proof(struct cli *c, const struct key_pair *system, const char *cluster_id, struct admin *a)
{
	const char *named = cli_value(c, "admin-proof");
	char *beside = named ? NULL : admin_find_proof_beside(cli_value(c, "admin-key") + 1);
	int code = admin_set_period(c, cli_value(c, "ttl"), &a->proof, &a->proof);
	struct buf json = BUF_INIT;

	if (!code)
		code = issue_proof(c, system, &a->public_key, cluster_id, ADMIN_ROLE, &a->proof);
	(void)admin_proof_print(&json, &a->proof); /* no limit of its own */
	if (!code && named && strcmp(named, "-") != 0)
		code = secret_write_line(c, named[0] == '@' ? named + 1 : named, buf_cstr(&json));
	else if (!code && beside)
		code = secret_write_line(c, beside, buf_cstr(&json));
	buf_deinit(&json);
	free(beside);
	return code;
}

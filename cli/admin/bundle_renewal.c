/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/bundle_renewal.h"

#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/admin/bundle_addresses.h"
#include "cli/local/edit.h"
#include "cli/local/passphrase.h"
#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"

struct renewal {
	const char *path;
	bool is_requested; /* by an option, so that a failure is an error */
	struct buf text, passphrase;
	struct admin_bundle bundle;
};

static int report_failure(struct cli *c, const struct renewal *r, int code, const char *why)
{
	if (r->is_requested)
		return out_fail(c, code, NULL, "cannot renew %s: %s", r->path, why);
	out_note(c, "warning: %s was not renewed: %s", r->path, why);
	return 0;
}

static int write_bundle(struct cli *c, struct renewal *r)
{
	int err;

	buf_reset(&r->text);
	if (r->passphrase.len)
		err = admin_bundle_seal(&r->text, &r->bundle, buf_bytes(&r->passphrase), c->rng);
	else
		err = admin_bundle_print(&r->text, &r->bundle);
	if (!err)
		err = buf_put_u8(&r->text, '\n');
	if (err)
		return report_failure(c, r, CLI_FAILED, err_text(err));
	if (!bundle_replace_file(r->path, buf_bytes(&r->text)))
		return report_failure(c, r, CLI_CANTCREAT, "the new file could not be written");
	out_note(c, "Renewed the bundle %s", r->path);
	return 0;
}

static int renew_file(struct cli *c, struct renewal *r, const struct admin_proof *proof, const struct key_pair *system)
{
	const char *passphrase = cli_value(c, "passphrase");
	struct bytes text = BYTES_NONE;
	struct file_info info;
	int err = file_read_nofollow(r->path, &r->text, &info);

	if (err == P2P_ERR_NOT_FOUND)
		return r->is_requested ? report_failure(c, r, CLI_NOINPUT, "it does not exist") : 0;
	if (err || info.owner != geteuid() || !(info.mode & S_IWUSR))
		return report_failure(c, r, CLI_NOPERM, "it must be a regular file that this user owns and can write");
	(void)plain_word(buf_bytes(&r->text), &text); /* on failure, the parser rejects the empty text */
	err = admin_bundle_parse(text, &r->bundle);
	if (err == P2P_ERR_DENIED && !passphrase)
		return report_failure(c, r, CLI_USAGE, "it is encrypted, and --passphrase is missing");
	if (err == P2P_ERR_DENIED) {
		int code = passphrase_unseal_and_keep(c, passphrase, r->path, text, &r->bundle, &r->passphrase);

		if (code)
			return code;
	} else if (err) {
		return report_failure(c, r, CLI_DATAERR, "it is not an admin bundle, or it is damaged");
	}
	if (!peer_id_eq(&r->bundle.proof.peer, &proof->peer) || strcmp(r->bundle.cluster_id, proof->cluster_id) != 0)
		return report_failure(c, r, CLI_DATAERR, "it belongs to another admin or cluster");
	r->bundle.proof = *proof;
	r->bundle.has_system = true;
	key_public_of(system, &r->bundle.system);
	return write_bundle(c, r);
}

int bundle_renew(struct cli *c, const char *sibling, const struct admin_proof *proof, const struct key_pair *system)
{
	struct renewal r = {.path = cli_value(c, "bundle"), .text = BUF_SECRET(2 * BUNDLE_TEXT_MAX),
		.is_requested = cli_given(c, "bundle") || cli_given(c, "passphrase"),
		.passphrase = BUF_SECRET(PASSPHRASE_TEXT_MAX)};
	char *copy = NULL, *beside = NULL;
	int code;

	if (!r.path && !sibling)
		return r.is_requested ? out_fail(c, CLI_USAGE, NULL, "--passphrase needs --bundle or --out") : 0;
	if (!r.path) {
		copy = xstrdup(sibling);
		r.path = beside = secret_path(dirname(copy), "admin.bundle");
	} else if (r.path[0] == '@') {
		r.path++;
	}
	code = edit_lock(c, r.path);
	if (!code)
		code = renew_file(c, &r, proof, system);
	edit_unlock();
	admin_bundle_deinit(&r.bundle);
	buf_deinit(&r.text);
	buf_deinit(&r.passphrase);
	free(copy);
	free(beside);
	return code;
}

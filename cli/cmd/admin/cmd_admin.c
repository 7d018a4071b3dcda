/* SPDX-License-Identifier: Apache-2.0 */
/* admin: who may issue snapshots, and until when. Needs keys, and no daemon. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/admin/bundle_addresses.h"
#include "cli/admin/bundle_renewal.h"
#include "cli/admin/trust.h"
#include "cli/cmd.h"
#include "cli/commands.h"
#include "cli/local/edit.h"
#include "cli/local/passphrase.h"
#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/tokens.h"

static json_t *proof_json(const struct admin_proof *p)
{
	char id[PEER_ID_TEXT_SIZE], from[RFC3339_SIZE], to[RFC3339_SIZE];

	return json_pack("{s:s,s:s,s:s,s:s,s:s,s:I}", "cluster_id", p->cluster_id, "peer_id",
		peer_id_text(&p->peer, id), "role", p->role, "valid_from", rfc3339_text(p->valid_from, from),
		"valid_to", rfc3339_text(p->valid_to, to), "days_left",
		(json_int_t)(wall_diff_ms(p->valid_to, cli_now()) / 86400000));
}

static void print_proof(struct cli *c, json_t *r)
{
	const json_t *p = json_object_get(r, "proof");

	(void)c;
	printf("Admin     %s\nCluster   %s\nValid     %s to %s (%lld days left)\n", out_text(p, "peer_id"),
		out_text(p, "cluster_id"), out_text(p, "valid_from"), out_text(p, "valid_to"),
		(long long)json_integer_value(json_object_get(p, "days_left")));
	if (strcmp(out_text(p, "role"), ADMIN_ROLE_APPROVER) == 0)
		printf("Role      approver: can only add and remove non-voting members\n");
	if (json_object_get(r, "valid"))
		printf("%s\n", json_is_true(json_object_get(r, "valid")) ? "valid" : out_text(r, "message"));
	if (json_object_get(r, "files"))
		printf("Files     %s\n          %s\n", out_text(json_object_get(r, "files"), "admin_key"),
			out_text(json_object_get(r, "files"), "admin_proof"));
}

int cmd_admin_new(struct cli *c)
{
	const char *cluster = cli_value(c, "cluster"), *out = cli_value(c, "out");
	struct key_pair system;
	struct admin_proof proof;
	json_t *r;
	int code;

	if (!cluster || !out)
		return out_fail(c, CLI_USAGE, c->command->examples[0], "admin new needs --cluster ID and --out DIR");
	code = secret_read_system_key(c, &system);
	if (code)
		return code;
	r = json_pack("{s:b,s:n}", "changed", 1, "proof");
	code = admin_create(c, &system, cluster, out, NULL, trust_check_new_proof, &proof, r);
	key_pair_deinit(&system);
	if (code) {
		json_decref(r);
		return code;
	}
	json_object_set_new(r, "proof", proof_json(&proof));
	return out_result(c, r, CLI_OK, print_proof);
}

/* ---- proof ---- */

static int load_proof(struct cli *c, const char *where, struct admin_proof *ret)
{
	struct buf text = BUF_WITH_MAX(ADMIN_PROOF_BYTES_MAX + 64);
	char flaw[JSON_FLAW_SIZE];
	int code = secret_read(c, "the proof", where, SECRET_PLAIN, &text);

	if (!code && admin_proof_parse(text_trim(buf_bytes(&text)), ret))
		code = out_fail(c, CLI_DATAERR, "use the JSON file admin.proof", "%s is not a valid admin proof%s",
			where,
			secret_json_flaw(buf_bytes(&text), flaw));
	buf_deinit(&text);
	return code;
}

static int verify_proof(struct cli *c, const struct admin_proof *p)
{
	const char *text = cli_value(c, "system-pubkey");
	struct system_keys keys;
	enum admin_proof_reason why;
	struct admin_proof_rules rules = {
		.cluster_id = p->cluster_id, .peer = &p->peer, .at = cli_now(), .accepts_limited = true};
	json_t *r;
	int err;

	if (!trust_parse_keys(text, &keys))
		return out_fail(c, CLI_USAGE,
			"get the key from a node's configuration: p2posctl config get system_pubkey",
			"admin proof verify needs --system-pubkey KEY");
	rules.system = system_keys_select(&keys, 0, p);
	err = admin_proof_check(p, &rules, &why);
	r = json_pack("{s:b,s:o}", "valid", err == 0, "proof", proof_json(p));
	if (err) {
		json_object_set_new(r, "detail", json_string(admin_proof_reason_name(why)));
		json_object_set_new(r, "message", json_string(admin_proof_reason_text(why)));
	}
	return out_result(c, r, err ? CLI_DATAERR : CLI_OK, print_proof);
}

/* Where the proof went, and what puts the list under it. A renewed one is of use only once a list is signed
 * with it; until then the old one keeps its end, and the warning of it. */
static int give_proof(struct cli *c, const struct admin_proof *p, const char *out)
{
	const char *slash = out ? strrchr(out, '/') : NULL; /* the key is beside its proof */
	struct buf json = BUF_INIT;
	int code = 0;

	(void)admin_proof_print(&json, p);
	if (out)
		code = secret_write_line(c, out, buf_cstr(&json));
	else
		printf("%s\n", buf_cstr(&json));
	buf_deinit(&json);
	if (!code)
		out_note(c, "Sign the current membership with the renewed proof:\n"
			"  p2posctl member re-sign --admin-key @%.*sadmin.key --admin-proof @%s",
			slash ? (int)(slash + 1 - out) : 0, slash ? out : "", out ? out : "FILE");
	return code;
}

static int check_proof_output(struct cli *c, const char *out, const struct admin_proof *renewed)
{
	struct buf text = BUF_WITH_MAX(ADMIN_PROOF_BYTES_MAX);
	struct admin_proof there;
	struct stat st;
	const bool is_other = stat(out, &st) == 0 && S_ISREG(st.st_mode) && file_read(out, &text, NULL) == 0 &&
			      admin_proof_parse(text_trim(buf_bytes(&text)), &there) == 0 &&
			      !peer_id_eq(&there.peer, &renewed->peer);

	buf_deinit(&text);
	if (is_other)
		return out_fail(c, CLI_CANTCREAT, "choose another file",
			"%s has the proof of another admin, and was not replaced", out);
	return secret_check_output(c, out, BYTES_NONE, BYTES_NONE);
}

static int renew_proof(struct cli *c, const struct admin_proof *old)
{
	const char *valid = cli_value(c, "ttl"), *out = cli_value(c, "out");
	struct key_pair system;
	struct admin_proof p = *old;
	int64_t ms = 0;
	int code;

	if (valid && cli_duration_ms(valid, &ms))
		return out_fail(c, CLI_USAGE, "use a duration such as 365d",
			"--ttl: '%s' is not a valid duration", valid);
	code = out ? check_proof_output(c, out, old) : 0; /* before the bundle is renewed */
	if (!code)
		code = secret_read_system_key(c, &system);
	if (code)
		return code;
	(void)admin_set_period(c, NULL, old, &p); /* the default is valid */
	if (valid)                                /* a renewal has no minimum */
		p.valid_to = (wall_t){p.valid_from.sec + PROOF_BACKDATE_SEC + ms / 1000, 0};
	code = trust_check_issuer(c, &system, old);
	if (!code && admin_proof_sign(&p, &system))
		code = out_fail(c, CLI_DATAERR, NULL, "this proof cannot be renewed");
	if (!code)
		code = trust_check_new_proof(c, &system, &p);
	if (!code)
		code = bundle_renew(c, out, &p, &system);
	key_pair_deinit(&system);
	return code ? code : give_proof(c, &p, out);
}

int cmd_admin_proof(struct cli *c)
{
	const char *what = c->argv[0];
	struct admin_proof p;
	int code;

	if (strcmp(what, "show") != 0 && strcmp(what, "verify") != 0 && strcmp(what, "renew") != 0)
		return out_fail(c, CLI_USAGE, "use show, verify or renew", "admin proof: unknown action '%s'", what);
	if (c->argc < 2)
		return out_fail(c, CLI_USAGE, c->command->examples[0], "admin proof %s needs @FILE", what);
	code = load_proof(c, c->argv[1], &p);
	if (code)
		return code;
	if (strcmp(what, "verify") == 0)
		return verify_proof(c, &p);
	if (strcmp(what, "renew") == 0)
		return renew_proof(c, &p);
	return out_result(c, json_pack("{s:o}", "proof", proof_json(&p)), CLI_OK, print_proof);
}

/* ---- bundle ---- */

static void print_bundle(struct cli *c, json_t *r)
{
	(void)c;
	if (json_object_get(r, "bundle"))
		printf("%s\n", out_text(r, "bundle"));
	else
		printf("File      %s\n", out_text(r, "file"));
}

static int fill_bundle(struct cli *c, struct admin_bundle *b)
{
	const char *bootstrap = cli_value(c, "bootstrap"), *pub = cli_value(c, "system-pubkey");
	struct admin a;
	int code = admin_read(c, NULL, &a);

	if (code)
		return code;
	if (a.place != ADMIN_KEY_IN_FILE)
		return out_fail(c, CLI_DATAERR, NULL, "a bundle contains the private key, which ssh-agent does not reveal");
	b->admin = a.key;
	b->proof = a.proof;
	text_copy(b->cluster_id, sizeof(b->cluster_id), bytes_str(a.proof.cluster_id));
	admin_deinit(&a);
	if (bootstrap && !bootstrap_is_valid(bytes_str(bootstrap)))
		return out_fail(c, CLI_USAGE, "use an address such as example.org or /ip4/192.0.2.7/tcp/4100",
			"--bootstrap: '%s' is not a domain name or a multiaddr", bootstrap);
	text_copy(b->bootstrap, sizeof(b->bootstrap), bytes_str(bootstrap ? bootstrap : ""));
	b->has_system = pub || trust_find_signer(c, &b->proof, &b->system);
	if (pub && key_public_parse_text(bytes_str(pub), &b->system))
		return out_fail(c, CLI_USAGE, NULL, "--system-pubkey: not a valid Ed25519 public key");
	(void)bundle_fetch_addresses(c, b); /* a bundle can also be made without a daemon */
	return 0;
}

/* The text of the bundle, under a passphrase where one was asked for. */
static int print_text(struct cli *c, const struct admin_bundle *b, struct buf *words, struct buf *text)
{
	const char *where = cli_value(c, "passphrase");
	int code = where ? passphrase_new(c, where, "New passphrase for the bundle", words) : 0, err = 0;

	if (!code && where)
		code = passphrase_normalize(c, words);
	if (!code)
		err = where ? admin_bundle_seal(text, b, buf_bytes(words), c->rng) : admin_bundle_print(text, b);
	if (err == P2P_ERR_FULL)
		return out_fail(c, CLI_TEMPFAIL, NULL, "not enough memory: encrypting with a passphrase needs 64 MiB");
	return err ? out_fail(c, CLI_DATAERR, NULL, "the admin key does not match the admin proof") : code;
}

int cmd_admin_bundle(struct cli *c)
{
	const char *out = cli_value(c, "out");
	struct buf text = BUF_SECRET(0), words = BUF_SECRET(PASSPHRASE_TEXT_MAX);
	struct admin_bundle b = {0};
	json_t *r;
	int code;

	if (!out && !cli_given(c, "show-bundle"))
		return out_fail(c, CLI_USAGE, c->command->examples[0],
			"the bundle contains the admin key: use --out FILE to save it, or --show-bundle to print it");
	if (cli_given(c, "show-bundle"))
		secret_protect_stdout();
	code = fill_bundle(c, &b);
	if (!code)
		code = print_text(c, &b, &words, &text);
	if (!code && out) /* a concurrent renewal would write the old bundle back */
		code = edit_lock(c, out);
	if (!code && out)
		code = secret_check_output(c, out, buf_bytes(&text), buf_bytes(&words));
	if (!code && out)
		code = secret_rewrite_line(c, out, buf_cstr(&text));
	if (!code) {
		r = out ? json_pack("{s:s}", "file", out) : json_object();
		if (cli_given(c, "show-bundle"))
			json_object_set_new(r, "bundle", json_string(buf_cstr(&text)));
		code = out_result(c, r, CLI_OK, print_bundle);
	}
	admin_bundle_deinit(&b);
	buf_deinit(&words);
	buf_deinit(&text);
	return code;
}

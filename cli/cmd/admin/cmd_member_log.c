/* SPDX-License-Identifier: Apache-2.0 */
/* member log: list the accepted snapshots with their issuers and changes, or verify their chain.
 *
 * The snapshots come from the daemon, from exported files or from support bundles. Files need no daemon. The chain is
 * verified by proto/membership/snapshot_log.h. */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/admin/history.h"
#include "cli/admin/trust.h"
#include "cli/cmd.h"
#include "cli/local/secret.h"
#include "cli/local/tar.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "proto/base/normalize.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/membership/snapshot_log.h"
#include "proto/p2pos/draft.h"

#define FILE_BYTES_MAX (160 * 1024 * 1024) /* 128 snapshots of the largest size, plus a margin */

static int add_snapshot(struct cli *c, struct snapshot_log *log, const json_t *doc, const char *where)
{
	char *text = json_dumps(doc, JSON_COMPACT);
	struct snapshot s;
	enum snapshot_reason why = SNAPSHOT_MALFORMED;
	int err = text ? snapshot_parse(bytes_str(text), &s, &why) : -1;

	free(text);
	if (err)
		return out_fail(c, CLI_DATAERR, "export the signed snapshots: p2posctl member export --all",
			"%s: snapshot %zu is invalid: %s",
			where, log->count + 1, snapshot_reason_text(why));
	if (snapshot_log_add(log, &s))
		return out_fail(c, CLI_DATAERR, "give fewer files", "too many snapshots: the limit is %d",
			SNAPSHOT_LOG_MAX);
	return 0;
}

/* Reads a sequence of JSON documents. */
static int read_text(struct cli *c, struct snapshot_log *log, const char *where, struct bytes left)
{
	char flaw[JSON_FLAW_SIZE];
	int code = 0;

	if (!left.len) /* the output of a failed export; with no snapshot at all, the error would blame the node */
		return out_fail(c, CLI_DATAERR, "export the signed snapshots: p2posctl member export --all",
			"%s is empty", where);
	while (!code && left.len) {
		json_error_t e;
		json_t *doc = json_loadb(
			(const char *)left.at, left.len, JSON_DISABLE_EOF_CHECK | JSON_REJECT_DUPLICATES, &e);

		code = doc ? add_snapshot(c, log, doc, where)
			   : out_fail(c, CLI_DATAERR, "export the signed snapshots: p2posctl member export --all",
			"%s contains no signed snapshots%s",
				     where, secret_json_flaw(left, flaw));
		json_decref(doc);
		if (!code)
			left = text_trim(bytes_from(left, (size_t)e.position));
	}
	return code;
}

/* Returns nothing if the archive has no such file. */
static struct bytes find_snapshots(struct bytes archive)
{
	const size_t suffix = strlen(BUNDLE_LISTS);
	char path[TAR_NAME_MAX + 1];
	struct bytes content;

	while (tar_next(&archive, path, &content))
		if (strlen(path) >= suffix && strcmp(path + strlen(path) - suffix, BUNDLE_LISTS) == 0)
			return content;
	return BYTES_NONE;
}

static int read_bundle(struct cli *c, struct snapshot_log *log, const char *where, struct bytes packed)
{
	struct buf archive = BUF_WITH_MAX(FILE_BYTES_MAX);
	struct bytes content;
	int code;

	if (tar_unzip(packed, &archive)) {
		buf_deinit(&archive);
		return out_fail(c, CLI_DATAERR, "create a support bundle: p2posctl debug bundle",
			"%s: the archive is damaged, or larger than %d bytes when decompressed", where, FILE_BYTES_MAX);
	}
	content = find_snapshots(buf_bytes(&archive));
	code = content.len ? read_text(c, log, where, text_trim(content))
			   : out_fail(c, CLI_DATAERR,
			"create a bundle that includes them: p2posctl debug bundle --lists",
				     "%s: the support bundle contains no signed snapshots", where);
	buf_deinit(&archive);
	return code;
}

static int read_file(struct cli *c, struct snapshot_log *log, const char *where)
{
	struct buf file = BUF_WITH_MAX(FILE_BYTES_MAX);
	int code = secret_read_bytes(c, "the snapshots", where, SECRET_PLAIN, &file);
	struct bytes text = buf_bytes(&file);
	struct plain_error flaw;

	if (!code && text.len > 2 && memcmp(text.at, "\x1f\x8b", 2) == 0) {
		code = read_bundle(c, log, where, text);
	} else if (!code) {
		(void)plain_text(buf_bytes(&file), &text, &flaw); /* on failure, the JSON parser reports the error */
		code = read_text(c, log, where, text);
	}
	buf_deinit(&file);
	return code;
}

struct log_reader {
	struct cli *c;
	struct snapshot_log *log;
};

static int on_snapshot(void *arg, const json_t *snapshot)
{
	struct log_reader *r = arg;

	return add_snapshot(r->c, r->log, snapshot, "the node");
}

/* ---- output ---- */

static json_t *format_hash(const uint8_t hash[CHAIN_HASH_BYTES])
{
	char hex[2 * CHAIN_HASH_BYTES + 1];

	return json_string(sodium_bin2hex(hex, sizeof(hex), hash, CHAIN_HASH_BYTES));
}

static json_t *describe_entry(const struct snapshot_log *log, size_t i, const json_t *names)
{
	const struct snapshot *s = &log->entries[i].snapshot, *base = snapshot_log_find_base(log, i);
	char at[RFC3339_SIZE], id[PEER_ID_TEXT_SIZE];
	struct member_list after;
	struct member_diff d;
	json_t *o;

	member_list_from_snapshot(&after, s, NULL);
	member_diff_make(base, &after, &d);
	if (!base && !s->chain.is_first)
		member_list_deinit(&d.added); /* without a base, the additions are unknown */
	o = json_pack("{s:s,s:s,s:I,s:o,s:o,s:b}", "issued_at", rfc3339_text(s->issued_at, at), "issuer_peer_id",
		peer_id_text(&s->issuer, id), "members", (json_int_t)s->member_count, "hash", format_hash(s->hash),
		"prev", s->chain.is_given && !s->chain.is_first ? format_hash(s->chain.prev) : json_null(), "lost",
		log->entries[i].is_lost);
	history_put_diff(o, &d, names);
	member_diff_deinit(&d);
	member_list_deinit(&after);
	return o;
}

static void print_ids(struct cli *c, const char *sign, const json_t *entry, const char *key)
{
	char who[OUT_WHO_SIZE];

	for (size_t i = 0; i < json_array_size(json_object_get(entry, key)); i++)
		printf("  %s %s%s\n", sign, out_who_at(c, entry, key, i, who),
			strcmp(key, "added") == 0 ? roles_describe_added(entry, i) : "");
}

static void print_log(struct cli *c, json_t *r)
{
	const json_t *e;
	char peer[64];
	size_t i;

	json_array_foreach(json_object_get(r, "lists"), i, e) {
		long long members = (long long)json_integer_value(json_object_get(e, "members"));

		printf("%s  %.12s  %lld member%s, by %s%s\n", out_text(e, "issued_at"), out_text(e, "hash"), members,
			members == 1 ? "" : "s", out_peer(c, out_text(e, "issuer_peer_id"), peer),
			json_is_true(json_object_get(e, "lost")) ? "; lost a conflict" : "");
		print_ids(c, "+", e, "added");
		print_ids(c, "-", e, "removed");
		print_ids(c, "promote", e, "promoted");
		print_ids(c, "demote", e, "demoted");
	}
}

static void print_proof(struct cli *c, json_t *r)
{
	const json_t *broken = json_object_get(r, "break");
	long long proven = (long long)json_integer_value(json_object_get(r, "proven"));
	long long silent = (long long)json_integer_value(json_object_get(r, "silent"));

	if (json_is_object(broken)) {
		printf("broken at %s, hash %.12s: %s\n%lld newer snapshot%s\n",
			out_text(broken, "issued_at"), out_text(broken, "hash"),
			out_text(broken, "message"), proven, proven == 1 ? " is verified" : "s are verified");
		if (!c->argc && strcmp(out_text(broken, "detail"), "missing") == 0)
			printf("The node fetches missing snapshots from the members; if none has them, verify with older "
			       "exports: p2posctl member log --verify FILES --system-pubkey KEY\n");
		return;
	}
	printf("proven: unbroken chain of %lld snapshot%s since %s%s\n",
		proven, proven == 1 ? "" : "s", out_text(r, "since"),
		json_is_true(json_object_get(r, "complete")) ? ", the cluster's first snapshot"
		: silent				     ? ""
							     : "; older snapshots are not available");
	if (silent)
		printf("not proven: %lld older snapshot%s from versions that did not record what %s based on\n", silent,
			silent == 1 ? "" : "s", silent == 1 ? "it was" : "they were");
}

/* Returns the `break` field of the result: null if the chain is intact. */
static json_t *describe_break(const struct snapshot *s, const struct snapshot_log_proof *proof)
{
	const char *detail = NULL, *message = NULL;
	char at[RFC3339_SIZE];

	switch (proof->end) {
	case SNAPSHOT_LOG_COMPLETE:
	case SNAPSHOT_LOG_TRUNCATED:
	case SNAPSHOT_LOG_LEGACY: return json_null();
	case SNAPSHOT_LOG_INVALID:
		detail = snapshot_reason_name(proof->reason);
		message = snapshot_reason_text(proof->reason);
		break;
	case SNAPSHOT_LOG_FORGED_LINK:
		detail = "chain_signature";
		message = "the signature on its link to the previous snapshot is invalid";
		break;
	case SNAPSHOT_LOG_UNLINKED:
		detail = "unlinked";
		message = "it does not name its previous snapshot";
		break;
	case SNAPSHOT_LOG_FALSE_FIRST:
		detail = "first_again";
		message = "it claims to be the cluster's first snapshot, but older ones exist";
		break;
	case SNAPSHOT_LOG_MISSING_PARENT:
		detail = "missing";
		message = "its previous snapshot is missing";
		break;
	}
	return json_pack("{s:s,s:o,s:s,s:s}", "issued_at", rfc3339_text(s->issued_at, at), "hash",
		format_hash(s->hash), "detail", detail, "message", message);
}

static int show_proof(struct cli *c, const struct snapshot_log *log, const struct snapshot_log_proof *proof)
{
	const struct snapshot *s = &log->entries[proof->last].snapshot;
	json_t *broken = describe_break(s, proof);
	bool is_valid = json_is_null(broken);
	char at[RFC3339_SIZE];
	json_t *result = json_pack("{s:b,s:b,s:I,s:I,s:s,s:o}", "valid", is_valid, "complete",
		proof->end == SNAPSHOT_LOG_COMPLETE, "proven", (json_int_t)proof->verified_count, "silent",
		(json_int_t)proof->legacy_count, "since", rfc3339_text(s->issued_at, at), "break", broken);

	return out_result(c, result, is_valid ? CLI_OK : CLI_DATAERR, print_proof);
}

/* Takes the key from --system-pubkey, or from the daemon if the snapshots come from there too. */
static int get_system_key(struct cli *c, struct system_keys *ret)
{
	const char *text = cli_value(c, "system-pubkey");
	json_t *r = NULL;
	int code = 0;

	if (!text && !c->argc) {
		code = rpc_call(c, "config.effective", json_pack("{s:s}", "key", "system_pubkey"), 0, &r);
		text = json_string_value(json_object_get(r, "value"));
	}
	if (!code && !trust_parse_keys(text, ret))
		code = out_fail(c, CLI_USAGE,
			"get the key from a node's configuration: p2posctl config get system_pubkey",
			"--system-pubkey: not a valid Ed25519 public key");
	json_decref(r);
	return code;
}

int cmd_member_log(struct cli *c)
{
	struct snapshot_log *log = snapshot_log_new();
	bool must_verify = cli_given(c, "verify");
	struct system_keys system = {0};
	struct snapshot_log_proof proof;
	json_t *entries, *names;
	int code = 0;

	for (int i = 0; i < c->argc && !code; i++)
		code = read_file(c, log, c->argv[i]);
	if (!code && must_verify)
		code = get_system_key(c, &system);
	if (!code && !c->argc)
		code = history_each(c, on_snapshot, &(struct log_reader){c, log});
	if (!code && !log->count)
		code = out_fail_error(c, RPC_ERR_UNCONFIGURED, NULL, NULL, "this node has no membership snapshot yet");
	if (!code) {
		proof = snapshot_log_verify(log, system_keys_select(&system, 0, &log->entries[0].snapshot.proof));
		if (must_verify) {
			code = show_proof(c, log, &proof);
		} else {
			entries = json_array();
			names = c->argc ? json_object() : history_names(c);
			for (size_t i = 0; i < log->count; i++)
				json_array_append_new(entries, describe_entry(log, i, names));
			json_decref(names);
			code = out_result(c, json_pack("{s:o}", "lists", entries), CLI_OK, print_log);
		}
	}
	snapshot_log_free(log);
	return code;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* member log: list the accepted snapshots with their issuers and changes, or verify their chain.
 *
 * The snapshots come from the daemon, from exported files or from support bundles. Files need no daemon. The chain is
 * verified by proto/membership/snapshot_log.h. */
#include <errno.h>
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
#include "cli/ui/description.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/base/normalize.h"
#include "proto/base/rfc3339.h"
#include "proto/description/diff.h"
#include "proto/membership/snapshot_log.h"
#include "proto/p2pos/draft.h"

#define FILE_BYTES_MAX (160 * 1024 * 1024) /* 128 snapshots of the largest size, plus a margin */
#define PIECE_BYTES    65536

/* Of one snapshot, which may have been reformatted. */
static const struct json_limits limits = {(size_t)4 * SNAPSHOT_BYTES_MAX, SNAPSHOT_VALUES_MAX, SNAPSHOT_BYTES_MAX};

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

/* Removes what an editor may put before the JSON, such as a byte order mark. Returns whether anything is left. */
static bool drop_blanks(struct buf *text)
{
	struct plain_error flaw = {0};
	struct bytes plain;

	if (plain_text(buf_bytes(text), &plain, &flaw) == 0)
		buf_drop(text, (size_t)(plain.at - text->data));
	return !flaw.is_empty;
}

/* Reads the JSON document at the start of `text`, which continues in `in`, and removes it from there. */
static int read_document(
	struct cli *c, struct snapshot_log *log, const char *where, struct tar_reader *in, struct buf *text)
{
	char flaw[JSON_FLAW_SIZE];
	struct jsonscan scan;
	size_t len = 0, used = 0;
	json_t *doc = NULL;
	int code;

	jsonscan_init(&scan, &limits);
	while (!scan.complete && (len < text->len || tar_read(in, PIECE_BYTES, text)) &&
		jsonscan_feed(&scan, bytes_from(buf_bytes(text), len), &used) == 0)
		len += used;
	if (scan.err == P2P_ERR_TOO_LARGE)
		return out_fail(c, CLI_DATAERR, NULL,
			"%s: snapshot %zu exceeds the limit of %zu MiB or %zu JSON values", where, log->count + 1,
			limits.bytes_max >> 20, limits.values_max);
	if (scan.complete)
		doc = jsontext_parse(bytes_head(buf_bytes(text), len));
	if (doc)
		code = add_snapshot(c, log, doc, where);
	else if (in->err || !drop_blanks(text))
		code = 0; /* the stream has ended, and the caller reports why */
	else
		code = out_fail(c, CLI_DATAERR, "export the signed snapshots: p2posctl member export --all",
			"%s contains no signed snapshots%s", where, secret_json_flaw(buf_bytes(text), flaw));
	buf_drop(text, doc ? len : text->len);
	json_decref(doc);
	return code;
}

static bool find_snapshots(struct tar_reader *in)
{
	const size_t suffix = strlen(BUNDLE_LISTS);
	char path[TAR_NAME_MAX + 1];
	size_t size;

	while (tar_next(in, path, &size))
		if (strlen(path) >= suffix && strcmp(path + strlen(path) - suffix, BUNDLE_LISTS) == 0)
			return size > 0;
	return false;
}

static int read_file(struct cli *c, struct snapshot_log *log, const char *where)
{
	struct buf text = BUF_INIT;
	struct tar_reader in;
	bool is_bundle, has_text;
	int fd, err, code = secret_open(c, "the snapshots", where, &fd);

	if (code)
		return code;
	tar_open(&in, fd, FILE_BYTES_MAX);
	is_bundle = tar_is_compressed(&in);
	has_text = (!is_bundle || find_snapshots(&in)) && tar_read(&in, PIECE_BYTES, &text);
	has_text = has_text && drop_blanks(&text);
	while (!code && has_text && (text.len > 0 || tar_read(&in, PIECE_BYTES, &text)))
		code = read_document(c, log, where, &in, &text);
	buf_deinit(&text);
	err = tar_close(&in, !code);
	if (code || (!err && has_text))
		return code;
	if (err == P2P_ERR_IO)
		return out_fail(c, CLI_NOINPUT, NULL, "cannot read %s: %s", where, strerror(errno));
	if (err)
		return out_fail(c, CLI_DATAERR, "create a support bundle: p2posctl debug bundle",
			"%s: the archive is damaged, or larger than %d bytes when decompressed", where, FILE_BYTES_MAX);
	if (is_bundle)
		return out_fail(c, CLI_DATAERR, "create a bundle that includes them: p2posctl debug bundle --lists",
			"%s: the support bundle contains no signed snapshots", where);
	/* This is the output of a failed export. With no snapshot at all, the error would blame the node. */
	return out_fail(
		c, CLI_DATAERR, "export the signed snapshots: p2posctl member export --all", "%s is empty", where);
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

static void put_description_changes(
	json_t *o, const struct snapshot *base, const struct snapshot *s, const json_t *names)
{
	json_t *changes, *change;
	size_t i;

	if (!s->description.body || (!base && !s->chain.is_first))
		return;
	changes = description_diff(base ? base->granted : NULL, s->granted);
	json_array_foreach (changes, i, change)
		json_object_set(change, "name", json_object_get(names, out_text(change, "peer_id"))); /* unless NULL */
	json_object_set_new(o, "description_changes", changes);
}

/* An admin keeps the name of that time, or else has the present one. */
static const char *find_admin_name(const struct snapshot_log *log, size_t i)
{
	const struct snapshot *s = &log->entries[i].snapshot;
	const char *name = description_find_admin_name(s->granted, &s->issuer);

	return name ? name : description_find_admin_name(log->entries[0].snapshot.granted, &s->issuer);
}

static json_t *describe_entry(const struct snapshot_log *log, size_t i, const json_t *names)
{
	const struct snapshot *s = &log->entries[i].snapshot, *base = snapshot_log_find_base(log, i);
	const char *admin = find_admin_name(log, i);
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
	put_description_changes(o, base, s, names);
	if (admin)
		json_object_set_new(o, "issuer_name", json_string(admin));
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
	char peer[OUT_WHO_SIZE];
	size_t i;

	json_array_foreach(json_object_get(r, "lists"), i, e) {
		long long members = (long long)json_integer_value(json_object_get(e, "members"));

		printf("%s  %.12s  %lld member%s, by %s%s\n", out_text(e, "issued_at"), out_text(e, "hash"), members,
			members == 1 ? "" : "s", out_who(c, e, "issuer_peer_id", peer),
			json_is_true(json_object_get(e, "lost")) ? "; lost a conflict" : "");
		print_ids(c, "+", e, "added");
		print_ids(c, "-", e, "removed");
		print_ids(c, "promote", e, "promoted");
		print_ids(c, "demote", e, "demoted");
		description_show_changes(stdout, e, "description_changes");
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
	case SNAPSHOT_LOG_FORGED_DESCRIPTION:
		detail = "description_signature";
		message = "the signature on its description is invalid";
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

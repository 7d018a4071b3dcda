/* SPDX-License-Identifier: Apache-2.0 */
/* member log: the lists that were in force, each with who made it and what it changed; and the proof that each
 * was made from the one before, which needs no daemon (features.md N-02).
 *
 * It is followed from the newest list back, as each names the one before by its hash. */
#include <stdlib.h>
#include <string.h>

#include "cli/admin/history.h"
#include "cli/cmd.h"
#include "cli/local/secret.h"
#include "cli/local/tar.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/base/plain.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/draft.h"

#define LISTS_MAX       1024 /* further ones are refused */
#define FILE_BYTES_MAX  (160 * 1024 * 1024) /* 128 lists of the largest size, and some air */

struct entry {
	struct snapshot s;
	bool on_line; /* the newest list goes back to it */
	bool is_lost; /* another admin's list left it out, or the system key took it back */
};

struct chronicle {
	size_t count;
	struct entry at[LISTS_MAX]; /* newest first once all are in */
};

/* Where the line from the newest list back ends, and why. */
struct line_end {
	size_t at;           /* the last list that was reached */
	size_t proven;       /* lists that hold */
	size_t silent;       /* older ones, all from before lists said what they were made from */
	bool is_complete;    /* that is the first one of the cluster */
	const char *detail;  /* NULL: it is whole as far as it goes */
	const char *message;
};

static void chronicle_free(struct chronicle *h)
{
	for (size_t i = 0; i < h->count; i++)
		snapshot_deinit(&h->at[i].s);
	free(h);
}

static int add(struct cli *c, struct chronicle *h, const json_t *doc, const char *where)
{
	char *text = json_dumps(doc, JSON_COMPACT);
	struct snapshot s;
	enum snapshot_reason why = SNAPSHOT_MALFORMED;
	int err = text ? snapshot_parse(bytes_str(text), &s, &why) : -1;

	free(text);
	if (err)
		return out_fail(c, CLI_DATAERR, "export the signed snapshots: p2posctl member export --all",
			"%s: snapshot %zu is invalid: %s",
			where, h->count + 1, snapshot_reason_text(why));
	for (size_t i = 0; i < h->count; i++) {
		struct entry *e = &h->at[i];

		if (snapshot_cmp(&e->s, &s) != 0)
			continue;
		if (!e->s.chain.is_given) { /* the same from somebody who knows more of it */
			struct snapshot poor = e->s;

			e->s = s;
			s = poor;
		}
		snapshot_deinit(&s);
		return 0;
	}
	if (h->count == LISTS_MAX) {
		snapshot_deinit(&s);
		return out_fail(c, CLI_DATAERR, "give fewer files", "too many snapshots: the limit is %d", LISTS_MAX);
	}
	h->at[h->count++].s = s;
	return 0;
}

/* One JSON document after the other. */
static int read_text(struct cli *c, struct chronicle *h, const char *where, struct bytes left)
{
	char flaw[JSON_FLAW_SIZE];
	int code = 0;

	while (!code && left.len) {
		json_error_t e;
		json_t *doc = json_loadb((const char *)left.at, left.len, JSON_DISABLE_EOF_CHECK, &e);

		code = doc ? add(c, h, doc, where)
			   : out_fail(c, CLI_DATAERR, "export the signed snapshots: p2posctl member export --all",
			"%s contains no signed snapshots%s",
				     where, secret_json_flaw(left, flaw));
		json_decref(doc);
		if (!code)
			left = text_trim(bytes_from(left, (size_t)e.position));
	}
	return code;
}

static int read_bundle(struct cli *c, struct chronicle *h, const char *where, struct bytes packed)
{
	struct buf archive = BUF_WITH_MAX(FILE_BYTES_MAX);
	char path[TAR_NAME_MAX + 1];
	struct bytes left, content;
	int code;

	if (tar_unzip(packed, &archive)) {
		buf_deinit(&archive);
		return out_fail(c, CLI_DATAERR, "create a support bundle: p2posctl debug bundle",
			"%s: the archive is damaged, or larger than %d bytes when decompressed", where, FILE_BYTES_MAX);
	}
	left = buf_bytes(&archive);
	while (tar_next(&left, path, &content))
		if (strlen(path) >= strlen(BUNDLE_LISTS) && strcmp(path + strlen(path) - strlen(BUNDLE_LISTS), BUNDLE_LISTS) == 0)
			break;
		else
			content = BYTES_NONE;
	code = content.len ? read_text(c, h, where, text_trim(content))
			   : out_fail(c, CLI_DATAERR,
			"create a bundle that includes them: p2posctl debug bundle --lists",
				     "%s: the support bundle contains no signed snapshots", where);
	buf_deinit(&archive);
	return code;
}

static int read_file(struct cli *c, struct chronicle *h, const char *where)
{
	struct buf file = BUF_WITH_MAX(FILE_BYTES_MAX);
	int code = secret_read_bytes(c, "the snapshots", where, SECRET_PLAIN, &file);
	struct bytes text = buf_bytes(&file);
	struct plain_error flaw;

	if (!code && text.len > 2 && memcmp(text.at, "\x1f\x8b", 2) == 0) {
		code = read_bundle(c, h, where, text);
	} else if (!code) {
		(void)plain_text(buf_bytes(&file), &text, &flaw); /* else JSON says what is wrong with it */
		code = read_text(c, h, where, text);
	}
	buf_deinit(&file);
	return code;
}

struct reading {
	struct cli *c;
	struct chronicle *h;
};

static int take_list(void *arg, const json_t *list)
{
	struct reading *r = arg;

	return add(r->c, r->h, list, "the node");
}

static int newest_first(const void *a, const void *b)
{
	return snapshot_cmp(&((const struct entry *)b)->s, &((const struct entry *)a)->s);
}

/* ---- the line ---- */

static size_t find(const struct chronicle *h, const uint8_t hash[CHAIN_HASH_BYTES])
{
	size_t i = 0;

	while (i < h->count && memcmp(h->at[i].s.hash, hash, CHAIN_HASH_BYTES) != 0)
		i++;
	return i;
}

/* Marks what was left out by the list at `i`, and says whether older ones remain that were not. */
static bool is_last(struct chronicle *h, size_t i)
{
	bool last = true;

	for (size_t k = i + 1; k < h->count; k++) {
		h->at[k].is_lost = h->at[k].is_lost || snapshot_left_out(&h->at[i].s, &h->at[k].s) ||
				   reset_is_void(&h->at[i].s.reset, h->at[k].s.hash);
		last = last && h->at[k].is_lost;
	}
	return last;
}

/* How many lists older than the one at `i` were not left out; 0 when one of them says what it was made from:
 * who could say it then would say it now. */
static size_t count_silent(const struct chronicle *h, size_t i)
{
	size_t count = 0;

	for (size_t k = i + 1; k < h->count; k++) {
		if (h->at[k].s.chain.is_given)
			return 0;
		count += !h->at[k].is_lost;
	}
	return count;
}

/* `system` NULL: signatures are not looked at. */
static struct line_end follow(struct chronicle *h, const struct key_public *system)
{
	struct line_end end = {0};

	for (size_t i = 0;; i = end.at) {
		struct snapshot *s = &h->at[i].s;
		struct snapshot_rules rules = {.cluster_id = h->at[0].s.cluster_id, .system = system, .source = SNAPSHOT_STORED};
		bool last = is_last(h, i);
		enum snapshot_reason why = SNAPSHOT_OK;
		size_t prev;

		h->at[i].on_line = true;
		end.at = i;
		if (system && snapshot_check(s, &rules, &why)) {
			end.detail = snapshot_reason_name(why);
			end.message = snapshot_reason_text(why);
			return end;
		}
		if (system && !snapshot_check_chain(s)) {
			end.detail = "chain_signature";
			end.message = "the signature on its link to the previous snapshot is invalid";
			return end;
		}
		end.proven++;
		end.is_complete = s->chain.is_given && s->chain.is_first;
		if (end.is_complete && last)
			return end;
		prev = s->chain.is_given && !s->chain.is_first ? find(h, s->chain.prev) : h->count;
		if (prev <= i || prev == h->count) {
			if (last)
				return end; /* older ones are kept no longer */
			end.silent = s->chain.is_given ? 0 : count_silent(h, i);
			if (end.silent)
				return end;
			end.detail = !s->chain.is_given ? "unlinked" : end.is_complete ? "first_again" : "missing";
			end.message = !s->chain.is_given ? "it does not name its previous snapshot"
				      : end.is_complete 
				? "it claims to be the cluster's first snapshot, but older ones exist"
							 : "its previous snapshot is missing";
			return end;
		}
		end.at = prev;
	}
}

/* ---- telling ---- */

static json_t *text_of_hash(const uint8_t hash[CHAIN_HASH_BYTES])
{
	struct buf hex = BUF_INIT;
	json_t *text;

	(void)text_hex(&hex, bytes_of(hash, CHAIN_HASH_BYTES));
	text = json_string(buf_cstr(&hex));
	buf_deinit(&hex);
	return text;
}

/* The list that it was made from, or else the one before it by date; NULL: there is none. */
static const struct snapshot *base_of(const struct chronicle *h, size_t i)
{
	const struct chain *ch = &h->at[i].s.chain;
	size_t base = ch->is_given && !ch->is_first ? find(h, ch->prev) : h->count;

	if (base == h->count && !ch->is_first)
		for (base = i + 1; base < h->count && h->at[base].is_lost;)
			base++;
	return base < h->count ? &h->at[base].s : NULL;
}

static json_t *entry_json(const struct chronicle *h, size_t i, const json_t *names)
{
	const struct snapshot *s = &h->at[i].s, *base = base_of(h, i);
	char at[RFC3339_SIZE], id[PEER_ID_TEXT_SIZE];
	struct member_list after;
	struct member_diff d;
	json_t *o;

	member_list_from_snapshot(&after, s, NULL);
	member_diff_make(base, &after, &d);
	if (!base && !s->chain.is_first)
		member_list_deinit(&d.added); /* there is nothing to tell it from */
	o = json_pack("{s:s,s:s,s:I,s:o,s:o,s:b}", "issued_at", rfc3339_text(s->issued_at, at), "issuer_peer_id",
		peer_id_text(&s->issuer, id), "members", (json_int_t)s->member_count, "hash", text_of_hash(s->hash), "prev",
		s->chain.is_given && !s->chain.is_first ? text_of_hash(s->chain.prev) : json_null(), "lost", h->at[i].is_lost);
	history_put_ids(o, "added", &d.added, names);
	history_put_ids(o, "removed", &d.removed, names);
	member_diff_deinit(&d);
	member_list_deinit(&after);
	return o;
}

static void print_ids(struct cli *c, const char *sign, const json_t *entry, const char *key)
{
	char who[OUT_WHO_SIZE];

	for (size_t i = 0; i < json_array_size(json_object_get(entry, key)); i++)
		printf("  %s %s\n", sign, out_who_at(c, entry, key, i, who));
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
	}
}

static void print_proof(struct cli *c, json_t *r)
{
	const json_t *broken = json_object_get(r, "break");
	long long proven = (long long)json_integer_value(json_object_get(r, "proven"));
	long long silent = (long long)json_integer_value(json_object_get(r, "silent"));

	(void)c;
	if (json_is_object(broken)) {
		printf("broken at %s, hash %.12s: %s\n%lld newer snapshot%s\n",
			out_text(broken, "issued_at"), out_text(broken, "hash"),
			out_text(broken, "message"), proven, proven == 1 ? " is verified" : "s are verified");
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

static json_t *proof_json(const struct chronicle *h, const struct line_end *end)
{
	const struct snapshot *s = &h->at[end->at].s;
	char at[RFC3339_SIZE];
	json_t *broken = !end->detail ? json_null()
				      : json_pack("{s:s,s:o,s:s,s:s}", "issued_at", rfc3339_text(s->issued_at, at), "hash",
						text_of_hash(s->hash), "detail", end->detail, "message", end->message);

	return json_pack("{s:b,s:b,s:I,s:I,s:s,s:o}", "valid", !end->detail, "complete", end->is_complete && !end->detail, "proven",
		(json_int_t)end->proven, "silent", (json_int_t)end->silent, "since", rfc3339_text(s->issued_at, at), "break", broken);
}

/* From the command line, or from the node whose lists these are. */
static int system_key(struct cli *c, struct key_public *ret)
{
	const char *text = cli_value(c, "system-pubkey");
	json_t *r = NULL;
	int code = 0;

	if (!text && !c->argc) {
		code = rpc_call(c, "config.effective", json_pack("{s:s}", "key", "system_pubkey"), 0, &r);
		text = json_string_value(json_object_get(r, "value"));
	}
	if (!code && (!text || key_public_parse_text(bytes_str(text), ret)))
		code = out_fail(c, CLI_USAGE,
			"get the key from a node's configuration: p2posctl config get system_pubkey",
			"--system-pubkey: not a valid Ed25519 public key");
	json_decref(r);
	return code;
}

int cmd_member_log(struct cli *c)
{
	struct chronicle *h = xcalloc(1, sizeof(*h));
	bool verifies = cli_given(c, "verify");
	struct key_public system;
	struct line_end end;
	json_t *lists, *names;
	int code = 0;

	for (int i = 0; i < c->argc && !code; i++)
		code = read_file(c, h, c->argv[i]);
	if (!code && verifies)
		code = system_key(c, &system);
	if (!code && !c->argc)
		code = history_each(c, take_list, &(struct reading){c, h});
	if (!code && !h->count)
		code = out_fail_error(c, RPC_ERR_UNCONFIGURED, NULL, NULL, "this node has no membership snapshot yet");
	if (!code) {
		qsort(h->at, h->count, sizeof(h->at[0]), newest_first);
		end = follow(h, verifies ? &system : NULL);
		if (verifies) {
			code = out_result(c, proof_json(h, &end), end.detail ? CLI_DATAERR : CLI_OK, print_proof);
		} else {
			lists = json_array();
			names = c->argc ? json_object() : history_names(c);
			for (size_t i = 0; i < h->count; i++)
				json_array_append_new(lists, entry_json(h, i, names));
			json_decref(names);
			code = out_result(c, json_pack("{s:o}", "lists", lists), CLI_OK, print_log);
		}
	}
	chronicle_free(h);
	return code;
}

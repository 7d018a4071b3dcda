/* SPDX-License-Identifier: Apache-2.0 */
/* member: what there is. Changes are in cmd_change.c, signing without a daemon in cmd_sign.c. */
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "cli/admin/history.h"
#include "cli/admin/peer_select.h"
#include "cli/admin/publish.h"
#include "cli/admin/trust.h"
#include "cli/cmd.h"
#include "cli/local/json_input.h"
#include "cli/local/secret.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/description.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "proto/base/jsontext.h"
#include "proto/base/rfc3339.h"
#include "proto/p2pos/evidence.h"
#include "proto/p2pos/snapshot.h"

static long long number(const json_t *o, const char *key)
{
	return (long long)json_integer_value(json_object_get(o, key));
}

static void print_member(struct cli *c, json_t *r)
{
	const json_t *m = json_object_get(r, "member"), *evidence = json_object_get(m, "evidence"), *a;
	char age[32], rtt[32];
	size_t i;

	out_whole(c, "Member    ", m);
	printf("State     %s\n", out_state(c, out_text(m, "state")));
	if (!roles_is_voting(m))
		printf("Role      %s\n", roles_name(m));
	description_show_tags("Tags      ", json_object_get(m, "tags"));
	description_show_tags("Ungranted ", json_object_get(m, "claimed_tags"));
	printf("Seen      %s (%s)\n", out_text(m, "last_seen_at"), out_age(out_text(m, "last_seen_at"), age));
	if (json_is_object(evidence))
		printf("Evidence  %s at %s\n", out_text(evidence, "kind"), out_text(evidence, "at"));
	printf("RTT       %s\nVia       %s\nAddress   %s\n", out_ms(json_object_get(m, "rtt_ms"), rtt),
		out_text(m, "transport"), out_text(m, "address"));
	json_array_foreach(json_object_get(m, "addresses"), i, a)
		printf("%-10s%s\n", i ? "" : "Addresses", json_string_value(a));
	if (json_is_string(json_object_get(m, "error")))
		printf("Last dial %s\n", out_text(m, "error"));
}

int cmd_member_show(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "member.get", json_pack("{s:s}", "peer", c->argv[0]), 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_member);
}

/* The invitation of the first that has one, or NULL. */
static const char *first_invitation(const json_t *list)
{
	const json_t *p;
	size_t i;

	json_array_foreach(list, i, p)
		if (json_is_string(json_object_get(p, "invitation")))
			return out_text(p, "invitation");
	return NULL;
}

static void print_leaving(struct cli *c, const json_t *list)
{
	char who[OUT_WHO_SIZE];
	const json_t *m;
	size_t i;

	json_array_foreach(list, i, m)
		hint_printf("%s requests to leave the cluster. To confirm: p2posctl member remove %s --admin-key "
			"@admin.key\n",
			out_who(c, m, "peer_id", who), out_text(m, "peer_id"));
}

static void print_removed(const json_t *list)
{
	size_t count = json_array_size(list);

	if (count > 0)
		printf("Not listed: %zu removed server%s that tried to reconnect\n", count, count == 1 ? "" : "s");
}

static void print_accepted(struct cli *c, json_t *r)
{
	char peer[64];

	printf("%s is %s%s\n", out_text(r, "name"), out_peer(c, out_text(r, "peer_id"), peer),
		json_is_true(json_object_get(r, "changed")) ? "" : " already");
}

int cmd_member_accept_name(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "member.accept_name", json_pack("{s:s,s:s}", "name", c->argv[0], "peer", c->argv[1]),
		0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_accepted);
}

/* Returns how many requests have the name of an offline member. */
static size_t print_replacements(struct cli *c, const json_t *requests)
{
	char text[PEER_SELECT_HINT_SIZE], reason[32];
	json_t *list = NULL;
	const json_t *p;
	size_t i, count = 0;

	(void)rpc_try(c, "member.list", NULL, 0, &list, reason); /* only the advice depends on it */
	json_array_foreach (requests, i, p)
		if (peer_select_advise_replacement(json_object_get(list, "members"), out_text(p, "name"), text)) {
			printf("The name %s is taken; %s\n", out_text(p, "name"), text);
			count++;
		}
	json_decref(list);
	return count;
}

static void print_pending(struct cli *c, json_t *r)
{
	static const char *const plain[] = {"PEER|PEER ID", "?FROM|ADDRESS", "?FIRST SEEN", "?TRIES", "^NAME|NODE",
		NULL};
	const char *const invited[] = {"PEER|PEER ID", "^NAME|NODE", "INVITED", "?TAGS", "?FIRST SEEN",
		"?FROM|ADDRESS", roles_heading(json_object_get(r, "pending")), NULL};
	const json_t *list = json_object_get(r, "pending"), *p;
	const char *invitation = first_invitation(list);
	struct out_table *t;
	size_t i;

	print_leaving(c, json_object_get(r, "leaving"));
	print_removed(json_object_get(r, "removed"));
	if (!json_array_size(list)) {
		printf("no pending join requests\n");
		return;
	}
	t = out_table_new(c, invitation ? invited : plain);
	json_array_foreach(list, i, p) {
		char age[32], tries[24];

		snprintf(tries, sizeof(tries), "%lld", number(p, "tries"));
		out_age(out_text(p, "first_seen_at"), age);
		/* In full, terminal or not: this is what the admin compares with the new server's screen. */
		if (invitation)
			out_table_row(t, (const char *const[]){out_text(p, "peer_id"), out_text(p, "name"), out_text(p, "invitation"),
						 out_text(p, "tags"), age, out_text(p, "address"), roles_name(p)});
		else
			out_table_row(t, (const char *const[]){out_text(p, "peer_id"), out_text(p, "address"), age, tries,
						 out_text(p, "name")});
	}
	out_table_print(t);
	if (print_replacements(c, list) == json_array_size(list))
		return;
	if (invitation)
		hint_printf("Approve by invitation: p2posctl member approve --invite %s --admin-key @admin.key\n",
			invitation);
	/* Any server can ask to join under any name, so no ID from this list is offered for pasting. */
	hint_printf(
		"Approve the ID that the server itself shows:\n  p2posctl member approve ID --admin-key @admin.key\n");
}

int cmd_member_pending(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "member.pending", NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_pending);
}

static void print_rejected(struct cli *c, json_t *r)
{
	(void)c;
	printf("Rejected %s. This node ignores its join requests until p2posd restarts.\n", out_text(r, "peer_id"));
}

int cmd_member_reject(struct cli *c)
{
	json_t *ids, *r;
	int code = peer_select_requests(c, &ids);

	if (code)
		return code;
	code = rpc_call(c, "member.reject", json_pack("{s:O}", "peer", json_array_get(ids, 0)), 0, &r);
	json_decref(ids);
	return code ? code : out_result(c, r, CLI_OK, print_rejected);
}

static void print_lost(struct cli *c, const json_t *lost)
{
	const json_t *s;
	char peer[OUT_WHO_SIZE];
	size_t i;

	if (!json_array_size(lost))
		return;
	printf("\nChanges that lost a conflict with another admin's change:\n");
	json_array_foreach(lost, i, s)
		printf("  %s  by %s  %.12s\n", out_text(s, "issued_at"), out_who(c, s, "issuer_peer_id", peer),
			out_text(s, "hash"));
	hint_printf("To reapply: p2posctl member merge %.12s --admin-key @admin.key\n",
		out_text(json_array_get(lost, 0), "hash"));
}

static void print_history(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"N|NO", "ISSUED AT", "MEMBERS", "ISSUER", "?SOURCE", "HASH|SNAPSHOT",
		NULL};
	struct out_table *t = out_table_new(c, headings);
	const json_t *s;
	size_t i;

	json_array_foreach(json_object_get(r, "snapshots"), i, s) {
		char n[24], members[24], peer[OUT_WHO_SIZE];

		snprintf(n, sizeof(n), "%zu%s", i, json_is_true(json_object_get(s, "current")) ? " *" : "");
		snprintf(members, sizeof(members), "%lld", number(s, "members"));
		out_table_row(t, (const char *const[]){n, out_text(s, "issued_at"), members,
					 c->tty ? out_who(c, s, "issuer_peer_id", peer) : out_text(s, "issuer_peer_id"),
					 out_text(s, "source"), out_text(s, "hash")});
	}
	out_table_print(t);
	print_lost(c, json_object_get(r, "lost"));
}

int cmd_member_history(struct cli *c)
{
	const char *limit = cli_value(c, "limit");
	json_t *r;
	int code = rpc_call(
		c, "member.history", limit ? json_pack("{s:o}", "limit", jsontext_from_word(limit)) : NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_history);
}

static void print_export(struct cli *c, json_t *r)
{
	(void)c;
	json_dumpf(json_object_get(r, "snapshot"), stdout, JSON_COMPACT);
	putchar('\n');
}

static int print_line(void *arg, const json_t *list)
{
	(void)arg;
	json_dumpf(list, stdout, JSON_COMPACT);
	putchar('\n');
	return 0;
}

int cmd_member_export(struct cli *c)
{
	json_t *r;
	int code;

	if (cli_given(c, "all"))
		return c->argc ? out_fail(c, CLI_USAGE, "use only one of the two",
			"--all cannot be combined with a hash")
			       : history_each(c, print_line, NULL);
	code = rpc_call(c, "member.export", c->argc ? json_pack("{s:s}", "hash", c->argv[0]) : NULL, 0, &r);
	return code ? code : out_result(c, r, CLI_OK, print_export);
}

/* The file alone, also with --json: it is what `member verify` takes. */
static void print_evidence(struct cli *c, json_t *r)
{
	(void)c;
	json_dumpf(json_object_get(r, "evidence"), stdout, JSON_COMPACT);
	putchar('\n');
}

int cmd_member_evidence(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "member.evidence", c->argc ? json_pack("{s:s}", "hash", c->argv[0]) : NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_evidence);
}

/* ---- verify ---- */

static void print_verdict(struct cli *c, json_t *r)
{
	bool valid = json_is_true(json_object_get(r, "valid"));
	const json_t *s = json_object_get(r, "snapshot"), *issuers = json_object_get(r, "issuers");

	(void)c;
	if (valid && issuers)
		printf("proven: two different snapshots were signed with the timestamp %s, by %s%s%s\n",
			out_text(r, "issued_at"),
			json_string_value(json_array_get(issuers, 0)), json_array_size(issuers) > 1 ? " and " : "",
			json_array_size(issuers) > 1 ? json_string_value(json_array_get(issuers, 1)) : "");
	else if (issuers)
		printf("not proven: %s (%s)\n", out_text(r, "message"), out_text(r, "detail"));
	else if (valid)
		printf("valid%s\n", json_is_false(json_object_get(r, "newer"))
			? ", but not newer than the current snapshot" : "");
	else
		printf("not valid: %s (%s)\n", out_text(r, "message"), out_text(r, "detail"));
	if (json_is_object(s))
		printf("  issued at %s by %s, %lld members\n  hash %s\n", out_text(s, "issued_at"),
			out_text(s, "issuer_peer_id"), number(s, "members"), out_text(s, "hash"));
}

/* On a machine that knows the system's public key and nothing else (features.md N-03). */
static json_t *verify_here(struct bytes text, const struct system_keys *system, const char *cluster)
{
	enum snapshot_reason why = SNAPSHOT_OK;
	struct snapshot s;
	json_t *r, *info = json_null();

	if (snapshot_parse(text, &s, &why) == 0) {
		struct snapshot_rules rules = {.cluster_id = cluster ? cluster : s.cluster_id,
			.system = system_keys_select(system, 0, &s.proof), .source = SNAPSHOT_STORED, .now = cli_now()};

		(void)snapshot_check(&s, &rules, &why);
		info = publish_describe(&s);
		snapshot_deinit(&s);
	}
	r = json_pack("{s:b,s:o}", "valid", why == SNAPSHOT_OK, "snapshot", info);
	if (why != SNAPSHOT_OK) {
		json_object_set_new(r, "detail", json_string(snapshot_reason_name(why)));
		json_object_set_new(r, "message", json_string(snapshot_reason_text(why)));
	}
	return r;
}

static json_t *hash_of(const struct snapshot *s)
{
	char hex[2 * SNAPSHOT_HASH_BYTES + 1];

	return json_string(sodium_bin2hex(hex, sizeof(hex), s->hash, sizeof(s->hash)));
}

/* Two statements for one instant, if that is what the file holds; else NULL. */
static json_t *verify_evidence(struct bytes text, const struct system_keys *system, const char *cluster)
{
	enum snapshot_reason why = SNAPSHOT_OK;
	char at[RFC3339_SIZE], id[PEER_ID_TEXT_SIZE];
	struct evidence e;
	json_t *r;

	if (evidence_parse(text, &e))
		return NULL;
	if (cluster && strcmp(cluster, e.a.cluster_id) != 0)
		why = SNAPSHOT_CLUSTER_MISMATCH;
	else
		(void)evidence_check(&e, system_keys_select(system, 0, &e.a.proof), &why);
	r = json_pack("{s:b,s:s,s:s,s:[s],s:[o,o]}", "valid", why == SNAPSHOT_OK, "kind", "equivocation", "issued_at",
		rfc3339_text(e.a.issued_at, at), "issuers", peer_id_text(&e.a.issuer, id), "hashes", hash_of(&e.a),
		hash_of(&e.b));
	if (!peer_id_eq(&e.a.issuer, &e.b.issuer))
		json_array_append_new(json_object_get(r, "issuers"), json_string(peer_id_text(&e.b.issuer, id)));
	if (why != SNAPSHOT_OK) {
		json_object_set_new(r, "detail", json_string(snapshot_reason_name(why)));
		json_object_set_new(r, "message", json_string(snapshot_reason_text(why)));
	}
	evidence_deinit(&e);
	return r;
}

int cmd_member_verify(struct cli *c)
{
	struct buf text = BUF_WITH_MAX(EVIDENCE_BYTES_MAX);
	const char *pub = cli_value(c, "system-pubkey");
	char flaw[JSON_FLAW_SIZE];
	struct system_keys system;
	json_t *r = NULL, *doc;
	int code = secret_read(c, "the snapshot", c->argv[0], SECRET_PLAIN, &text);

	if (!code && pub && !trust_parse_keys(pub, &system))
		code = out_fail(c, CLI_USAGE,
			"get the key from a node's configuration: p2posctl config get system_pubkey",
			"--system-pubkey: not a valid Ed25519 public key");
	if (!code && pub) {
		r = verify_evidence(buf_bytes(&text), &system, cli_value(c, "cluster"));
		if (!r)
			r = verify_here(buf_bytes(&text), &system, cli_value(c, "cluster"));
	} else if (!code) {
		doc = json_input_parse(buf_bytes(&text), JSON_REJECT_DUPLICATES, NULL);
		code = doc ? rpc_call(c, "member.verify", json_pack("{s:o}", "snapshot", doc), 0, &r)
			   : out_fail(c, CLI_DATAERR, NULL, "%s is not valid JSON%s", c->argv[0],
				     secret_json_flaw(buf_bytes(&text), flaw));
	}
	buf_deinit(&text);
	if (code)
		return code;
	return out_result(c, r, json_is_true(json_object_get(r, "valid")) ? CLI_OK : CLI_DATAERR, print_verdict);
}

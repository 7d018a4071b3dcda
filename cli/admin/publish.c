/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/publish.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cli/admin/dialer.h"
#include "cli/admin/signer.h"
#include "cli/local/secret.h"
#include "proto/base/err.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/membership/authority.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/maddr.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/protocols.h"
#include "proto/rpc/jsonrpc.h"

struct publication {
	struct cli *c;
	const struct snapshot *s;
	struct peer_id admin;         /* of --admin-key */
	struct noise_static identity; /* the admin's, else one for this run alone */
	json_t *pushed, *failed, *warnings;
	const char *unchecked; /* why no node can be asked to check the change; NULL if they can */
	struct rpc_reply refusal; /* of a node's checks; `doc` is NULL without one */
	bool applied, changed, is_confirmed;
	int code;                 /* of the last failure */
	char error[EXCHANGE_ERROR_SIZE + 64];
};

static void failed(struct publication *p, const char *to, int code, const char *reason, const char *error)
{
	struct maddr m;
	struct peer_id id;
	char text[PEER_ID_TEXT_SIZE];
	bool named = !endpoint_parse_single(bytes_str(to), &m) && maddr_split_peer(&m, &id);

	p->code = code;
	snprintf(p->error, sizeof(p->error), "%s", error);
	json_array_append_new(p->failed, json_pack("{s:o,s:s,s:s,s:s}", "peer_id",
		named ? json_string(peer_id_text(&id, text)) : json_null(), "address", to, "reason", reason, "error", error));
}

static int exit_of(int err)
{
	switch (err) {
	case P2P_ERR_INVALID:
	case P2P_ERR_UNSUPPORTED: return CLI_USAGE;
	case P2P_ERR_MISMATCH:
	case P2P_ERR_PROTOCOL: return CLI_PROTOCOL;
	case P2P_ERR_TIMEOUT: return CLI_TEMPFAIL;
	default: return CLI_UNAVAILABLE;
	}
}

/* Does the node hold the snapshot that the change starts from? `expected` may be NULL. */
static bool holds_expected(struct publication *p, const char *to, const char *expected)
{
	struct buf answer = BUF_WITH_MAX(SNAPSHOT_BYTES_MAX + 4096), hash = BUF_INIT;
	struct pull_answer a;
	const char *why;
	int err = dialer_ask(p->c, to, &p->identity, PROTOCOL_MEMBERSHIP, BYTES_NONE, &answer, &why);
	bool same = false;

	/* Without a proof, a node knows only the admin who signed its snapshot. */
	if (err && err != P2P_ERR_TIMEOUT && expected && peer_id_eq(&p->admin, &p->s->issuer))
		err = dialer_ask_as_admin(
			p->c, to, &p->identity, &p->s->proof, PROTOCOL_MEMBERSHIP, BYTES_NONE, &answer, &why);
	if (err && !expected) {
		same = true; /* it does not answer this admin, or not at all: the push will show */
	} else if (err) {
		failed(p, to, exit_of(err), err_name(err), why);
	} else if (pull_answer_parse(buf_bytes(&answer), &a, NULL)) {
		failed(p, to, CLI_PROTOCOL, "protocol", "the response is not a valid snapshot");
	} else {
		if (a.has_snapshot)
			(void)text_hex(&hash, bytes_of(a.snapshot.hash, sizeof(a.snapshot.hash)));
		/* Without a wish it is enough that no other admin was faster. */
		same = expected ? strcasecmp(expected, buf_cstr(&hash)) == 0
				: !a.has_snapshot || !snapshot_is_unaware(p->s, &a.snapshot);
		if (!same && !expected)
			failed(p, to, CLI_TEMPFAIL, "snapshot_stale",
				"base changed: another admin changed the membership after this snapshot was planned");
		else if (!same)
			failed(p, to, CLI_TEMPFAIL, "snapshot_stale",
				"its current snapshot does not match --expect-hash");
		pull_answer_deinit(&a);
	}
	buf_deinit(&answer);
	buf_deinit(&hash);
	return same;
}

static void note_applied(struct publication *p, const char *to, bool changed)
{
	char text[PEER_ID_TEXT_SIZE];
	struct peer_id id;
	struct maddr m;

	p->applied = true;
	p->changed = p->changed || changed;
	if (!endpoint_parse_single(bytes_str(to), &m) && maddr_split_peer(&m, &id))
		json_array_append_new(p->pushed,
			json_pack("{s:s,s:b}", "peer_id", peer_id_text(&id, text), "applied", 1));
}

static void print_push(const struct publication *p, struct buf *out)
{
	struct buf plain = BUF_INIT; /* neither buffer has a maximum */

	(void)push_request_print(&plain, p->s);
	(void)buf_put_str(out, cli_given(p->c, "force") ? "{" : AUTHORITY_ORDERED_PREFIX);
	(void)buf_put(out, bytes_of(plain.data + 1, plain.len - 1));
	buf_deinit(&plain);
}

static void push_to(struct publication *p, const char *to)
{
	struct buf question = BUF_INIT, answer = BUF_WITH_MAX(4096);
	struct push_answer a = {0};
	const char *why;
	int err;

	print_push(p, &question);
	err = dialer_ask(p->c, to, &p->identity, PROTOCOL_MEMBERSHIP_PUSH, buf_bytes(&question), &answer, &why);
	if (err)
		failed(p, to, exit_of(err), err_name(err), why);
	else if (push_answer_parse(buf_bytes(&answer), &a))
		failed(p, to, CLI_PROTOCOL, "protocol", "invalid response");
	else if (!a.applied && strcmp(a.result, PUSH_RESULT_BUSY) == 0)
		failed(p, to, CLI_TEMPFAIL, "busy", a.error);
	else if (!a.applied)
		failed(p, to, CLI_DATAERR, "refused", a.error);
	buf_deinit(&question);
	buf_deinit(&answer);
	if (!err && a.applied)
		note_applied(p, to, strcmp(a.result, PUSH_RESULT_UNCHANGED) != 0);
}

/* The answer to a push does not show whether the node has checked it, which earlier releases do not. */
static void push_unchecked(struct publication *p, const char *to, const char *why)
{
	bool was_changed = p->changed;

	push_to(p, to);
	if (!p->changed || was_changed)
		return;
	json_array_append_new(p->warnings, json_pack("{s:s, s:s+}", "type", "unchecked", "text",
		"the effect of the change on quorum and leases was not reported, because ", why));
}

static bool is_safety_refusal(long code)
{
	return code == RPC_ERR_NO_QUORUM || code == RPC_ERR_WOULD_LOCK_OUT || code == RPC_ERR_LEASES_AT_RISK;
}

static void take_reply(struct publication *p, const char *to, struct rpc_reply *r)
{
	const struct rpc_error_info *info = rpc_error_find(r->code);

	if (r->kind == RPC_REPLY_RESULT) {
		note_applied(p, to, json_is_true(json_object_get(r->result, "changed")));
		p->is_confirmed = p->is_confirmed || json_is_true(json_object_get(r->result, "confirmed"));
		json_array_extend(p->warnings, json_object_get(r->result, "warnings"));
	} else if (r->kind != RPC_REPLY_ERROR) {
		failed(p, to, CLI_PROTOCOL, "protocol", "invalid response");
	} else if (r->code == RPC_ERR_PERMISSION_DENIED) {
		push_unchecked(p, to, "the node does not let a remote admin request that");
	} else if (is_safety_refusal(r->code) && !p->applied) {
		p->refusal = *r;
		return;
	} else {
		failed(p, to, info ? info->exit_code : CLI_FAILED, r->reason, r->message);
	}
	rpc_reply_deinit(r);
}

/* Calls member.publish on the node, so that it checks and orders the change as if it were published there. */
static void publish_checked(struct publication *p, const char *to, const char *expected)
{
	json_t *request = rpc_request_new(1, "member.publish", json_pack("{s:o, s:s*}", "snapshot",
		json_loadb((const char *)p->s->raw.data, p->s->raw.len, 0, NULL), "expect_hash", expected));
	struct buf question = BUF_INIT, answer = BUF_WITH_MAX(RPC_ANSWER_BYTES_MAX);
	struct rpc_reply r;
	const char *why;
	int err;

	(void)rpc_put(&question, request); /* no limit of its own */
	err = dialer_ask_as_admin(p->c, to, &p->identity, &p->s->proof, PROTOCOL_ASK, buf_bytes(&question), &answer,
		&why);
	if (err == P2P_ERR_DENIED)
		push_unchecked(p, to, "the node does not accept the admin proof for requests; it may have expired");
	else if (err == P2P_ERR_UNSUPPORTED)
		push_unchecked(p, to, "the node does not support remote requests");
	else if (err)
		failed(p, to, exit_of(err), err_name(err), why);
	else if (rpc_reply_parse(text_trim(buf_bytes(&answer)), &r))
		failed(p, to, CLI_PROTOCOL, "protocol", "invalid response");
	else
		take_reply(p, to, &r);
	json_decref(request);
	buf_deinit(&question);
	buf_deinit(&answer);
}

static void publish_to(struct publication *p, const char *to, const char *expected)
{
	if (cli_given(p->c, "force"))
		push_to(p, to);
	else if (p->unchecked)
		push_unchecked(p, to, p->unchecked);
	else
		publish_checked(p, to, expected);
}

/* Only the signer may submit a snapshot, and the snapshot carries that admin's proof. */
static const char *find_reason_not_to_check(const struct publication *p)
{
	if (!cli_given(p->c, "admin-key"))
		return "that needs --admin-key";
	return peer_id_eq(&p->admin, &p->s->issuer) ? NULL : "that needs the key that signed the snapshot";
}

static int fail_refused(struct publication *p)
{
	const struct rpc_reply *r = &p->refusal;
	json_t *data = json_copy(r->data);

	json_object_del(data, "reason");
	json_object_del(data, "hint");
	return out_fail_reason(p->c, rpc_error_find(r->code)->exit_code, r->code, rpc_error_find(r->code)->reason,
		"to proceed anyway: --force", data, "%s", r->message);
}

json_t *publish_describe(const struct snapshot *s)
{
	char at[RFC3339_SIZE], id[PEER_ID_TEXT_SIZE], hash[2 * SNAPSHOT_HASH_BYTES + 1];

	return json_pack("{s:s,s:s,s:I,s:s,s:n}", "issued_at", rfc3339_text(s->issued_at, at), "issuer_peer_id",
		peer_id_text(&s->issuer, id), "members", (json_int_t)s->member_count, "hash",
		sodium_bin2hex(hash, sizeof(hash), s->hash, sizeof(s->hash)), "source");
}

static int identify_as_admin(struct cli *c, struct publication *p)
{
	uint8_t text[NOISE_SIGNED_BYTES];
	struct admin admin = {0};
	struct signature sig;
	int code = admin_read_key(c, cli_value(c, "admin-key"), &admin);

	if (!code)
		code = signer_sign(c, &admin, noise_static_prepare(&p->identity, c->rng, text), &sig);
	if (!code)
		noise_static_finish(&p->identity, &admin.public_key, sig.at);
	p->admin = admin.id;
	admin_deinit(&admin);
	return code;
}

static int choose_identity(struct cli *c, struct publication *p)
{
	struct key_pair key;

	if (cli_given(c, "admin-key"))
		return identify_as_admin(c, p);
	if (cli_given(c, "expect-hash"))
		return out_fail(c, CLI_USAGE, "also specify the admin key: --admin-key @FILE",
			"--expect-hash with --to requires the admin key, to query the node's current snapshot");
	key_generate(c->rng, &key);
	noise_static_init(&p->identity, &key, c->rng);
	key_pair_deinit(&key);
	return 0;
}

int publish_straight(struct cli *c, struct bytes text, out_printer *print)
{
	struct publication p = {.c = c, .pushed = json_array(), .failed = json_array(), .warnings = json_array()};
	const char *to, *expected = cli_value(c, "expect-hash");
	/* Only an admin may ask. */
	bool asks = expected || (cli_given(c, "admin-key") && !cli_given(c, "force"));
	enum snapshot_reason why;
	struct snapshot s;
	json_t *r = NULL;
	int code;

	if (snapshot_parse(text_trim(text), &s, &why)) {
		json_decref(p.pushed);
		json_decref(p.failed);
		json_decref(p.warnings);
		return out_fail_error(c, RPC_ERR_SNAPSHOT_REJECTED,
			"sign a draft first: p2posctl member sign DRAFT --admin-key @admin.key",
			json_pack("{s:s}", "detail", snapshot_reason_name(why)), "not a signed snapshot: %s",
			snapshot_reason_text(why));
	}
	p.s = &s;
	code = choose_identity(c, &p);
	if (!code)
		p.unchecked = find_reason_not_to_check(&p);
	/* After a refusal no other node is tried: one that has not noticed a failure yet would accept the change. */
	for (int i = 0; !code && !p.refusal.doc && (to = cli_value_at(c, "to", i)); i++)
		if (!asks || holds_expected(&p, to, expected))
			publish_to(&p, to, p.applied ? NULL : expected);
	noise_static_deinit(&p.identity);
	if (p.refusal.doc) {
		code = fail_refused(&p);
		rpc_reply_deinit(&p.refusal);
	}
	if (!code)
		r = json_pack("{s:b,s:b,s:b,s:s?,s:o,s:O,s:O,s:O}", "changed", p.changed, "applied", p.applied,
			"confirmed", p.is_confirmed, "unconfirmed_because",
			p.is_confirmed ? NULL : "no node has reported a confirmation by the voters", "snapshot",
			publish_describe(&s), "pushed", p.pushed, "failed", p.failed, "warnings", p.warnings);
	snapshot_deinit(&s);
	if (!code && !p.applied) {
		json_decref(r);
		code = out_fail_reason(c, p.code, 0, "publish_failed",
			"check the address, and verify the snapshot: p2posctl member verify @FILE",
			json_pack("{s:O}", "failed", p.failed), "no node accepted the snapshot: %s", p.error);
		r = NULL;
	}
	json_decref(p.pushed);
	json_decref(p.failed);
	json_decref(p.warnings);
	return r ? out_result(c, r, CLI_OK, print) : code;
}

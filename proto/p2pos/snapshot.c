/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot's life and its JSON; snapshot_check.c judges it. */
#include "proto/p2pos/snapshot.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"
#include "proto/p2pos/snapshot_inside.h"

static void free_parts(struct snapshot *s)
{
	free(s->members);
	json_decref(s->description.body);
	json_decref(s->granted);
	buf_deinit(&s->raw);
	buf_deinit(&s->texts);
}

void snapshot_deinit(struct snapshot *s)
{
	if (s->basis)
		free_parts(s->basis);
	free(s->basis);
	free_parts(s);
	*s = (struct snapshot){0};
}

/* The signed text joins members with commas and fields with bars, so ["a,b"] and ["a","b"] would
 * carry the same signature with another N. Control characters serve nobody either. */
static bool is_separable(struct bytes text)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.at[i] == ',' || text.at[i] == '|' || text.at[i] < 0x20 ||
			text.at[i] == 0x7f)
			return false;
	return true;
}

static int compare_texts(const void *a, const void *b)
{
	const struct snapshot_member *x = a, *y = b;
	int order = strcmp(x->text, y->text);

	return order ? order : x->is_non_voting - y->is_non_voting;
}

static int compare_peers(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

/* Entries that name nobody, and further spellings of a peer. */
static size_t count_odd(const struct snapshot *s)
{
	struct peer_id *peers = xcalloc(s->member_count, sizeof(*peers));
	size_t named = 0, odd = 0;

	for (size_t i = 0; i < s->member_count; i++)
		if (!peer_id_is_none(&s->members[i].peer))
			peers[named++] = s->members[i].peer;
	odd = s->member_count - named;
	qsort(peers, named, sizeof(*peers), compare_peers);
	for (size_t i = 1; i < named; i++)
		odd += peer_id_eq(&peers[i - 1], &peers[i]);
	free(peers);
	return odd;
}

static struct snapshot_member read_entry(const char *entry)
{
	struct snapshot_member m = {.text = entry};

	m.is_non_voting = bytes_starts(bytes_str(entry), BYTES_LIT(MEMBER_NON_VOTING));
	if (m.is_non_voting)
		m.text += strlen(MEMBER_NON_VOTING);
	return m;
}

static const char *entry_of(const struct snapshot_member *m)
{
	return m->is_non_voting ? m->text - strlen(MEMBER_NON_VOTING) : m->text;
}

/* With roles, every entry must name another peer, in base58. Then no peer has two roles, and the voters' entries sort
 * before the others. */
static bool has_clear_roles(const struct snapshot *s)
{
	if (s->non_voting_count == 0)
		return true;
	for (size_t i = 0; i < s->member_count; i++)
		if (s->members[i].text[0] != '1')
			return false;
	return s->odd_count == 0;
}

void snapshot_take_texts(struct snapshot *s, struct buf *take_texts, size_t count)
{
	const char *at;
	size_t kept = 0;

	buf_swap(&s->texts, take_texts);
	buf_deinit(take_texts);
	if (!count)
		return;
	s->members = xcalloc(count, sizeof(*s->members));
	at = (const char *)s->texts.data;
	for (size_t i = 0; i < count; i++, at += strlen(at) + 1)
		s->members[i] = read_entry(at);
	assert((const uint8_t *)at == s->texts.data + s->texts.len); /* as many as were counted */
	qsort(s->members, count, sizeof(*s->members), compare_texts);
	for (size_t i = 0; i < count; i++)
		if (!kept || compare_texts(&s->members[kept - 1], &s->members[i]) != 0)
			s->members[kept++] = s->members[i];
	s->member_count = kept;
	for (size_t i = 0; i < kept; i++) {
		s->non_voting_count += s->members[i].is_non_voting;
		if (peer_id_parse(bytes_str(s->members[i].text), &s->members[i].peer))
			s->members[i].peer = PEER_ID_NONE;
	}
	s->odd_count = count_odd(s);
}

static enum snapshot_reason read_members(const json_t *array, struct snapshot *s)
{
	struct buf texts = BUF_WITH_MAX(SNAPSHOT_BYTES_MAX);
	enum snapshot_reason bad = SNAPSHOT_OK;
	const json_t *v;
	size_t i, count = 0;

	if (!array || json_is_null(array))
		return SNAPSHOT_OK; /* missing: members_empty when it is checked */
	if (!json_is_array(array))
		return SNAPSHOT_FIELD_INVALID;
	json_array_foreach(array, i, v) {
		struct bytes text = bytes_of(json_string_value(v), json_string_length(v));

		text = text_trim(text);
		if (!json_is_string(v))
			bad = SNAPSHOT_FIELD_INVALID;
		else if (text.len > SNAPSHOT_MEMBER_TEXT_MAX || !is_separable(text))
			bad = SNAPSHOT_MEMBER_INVALID;
		else if (text.len && (buf_put(&texts, text) || buf_put_u8(&texts, '\0')))
			bad = SNAPSHOT_TOO_LARGE;
		if (bad != SNAPSHOT_OK) {
			buf_deinit(&texts);
			return bad;
		}
		count += text.len != 0;
	}
	snapshot_take_texts(s, &texts, count);
	if (!has_clear_roles(s))
		return SNAPSHOT_MEMBER_INVALID;
	return s->member_count > MEMBERS_MAX ? SNAPSHOT_MEMBERS_TOO_MANY : SNAPSHOT_OK;
}

static enum snapshot_reason read_fields(const json_t *o, struct snapshot *s)
{
	const json_t *proof = json_object_get(o, "admin_proof"), *reset = json_object_get(o, "reset"),
		     *chain = json_object_get(o, "chain");

	if (!json_is_object(o) || message_cluster_id(o, s->cluster_id) ||
		message_time(o, "issued_at", &s->issued_at) ||
		message_peer(o, "issuer_peer_id", &s->issuer) || message_signature(o, &s->sig))
		return SNAPSHOT_FIELD_INVALID;
	if (proof && !json_is_null(proof) && admin_proof_from_json(proof, &s->proof))
		return SNAPSHOT_FIELD_INVALID;
	if (reset && !json_is_null(reset) && reset_from_json(reset, &s->reset))
		return SNAPSHOT_FIELD_INVALID;
	if (chain)
		(void)chain_from_json(chain, &s->chain); /* what is no chain is no reason to refuse the list */
	snapshot_read_description(o, s);
	return read_members(json_object_get(o, "members"), s);
}

static enum snapshot_reason read_basis(const json_t *o, struct snapshot *s)
{
	enum snapshot_reason reason;

	if (!o || !admin_proof_is_limited(&s->proof))
		return SNAPSHOT_OK;
	s->basis = xmalloc(sizeof(*s->basis));
	*s->basis = (struct snapshot){.issued_at = WALL_ZERO, .proof = ADMIN_PROOF_EMPTY};
	reason = read_fields(o, s->basis);
	if (reason != SNAPSHOT_OK)
		return reason;
	s->basis->reset = (struct reset){0};
	s->basis->chain = (struct chain){0};
	snapshot_hash(s->basis);
	return s->member_count + s->basis->member_count > SNAPSHOT_WITH_BASIS_MAX ? SNAPSHOT_TOO_LARGE : SNAPSHOT_OK;
}

/* Everything but `raw`. On failure nothing is owned. */
static int from_json(const json_t *o, struct snapshot *ret, enum snapshot_reason *reason)
{
	struct snapshot s = {.issued_at = WALL_ZERO, .proof = ADMIN_PROOF_EMPTY};
	json_t *kept = json_object_get(o, "kept");

	*reason = read_fields(o, &s);
	if (*reason == SNAPSHOT_OK)
		*reason = read_basis(json_object_get(o, "basis"), &s);
	if (*reason != SNAPSHOT_OK) {
		snapshot_deinit(&s);
		return *reason == SNAPSHOT_TOO_LARGE || *reason == SNAPSHOT_MEMBERS_TOO_MANY
			? P2P_ERR_TOO_LARGE
			: P2P_ERR_INVALID;
	}
	snapshot_hash(&s);
	snapshot_resolve_description(&s, description_is_valid(kept) ? kept : NULL);
	*ret = s;
	return 0;
}

int snapshot_parse(struct bytes json, struct snapshot *ret, enum snapshot_reason *ret_reason)
{
	enum snapshot_reason reason = SNAPSHOT_MALFORMED;
	json_t *o;
	int err = message_load(json, &SNAPSHOT_LIMITS, &o);

	if (!err) {
		err = from_json(o, ret, &reason);
		json_decref(o);
	} else if (err == P2P_ERR_TOO_LARGE) {
		reason = SNAPSHOT_TOO_LARGE;
	}
	if (!err)
		(void)buf_put(&ret->raw, json); /* no limit of its own; the scanner saw its size */
	if (ret_reason)
		*ret_reason = reason;
	return err;
}

static int append_dump(const char *text, size_t len, void *out)
{
	return buf_put(out, bytes_of(text, len)) ? -1 : 0;
}

int snapshot_from_json(const struct json_t *o, struct snapshot *ret,
	enum snapshot_reason *ret_reason)
{
	enum snapshot_reason reason;
	struct snapshot s;
	int err = from_json(o, &s, &reason);

	if (!err) {
		s.raw.max = SNAPSHOT_BYTES_MAX;
		if (json_dump_callback(o, append_dump, &s.raw, JSON_COMPACT)) {
			snapshot_deinit(&s);
			reason = SNAPSHOT_TOO_LARGE;
			err = P2P_ERR_TOO_LARGE;
		}
	}
	if (!err)
		*ret = s;
	if (ret_reason)
		*ret_reason = reason;
	return err;
}

/* Appends the entries in byte order, with commas between them. */
static int put_entries(struct buf *out, const struct snapshot *s, int (*put)(struct buf *, struct bytes))
{
	size_t count = 0;
	int err = 0;

	for (int non_voting = 0; non_voting <= 1; non_voting++)
		for (size_t i = 0; !err && i < s->member_count; i++) {
			if (s->members[i].is_non_voting != non_voting)
				continue;
			if (count++)
				err = buf_put_u8(out, ',');
			if (!err)
				err = put(out, bytes_str(entry_of(&s->members[i])));
		}
	return err;
}

static bool print_statement(struct buf *out, const struct snapshot *s)
{
	return !buf_put_str(out, "\"cluster_id\":") && !message_put_string(out, bytes_str(s->cluster_id)) &&
	       !buf_put_str(out, ",\"issued_at\":") && !message_put_time(out, s->issued_at) &&
	       !buf_put_str(out, ",\"issuer_peer_id\":") && !message_put_peer(out, &s->issuer) &&
	       !buf_put_str(out, ",\"members\":[") && !put_entries(out, s, message_put_string) &&
	       !buf_put_str(out, "],\"admin_proof\":") && !admin_proof_print(out, &s->proof);
}

/* The signature comes first here. A node that finds the text of its own snapshot in a response does not parse it. */
static bool print_basis(struct buf *out, const struct snapshot *basis)
{
	return !buf_put_str(out, ",\"basis\":{\"sig\":") && !message_put_signature(out, &basis->sig) &&
	       !buf_put_u8(out, ',') && print_statement(out, basis) && snapshot_print_description(out, basis) &&
	       !buf_put_u8(out, '}');
}

int snapshot_print(struct buf *out, const struct snapshot *s)
{
	size_t start = out->len;

	if (!buf_put_u8(out, '{') && print_statement(out, s) &&
		!buf_put_str(out, ",\"sig\":") && !message_put_signature(out, &s->sig) &&
		(!s->basis || print_basis(out, s->basis)) &&
		(!s->reset.number ||
			(!buf_put_str(out, ",\"reset\":") && !reset_print(out, &s->reset))) &&
		(!s->chain.is_given ||
			(!buf_put_str(out, ",\"chain\":") && !chain_print(out, &s->chain))) &&
		snapshot_print_description(out, s) && !buf_put_u8(out, '}'))
		return 0;
	buf_truncate(out, start);
	return P2P_ERR_TOO_LARGE;
}

int snapshot_print_again(struct snapshot *s)
{
	struct buf raw = BUF_WITH_MAX(SNAPSHOT_BYTES_MAX - 1); /* and a newline */
	int err = snapshot_print(&raw, s);

	if (!err && s->granted && !snapshot_text_fits(buf_bytes(&raw)))
		err = P2P_ERR_TOO_LARGE;
	if (!err)
		buf_swap(&s->raw, &raw);
	buf_deinit(&raw);
	return err;
}

int snapshot_put_reset(struct snapshot *s, const struct reset *r)
{
	struct reset old = s->reset;
	int err;

	assert(r->number > 0);
	s->reset = *r;
	err = snapshot_print_again(s);
	if (err)
		s->reset = old;
	return err;
}

int snapshot_put_chain(struct snapshot *s, const struct chain *ch)
{
	struct chain old = s->chain;
	int err;

	s->chain = *ch;
	err = snapshot_print_again(s);
	if (err)
		s->chain = old;
	return err;
}

int snapshot_signed_text(struct buf *out, const struct snapshot *s)
{
	char time[RFC3339_SIZE], issuer[PEER_ID_TEXT_SIZE];
	size_t start = out->len;
	int err = buf_printf(out, "%s|%s|%s|", s->cluster_id, rfc3339_text(s->issued_at, time),
		peer_id_is_none(&s->issuer) ? "" : peer_id_text(&s->issuer, issuer));

	if (!err)
		err = put_entries(out, s, buf_put);
	if (!err && s->basis)
		err = buf_put_u8(out, '|');
	if (!err && s->basis)
		err = text_hex(out, bytes_of(s->basis->hash, sizeof(s->basis->hash)));
	if (err)
		buf_truncate(out, start);
	return err;
}

void snapshot_hash(struct snapshot *s)
{
	struct buf text = BUF_INIT;

	(void)snapshot_signed_text(&text, s); /* the buffer has no limit of its own */
	crypto_hash_sha256(s->hash, text.data, text.len);
	buf_deinit(&text);
}

static int search_text(const void *key, const void *entry)
{
	return strcmp(key, ((const struct snapshot_member *)entry)->text);
}

static const struct snapshot_member *find_member(const struct snapshot *s, const struct peer_id *peer)
{
	const struct snapshot_member *m;
	char text[PEER_ID_TEXT_SIZE];

	if (peer_id_is_none(peer) || !s->member_count)
		return NULL;
	m = bsearch(peer_id_text(peer, text), s->members, s->member_count, sizeof(*s->members), search_text);
	for (size_t i = 0; !m && i < s->member_count; i++)
		if (peer_id_eq(&s->members[i].peer, peer))
			m = &s->members[i];
	return m;
}

bool snapshot_has_member(const struct snapshot *s, const struct peer_id *peer)
{
	return find_member(s, peer) != NULL;
}

bool snapshot_is_voter(const struct snapshot *s, const struct peer_id *peer)
{
	const struct snapshot_member *m = find_member(s, peer);

	return m && !m->is_non_voting;
}

bool snapshot_has_same_voters(const struct snapshot *a, const struct snapshot *b)
{
	size_t k = 0;

	if (snapshot_voter_count(a) != snapshot_voter_count(b))
		return false;
	for (size_t i = 0; i < a->member_count; i++) {
		if (a->members[i].is_non_voting)
			continue;
		while (b->members[k].is_non_voting)
			k++;
		if (strcmp(a->members[i].text, b->members[k++].text) != 0)
			return false;
	}
	return true;
}

const struct snapshot *snapshot_basis(const struct snapshot *s)
{
	return s->basis ? s->basis : s;
}

static struct snapshot *copy_statement(const struct snapshot *s)
{
	struct snapshot *copy = xmalloc(sizeof(*copy));
	struct buf texts = BUF_INIT;

	*copy = (struct snapshot){.issued_at = s->issued_at, .issuer = s->issuer, .proof = s->proof, .sig = s->sig};
	memcpy(copy->cluster_id, s->cluster_id, sizeof(s->cluster_id));
	copy->description = (struct signed_description){json_incref(s->description.body), s->description.sig};
	for (size_t i = 0; i < s->member_count; i++) {
		(void)buf_put_str(&texts, entry_of(&s->members[i])); /* no limit */
		(void)buf_put_u8(&texts, '\0');
	}
	snapshot_take_texts(copy, &texts, s->member_count);
	snapshot_hash(copy);
	return copy;
}

enum snapshot_reason snapshot_put_basis(struct snapshot *s, const struct snapshot *base)
{
	assert(!s->basis && s->raw.len == 0);
	if (!admin_proof_is_limited(&s->proof))
		return SNAPSHOT_OK;
	if (!base || !snapshot_has_same_voters(s, base))
		return SNAPSHOT_PROOF_LIMITED;
	if (s->member_count + snapshot_basis(base)->member_count > SNAPSHOT_WITH_BASIS_MAX)
		return SNAPSHOT_TOO_LARGE;
	s->basis = copy_statement(snapshot_basis(base));
	snapshot_hash(s);
	return SNAPSHOT_OK;
}

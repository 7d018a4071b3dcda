/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/invite.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

#define ID_BYTES       ((INVITE_ID_SIZE - 1) / 2)
#define COMPARISON_BYTES_MAX 1024 /* a longer message is of another kind, and need not be parsed to see that */
#define DIGEST_DIGITS  16
#define NON_VOTING_USES "non_voting_uses"

void invite_deinit(struct invite *i)
{
	free(i->requests);
	*i = (struct invite){0};
}

void invite_copy(struct invite *ret, const struct invite *from)
{
	*ret = *from;
	ret->requests = from->request_count ? xcalloc(from->request_count, sizeof(*ret->requests)) : NULL;
	if (from->request_count)
		memcpy(ret->requests, from->requests, from->request_count * sizeof(*ret->requests));
}

/* ---- tags ---- */

bool invite_tag_next(struct bytes *text, struct metadata_tag *ret)
{
	size_t name = 0, len = 0;

	if (text->len == 0)
		return false;
	while (name < text->len && text->at[name] != '=')
		name++;
	while (len < text->len && text->at[len] != ',')
		len++;
	ret->key = bytes_head(*text, name);
	ret->value = name < len ? bytes_of(text->at + name + 1, len - name - 1) : BYTES_NONE;
	*text = bytes_from(*text, len < text->len ? len + 1 : len);
	return true;
}

static bool is_plain(struct bytes value)
{
	for (size_t i = 0; i < value.len; i++) {
		uint8_t c = value.at[i];

		if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
			    (c && strchr("._-:/@+", c))))
			return false;
	}
	return value.len > 0;
}

bool invite_tags_are_valid(struct bytes text)
{
	struct metadata so_far = {0};
	struct metadata_tag t;

	if (text.len >= INVITE_TAGS_SIZE || (text.len && text.at[text.len - 1] == ','))
		return false;
	while (invite_tag_next(&text, &t)) {
		if (!is_plain(t.value) || !metadata_tag_is_valid(&t) || !metadata_can_add_tag(&so_far, &t))
			return false;
		so_far.tags[so_far.tag_count++] = t;
	}
	return true;
}

/* ---- signing ---- */

char *invite_id(const struct key_public *key, char *to)
{
	for (size_t i = 0; i < ID_BYTES; i++)
		(void)snprintf(to + 2 * i, 3, "%02x", key->at[i]);
	return to;
}

static int put_key(struct buf *out, const struct key_public *key)
{
	char text[KEY_TEXT_SIZE];

	return buf_put_str(out, key_public_text(key, text));
}

static void invite_text(struct buf *out, const struct invite *i)
{
	char from[RFC3339_SIZE], until[RFC3339_SIZE], by[PEER_ID_TEXT_SIZE];

	(void)buf_printf(out, "p2pos/invite|%s|", i->cluster_id); /* cannot fail: the buffer has no size limit */
	(void)put_key(out, &i->key);
	(void)buf_printf(out, "|%s|%s|%u|%s|%s", rfc3339_text(i->from, from), rfc3339_text(i->until, until), i->uses,
		peer_id_text(&i->by, by), i->tags);
	if (i->is_non_voting) /* tags contain no bar */
		(void)buf_put_str(out, "|non-voting");
}

static void put_request_text(struct buf *out, const char *cluster_id, const struct invite_request *k)
{
	char peer[PEER_ID_TEXT_SIZE], at[RFC3339_SIZE];

	(void)buf_printf(
		out, "p2pos/knock|%s|%s|%s", cluster_id, peer_id_text(&k->peer, peer), rfc3339_text(k->at, at));
}

static bool is_in_bounds(const struct invite *i)
{
	return cluster_id_is_valid(bytes_str(i->cluster_id)) && !wall_is_zero(i->from) &&
	       wall_cmp(i->until, i->from) > 0 && i->until.sec - i->from.sec <= INVITE_SEC_MAX && i->uses > 0 &&
	       i->uses <= INVITE_USES_MAX && invite_tags_are_valid(bytes_str(i->tags));
}

int invite_sign(struct invite *i, const struct key_pair *k)
{
	struct buf text = BUF_INIT;

	if (!is_in_bounds(i))
		return P2P_ERR_INVALID;
	key_pair_peer_id(k, &i->by);
	invite_text(&text, i);
	signature_make(k, buf_bytes(&text), &i->sig);
	buf_deinit(&text);
	return 0;
}

int invite_verify(const struct invite *i)
{
	struct buf text = BUF_INIT;
	int err;

	if (!is_in_bounds(i) || peer_id_is_none(&i->by))
		return P2P_ERR_INVALID;
	invite_text(&text, i);
	err = signature_verify_peer(&i->by, buf_bytes(&text), &i->sig);
	buf_deinit(&text);
	return err ? P2P_ERR_SIGNATURE : 0;
}

int invite_request_sign(struct invite *i, const struct peer_id *peer, wall_t at, const struct key_pair *secret)
{
	struct invite_request k = {.peer = *peer, .at = at};
	struct buf text = BUF_INIT;

	if (i->request_count == INVITE_REQUESTS_MAX)
		return P2P_ERR_FULL;
	put_request_text(&text, i->cluster_id, &k);
	signature_make(secret, buf_bytes(&text), &k.sig);
	buf_deinit(&text);
	i->requests = xrealloc(i->requests, (i->request_count + 1) * sizeof(*i->requests));
	i->requests[i->request_count++] = k;
	return 0;
}

int invite_request_verify(const struct invite *i, const struct invite_request *k)
{
	struct buf text = BUF_INIT;
	int err;

	put_request_text(&text, i->cluster_id, k);
	err = signature_verify(&i->key, buf_bytes(&text), &k->sig);
	buf_deinit(&text);
	return err;
}

/* ---- encoding ---- */

static int put_request(struct buf *out, const struct invite_request *k)
{
	return buf_put_str(out, "{\"peer_id\":") || message_put_peer(out, &k->peer) || buf_put_str(out, ",\"at\":") ||
			       message_put_time(out, k->at) || buf_put_str(out, ",\"sig\":") ||
			       message_put_signature(out, &k->sig) ||
			       (k->name[0] && buf_printf(out, ",\"name\":\"%s\"", k->name)) ||
			       buf_put_str(out, k->admitted ? ",\"admitted\":true}" : "}")
		       ? P2P_ERR_TOO_LARGE
		       : 0;
}

static int put_statement(struct buf *out, const struct invite *i)
{
	return buf_printf(out, "{\"cluster_id\":\"%s\",\"key\":\"", i->cluster_id) || put_key(out, &i->key) ||
			       buf_put_str(out, "\",\"from\":") || message_put_time(out, i->from) ||
			       buf_put_str(out, ",\"until\":") || message_put_time(out, i->until) ||
			       buf_printf(out, ",\"%s\":%u", i->is_non_voting ? NON_VOTING_USES : "uses", i->uses) ||
			       (i->tags[0] && buf_printf(out, ",\"tags\":\"%s\"", i->tags)) ||
			       buf_put_str(out, ",\"by\":") || message_put_peer(out, &i->by) ||
			       buf_put_str(out, ",\"sig\":") || message_put_signature(out, &i->sig) ||
			       (i->revoked && buf_put_str(out, ",\"revoked\":true"))
		       ? P2P_ERR_TOO_LARGE
		       : 0;
}

int invite_print(struct buf *out, const struct invite *i)
{
	size_t start = out->len;
	int err = put_statement(out, i);

	if (!err && i->request_count)
		err = buf_put_str(out, ",\"knocks\":[");
	for (size_t k = 0; !err && k < i->request_count; k++)
		err = (k && buf_put_u8(out, ',')) || put_request(out, &i->requests[k]) ? P2P_ERR_TOO_LARGE : 0;
	if (!err)
		err = buf_put_str(out, i->request_count ? "]}" : "}");
	if (err)
		buf_truncate(out, start);
	return err;
}

int invite_list_print(struct buf *out, const struct invite *const *at, size_t count)
{
	size_t start = out->len;
	int err = buf_put_str(out, "{\"invites\":[");

	for (size_t i = 0; !err && i < count; i++)
		err = (i && buf_put_u8(out, ',')) || invite_print(out, at[i]) ? P2P_ERR_TOO_LARGE : 0;
	if (!err)
		err = buf_put_str(out, "]}\n");
	if (err)
		buf_truncate(out, start);
	return err;
}

/* ---- parsing ---- */

static int read_request(const json_t *o, struct invite_request *k)
{
	struct bytes name;

	if (message_text(o, "name", JSON_TEXT_MAX, &name))
		return P2P_ERR_INVALID;
	if (metadata_name_is_valid(name))
		(void)text_copy(k->name, sizeof(k->name), name); /* its length was checked */
	return message_peer(o, "peer_id", &k->peer) || peer_id_is_none(&k->peer) || message_time(o, "at", &k->at) ||
			       wall_is_zero(k->at) || message_signature(o, &k->sig) ||
			       message_bool(o, "admitted", false, &k->admitted)
		       ? P2P_ERR_INVALID
		       : 0;
}

static int read_requests(const json_t *list, struct invite *i)
{
	size_t count = json_array_size(list);

	if (!list || json_is_null(list))
		return 0;
	if (!json_is_array(list) || count > INVITE_REQUESTS_MAX)
		return P2P_ERR_INVALID;
	i->requests = count ? xcalloc(count, sizeof(*i->requests)) : NULL;
	for (; i->request_count < count; i->request_count++)
		if (read_request(json_array_get(list, i->request_count), &i->requests[i->request_count]))
			return P2P_ERR_INVALID;
	return 0;
}

static int read_statement(const json_t *o, struct invite *i)
{
	bool is_non_voting = json_object_get(o, NON_VOTING_USES) != NULL;
	const json_t *uses = json_object_get(o, is_non_voting ? NON_VOTING_USES : "uses");
	struct bytes key, tags;

	if (message_cluster_id(o, i->cluster_id) || message_text(o, "key", JSON_TEXT_MAX, &key) ||
		key_public_parse_text(key, &i->key) || message_time(o, "from", &i->from) ||
		message_time(o, "until", &i->until) || !json_is_integer(uses) || json_integer_value(uses) < 1 ||
		json_integer_value(uses) > INVITE_USES_MAX ||
		message_text(o, "tags", INVITE_TAGS_SIZE - 1, &tags) || !invite_tags_are_valid(tags) ||
		message_peer(o, "by", &i->by) || message_signature(o, &i->sig) ||
		message_bool(o, "revoked", false, &i->revoked))
		return P2P_ERR_INVALID;
	i->is_non_voting = is_non_voting;
	i->uses = (unsigned)json_integer_value(uses);
	(void)text_copy(i->tags, sizeof(i->tags), tags); /* its length was checked */
	return is_in_bounds(i) ? 0 : P2P_ERR_INVALID;
}

int invite_from_json(const json_t *o, struct invite *ret)
{
	struct invite i = {0};
	int err = json_is_object(o) ? read_statement(o, &i) : P2P_ERR_INVALID;

	if (!err)
		err = read_requests(json_object_get(o, "knocks"), &i);
	if (err)
		invite_deinit(&i);
	else
		*ret = i;
	return err;
}

void invite_list_deinit(struct invite_list *l)
{
	for (size_t i = 0; i < l->count; i++)
		invite_deinit(&l->at[i]);
	free(l->at);
	*l = (struct invite_list){0};
}

int invite_list_parse(struct bytes json, struct invite_list *ret)
{
	struct invite_list l = {0};
	const json_t *list;
	json_t *o;
	int err = message_load(json, &INVITE_TABLE_LIMITS, &o);

	if (err)
		return err;
	list = json_object_get(o, "invites");
	err = json_is_array(list) ? 0 : P2P_ERR_INVALID;
	if (!err)
		l.at = xcalloc(json_array_size(list) + 1, sizeof(*l.at));
	while (!err && l.count < json_array_size(list)) {
		err = invite_from_json(json_array_get(list, l.count), &l.at[l.count]);
		l.count += !err;
	}
	json_decref(o);
	if (err)
		invite_list_deinit(&l);
	else
		*ret = l;
	return err;
}

int invite_comparison_print(struct buf *out, const struct invite_comparison *c)
{
	return buf_printf(out, "{\"invites\":[],\"digest\":\"%016" PRIx64 "\",\"final\":%s}", c->digest,
		c->is_final ? "true" : "false");
}

int invite_comparison_parse(struct bytes json, struct invite_comparison *ret)
{
	const char *digest;
	bool is_final;
	json_t *o;
	int err;

	if (json.len > COMPARISON_BYTES_MAX)
		return P2P_ERR_TOO_LARGE;
	err = message_load(json, &INVITES_LIMITS, &o);
	if (err)
		return err;
	digest = json_string_value(json_object_get(o, "digest"));
	if (digest && strspn(digest, "0123456789abcdef") == DIGEST_DIGITS && !digest[DIGEST_DIGITS] &&
		message_bool(o, "final", false, &is_final) == 0)
		*ret = (struct invite_comparison){.digest = number_first_unsigned(digest, 16), .is_final = is_final};
	else
		err = P2P_ERR_INVALID;
	json_decref(o);
	return err;
}

int invite_guest_print(struct buf *out, const struct invite *i, const char *system_keys)
{
	if (buf_put_str(out, "{\"invites\":[") || invite_print(out, i))
		return P2P_ERR_TOO_LARGE;
	return buf_printf(out, "],\"system_pubkey\":\"%s\"}\n", system_keys);
}

bool invite_guest_lacks_key(struct bytes json, const struct key_public *key)
{
	char text[KEY_TEXT_SIZE];
	const char *stated;
	bool is_lacking;
	json_t *o;

	if (!key || message_load(json, &INVITES_LIMITS, &o))
		return false;
	stated = json_string_value(json_object_get(o, "system_pubkey"));
	is_lacking = stated && *stated && !strstr(stated, key_public_text(key, text));
	json_decref(o);
	return is_lacking;
}

int invite_name_print(struct buf *out, struct bytes name)
{
	if (buf_put_str(out, "{\"invites\":[],\"name\":") || message_put_string(out, name) || buf_put_u8(out, '}'))
		return P2P_ERR_TOO_LARGE;
	return 0;
}

int invite_name_parse(struct bytes json, char ret[NODE_NAME_SIZE])
{
	struct bytes name;
	json_t *o;
	int err = message_load(json, &INVITES_LIMITS, &o);

	if (err)
		return err;
	if (message_text(o, "name", NODE_NAME_SIZE - 1, &name) || !metadata_name_is_valid(name))
		err = P2P_ERR_INVALID;
	else
		(void)text_copy(ret, NODE_NAME_SIZE, name); /* its length was checked */
	json_decref(o);
	return err;
}

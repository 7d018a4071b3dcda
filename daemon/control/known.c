/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/known.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/control/peer_names.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"
#include "proto/base/text.h"
#include "proto/messages/group.h"
#include "proto/p2pos/short_id.h"
#include "proto/service/registry/registry.h"

#define WORD_BYTES_MAX 4096 /* a longer word means no peer */

static void add(struct known *k, const struct peer_id *peer)
{
	struct known_peer *p;

	if (peer_id_is_none(peer))
		return;
	if (k->count == k->cap) {
		k->cap = k->cap ? 2 * k->cap : 64;
		k->others = xrealloc(k->others, k->cap * sizeof(*k->others));
	}
	p = &k->others[k->count++];
	p->peer = *peer;
	(void)peer_id_text(peer, p->base58);
}

static int by_text(const void *a, const void *b)
{
	const struct known_peer *x = a, *y = b;

	return strcmp(x->base58, y->base58);
}

/* Members are found by the texts of the snapshot; one that is spelled otherwise there is added in base58. */
static void add_respelled(struct known *k)
{
	struct short_id after = {.head = BYTES_LIT("R")}; /* base58 begins with 1 or Qm */
	size_t i = k->held ? short_id_first(&after, &k->held->members[0].text, k->held->member_count,
				     sizeof(k->held->members[0]))
			   : 0;

	for (; k->held && i < k->held->member_count; i++)
		add(k, &k->held->members[i].peer);
}

void known_init(struct known *k, const struct control_node *n)
{
	struct swarm_conn conn;
	struct join_request knock;
	struct peer_id self;

	*k = (struct known){.node = n, .held = core_snapshot(n->core)};
	key_pair_peer_id(n->identity, &self);
	add(k, &self);
	add_respelled(k);
	for (uint64_t id = n->swarm ? swarm_next(n->swarm, 0) : 0; id; id = swarm_next(n->swarm, id))
		if (swarm_get(n->swarm, id, &conn) && conn.is_up)
			add(k, &conn.peer);
	for (size_t i = 0; core_pending_at(n->core, i, &knock); i++)
		add(k, &knock.peer);
	qsort(k->others, k->count, sizeof(*k->others), by_text);
	for (size_t i = 0; i < k->count; i++)
		k->others[i].text = k->others[i].base58;
}

void known_deinit(struct known *k)
{
	free(k->others);
}

static size_t collect(const struct peer_id *peer, struct peer_id *ret, size_t count, size_t max)
{
	for (size_t i = 0; i < count; i++)
		if (peer_id_eq(&ret[i], peer))
			return count;
	if (count < max && !peer_id_is_none(peer))
		ret[count++] = *peer;
	return count;
}

size_t known_find(const struct known *k, const char *typed, struct peer_id *ret, size_t max)
{
	size_t members = k->held ? k->held->member_count : 0, count = 0, i;
	const struct snapshot_member *m = members ? k->held->members : NULL;
	struct short_id s;

	if (short_id_parse(bytes_str(typed), &s))
		return 0;
	for (i = m ? short_id_first(&s, &m->text, members, sizeof(*m)) : 0; i < members && count < max &&
		bytes_starts(bytes_str(m[i].text), s.head); i++)
		if (short_id_fits(&s, m[i].text))
			count = collect(&m[i].peer, ret, count, max);
	for (i = short_id_first(&s, &k->others->text, k->count, sizeof(*k->others)); i < k->count && count < max &&
		bytes_starts(bytes_str(k->others[i].text), s.head); i++)
		if (short_id_fits(&s, k->others[i].text))
			count = collect(&k->others[i].peer, ret, count, max);
	return count;
}

const char *known_names(const struct peer_id *found, size_t count, char *to)
{
	char id[PEER_ID_TEXT_SIZE];
	size_t len = 0;

	to[0] = '\0';
	for (size_t i = 0; i < count; i++)
		len += (size_t)snprintf(to + len, KNOWN_NAMES_SIZE - len, "%s%s", i ? ", " : "", peer_id_text(&found[i], id));
	return to;
}

int known_parse(const char *typed, struct peer_id *ret)
{
	struct bytes word;

	return strlen(typed) > WORD_BYTES_MAX || plain_word(bytes_str(typed), &word) || peer_id_parse(word, ret)
		       ? P2P_ERR_INVALID
		       : 0;
}

/* ---- names and selectors ---- */

#define ID_BEGINNING "12D3KooW"
#define NEAREST_MAX  3
#define SELECTED_MAX (8 * MEMBERS_MAX) /* the selectors of a list times the members; more are refused */

static void choose_id(const struct known *k, const char *typed, struct known_choice *ret)
{
	struct peer_id found[KNOWN_CANDIDATES_MAX];

	if (known_parse(typed, &found[0]) == 0)
		ret->count = 1;
	else if (strlen(typed) >= SHORT_ID_HEAD_MIN)
		ret->count = known_find(k, typed, found, KNOWN_CANDIDATES_MAX);
	memcpy(ret->peers, found, ret->count * sizeof(found[0]));
}

static void check_contested(const struct control_node *n, struct known_choice *ch)
{
	const char *label = ch->count == 1 ? core_name(n->core, &ch->peers[0]) : NULL;

	ch->is_contested = label && strchr(label, '?') != NULL;
	if (ch->is_contested) /* then it has an owner */
		(void)core_name_owner(n->core, bytes_of(label, strlen(label) - 1), loop_wall(n->loop), &ch->owner);
}

static void choose_name(const struct known *k, struct bytes name, struct known_choice *ret)
{
	ret->count = core_named(k->node->core, name, ret->peers, KNOWN_CANDIDATES_MAX);
	check_contested(k->node, ret);
}

static void choose_short_name(const struct known *k, struct bytes word, struct known_choice *ret)
{
	ret->count = core_short_named(k->node->core, word, loop_wall(k->node->loop), ret->peers, KNOWN_CANDIDATES_MAX);
	check_contested(k->node, ret);
}

static bool claims_tag(const struct known *k, const struct peer_id *peer, struct metadata_tag tag)
{
	struct metadata card;

	if (!core_metadata(k->node->core, peer, &card))
		return false;
	for (size_t i = 0; i < card.tag_count; i++)
		if (bytes_eq(card.tags[i].key, tag.key) && bytes_eq(card.tags[i].value, tag.value))
			return description_is_undecided(k->held->granted, peer, tag);
	return false;
}

static void choose_tag(const struct known *k, struct bytes word, struct known_choice *ret)
{
	const bool is_granted_only = bytes_starts(word, BYTES_LIT(DESCRIPTION_GRANTED));
	const struct bytes text = bytes_from(word, is_granted_only ? strlen(DESCRIPTION_GRANTED) : 0);
	const struct bytes key = bytes_head(text, (size_t)((const uint8_t *)memchr(text.at, '=', text.len) - text.at));
	const struct metadata_tag tag = {key, bytes_from(text, key.len + 1)};

	for (size_t i = 0; k->held && i < k->held->member_count; i++) {
		const struct peer_id *peer = &k->held->members[i].peer;

		if (description_has_tag(description_get_tags(k->held->granted, peer), tag))
			ret->peers[ret->count++] = *peer;
		else if (!is_granted_only && claims_tag(k, peer, tag) && ret->claim_count++ < KNOWN_CANDIDATES_MAX)
			ret->claimants[ret->claim_count - 1] = *peer;
	}
}

size_t known_contacts(const struct control_node *n, const char *typed, struct peer_id *ret, size_t max)
{
	return n->contacts ? n->contacts->find(n, typed, ret, max) : 0;
}

/* %NAME: those of a group that are members or contacts now. */
static void choose_group(const struct known *k, struct bytes name, struct known_choice *ret)
{
	ret->may_be_many = true;
	if (!k->node->contacts)
		return;
	ret->peers = xrealloc(ret->peers, GROUP_MEMBERS_MAX * sizeof(*ret->peers));
	ret->count = k->node->contacts->list_group(k->node, name, ret->peers);
}

/* False: the word is no selector. */
static bool choose_many(const struct known *k, struct bytes word, struct known_choice *ret)
{
	const struct control_node *n = k->node;
	const uint8_t *equals = memchr(word.at, '=', word.len);
	bool all = bytes_eq(word, BYTES_LIT("@all")), online = bytes_eq(word, BYTES_LIT("@online"));
	bool offline = bytes_eq(word, BYTES_LIT("@offline"));
	bool voting = bytes_eq(word, BYTES_LIT("@voting")), non_voting = bytes_eq(word, BYTES_LIT("@non-voting"));
	struct core_member m;

	if (word.at[0] == '%') {
		choose_group(k, bytes_from(word, 1), ret);
		return true;
	}
	if (!all && !online && !offline && !voting && !non_voting && !equals)
		return false;
	ret->may_be_many = true;
	ret->peers = xrealloc(ret->peers, ((k->held ? k->held->member_count : 0) + 1) * sizeof(*ret->peers));
	if (equals)
		choose_tag(k, word, ret);
	for (size_t i = 0; !equals && core_member_at(n->core, i, loop_wall(n->loop), loop_now(n->loop), &m); i++)
		if (!peer_id_is_none(&m.peer) && (all || (online && m.online) || (offline && !m.online && !m.self) ||
							 (m.is_non_voting ? non_voting : voting)))
			ret->peers[ret->count++] = m.peer;
	return true;
}

struct answer *call_limit_selectors(struct call *c, const char *param)
{
	const struct snapshot *held = core_snapshot(call_node(c)->core);
	size_t count = 0, max = (size_t)SELECTED_MAX / (held && held->member_count ? held->member_count : 1);

	for (size_t i = 0; i < json_array_size(call_param(c, param)); i++)
		count += strpbrk(json_string_value(json_array_get(call_param(c, param), i)), "@=") != NULL;
	return count > max ? call_refuse_param(c, param, "can have at most %zu selectors in this cluster", max) : NULL;
}

void known_choose(const struct known *k, const char *typed, struct known_choice *ret)
{
	struct bytes word;

	*ret = (struct known_choice){.peers = xcalloc(KNOWN_CANDIDATES_MAX, sizeof(*ret->peers))};
	if (strlen(typed) > WORD_BYTES_MAX || plain_word(bytes_str(typed), &word))
		return;
	choose_id(k, typed, ret);
	if (ret->count || choose_many(k, word, ret))
		return;
	/* As a table shows a name that is contested. */
	choose_name(k, word.at[word.len - 1] == '?' ? bytes_head(word, word.len - 1) : word, ret);
	if (ret->count == 0)
		ret->count = known_contacts(k->node, typed, ret->peers, KNOWN_CANDIDATES_MAX);
	if (ret->count == 0)
		choose_short_name(k, word, ret);
}

void known_choice_deinit(struct known_choice *ch)
{
	free(ch->peers);
	*ch = (struct known_choice){0};
}

/* The edit distance to the name or to its short form, whichever is less. */
static unsigned measure_distance(const char *name, const char *typed, unsigned max)
{
	char host[NODE_NAME_SIZE + 1];
	unsigned to_name = text_distance(name, typed, max), to_host;

	(void)text_copy(host, sizeof(host), bytes_of(name, strcspn(name, "."))); /* it fits */
	to_host = text_distance(host, typed, max);
	return to_host < to_name ? to_host : to_name;
}

/* The names that are most like `typed`, the nearest first. */
static json_t *nearest(const struct known *k, const char *typed)
{
	json_t *names = json_array();
	size_t members = k->held ? k->held->member_count : 0, len = strlen(typed);
	unsigned distances[NEAREST_MAX + 1], limit = (unsigned)len / 2 + 2;

	for (size_t i = 0; i < members && len <= NODE_NAME_SIZE; i++) { /* a longer word has no distance */
		const char *name = core_name(k->node->core, &k->held->members[i].peer);
		unsigned distance = name ? measure_distance(name, typed, limit) : limit;
		size_t at = json_array_size(names);

		if (distance >= limit)
			continue;
		for (; at > 0 && distances[at - 1] > distance; at--)
			distances[at] = distances[at - 1];
		distances[at] = distance;
		json_array_insert_new(names, at, json_string(name));
		(void)json_array_remove(names, NEAREST_MAX); /* if there is one too many */
	}
	return names;
}

static struct answer *refuse_nobody(struct call *c, const struct known *k, const char *typed, bool is_selector)
{
	json_t *names = nearest(k, typed), *name;
	struct buf hint = BUF_INIT;
	struct answer *refused;
	size_t i;

	json_array_foreach(names, i, name)
		(void)buf_printf(&hint, "%s%s", i ? ", " : "similar names: ", json_string_value(name));
	refused = call_fail_with(c, RPC_ERR_NOT_FOUND, json_pack("{s:o}", "nearest", names),
		hint.len ? buf_cstr(&hint) : NULL,
		is_selector ? "no member matches %.64s"
			    : "no known peer has the name or peer ID prefix %.64s",
		typed);
	buf_deinit(&hint);
	return refused;
}

static struct answer *refuse_several(struct call *c, const char *param, const char *typed,
	const struct known_choice *ch, bool is_name)
{
	size_t count = ch->count < KNOWN_CANDIDATES_MAX ? ch->count : KNOWN_CANDIDATES_MAX;
	char names[KNOWN_NAMES_SIZE];

	return call_fail_with(c, RPC_ERR_PARAMS,
		json_pack("{s:s, s:o}", "param", param, "candidates", shape_peers(ch->peers, count)),
		is_name ? "use the peer ID instead of the name" : "enter more characters of the peer ID",
		is_name && !ch->may_be_many ? "several peers are named %.64s: %s" : "several peers match %.64s: %s",
		typed,
		known_names(ch->peers, count, names));
}

static struct answer *refuse_contested(struct call *c, const char *param, const char *typed,
	const struct known_choice *ch)
{
	char id[PEER_ID_TEXT_SIZE], owner[PEER_ID_TEXT_SIZE], hint[192];
	int len = (int)strcspn(typed, "?");

	(void)snprintf(hint, sizeof(hint), "if this is the intended node: p2posctl member accept-name %.*s %s",
		len, typed,
		peer_id_text(&ch->peers[0], id));
	return call_fail_with(c, RPC_ERR_PARAMS,
		json_pack("{s:s, s:o, s:o}", "param", param, "candidates", shape_peers(ch->peers, 1), "owner",
			shape_peer(&ch->owner)),
		hint, "%.*s announces the name %.*s, which belonged to %s within the last 30 days",
		PEER_ID_TEXT_SIZE, id, len,
		typed, peer_id_text(&ch->owner, owner));
}

static struct answer *refuse_claims(struct call *c, const char *typed, const struct known_choice *ch)
{
	const size_t count = ch->claim_count < KNOWN_CANDIDATES_MAX ? ch->claim_count : KNOWN_CANDIDATES_MAX;
	struct buf names = BUF_INIT;
	char id[PEER_ID_TEXT_SIZE];
	struct answer *refused;

	for (size_t i = 0; i < count; i++)
		(void)buf_printf(&names, "%s%s", i ? ", " : "", peer_names_label(call_node(c), &ch->claimants[i], id));
	if (ch->claim_count > count)
		(void)buf_printf(&names, " and %zu more", ch->claim_count - count);
	refused = call_fail_with(c, RPC_ERR_NOT_FOUND,
		json_pack("{s:s, s:o}", "detail", "tag_not_granted", "claimants", shape_peers(ch->claimants, count)),
		DESCRIPTION_CLAIM_HINT, "no admin has granted the tag %.64s to %s", typed, buf_cstr(&names));
	buf_deinit(&names);
	return refused;
}

struct answer *known_refuse(struct call *c, const struct known *k, const char *param,
	const char *typed, const struct known_choice *ch)
{
	bool is_id = bytes_starts(bytes_str(typed), BYTES_LIT(ID_BEGINNING)) ||
		     bytes_starts(BYTES_LIT(ID_BEGINNING), bytes_str(typed));

	if (ch->claim_count > 0)
		return refuse_claims(c, typed, ch);
	if (ch->count == 0 && typed[0] == '%')
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list this node's groups: p2posctl group list",
			"the group name %.64s is unknown or ambiguous", typed + 1);
	if (ch->count == 0 && is_id && strlen(typed) < SHORT_ID_HEAD_MIN)
		return call_fail_with(c, RPC_ERR_PARAMS, json_pack("{s:s}", "param", param),
			"enter more characters of the peer ID",
			"%s: is not a peer ID, and a prefix needs at least %d characters", param,
			SHORT_ID_HEAD_MIN);
	if (ch->count == 0)
		return refuse_nobody(c, k, typed, ch->may_be_many);
	if (ch->is_contested)
		return refuse_contested(c, param, core_name(k->node->core, &ch->peers[0]), ch);
	if (ch->count > 1 && !ch->may_be_many)
		return refuse_several(c, param, typed, ch, core_name(k->node->core, &ch->peers[0]) && !is_id);
	return NULL;
}

struct answer *call_peer(struct call *c, const char *name, struct peer_id *ret)
{
	const char *typed = call_text(c, name);
	struct answer *refused;
	struct known_choice ch;
	struct known known;

	if (known_parse(typed, ret) == 0)
		return NULL;
	known_init(&known, call_node(c));
	known_choose(&known, typed, &ch);
	refused = known_refuse(c, &known, name, typed, &ch);
	if (!refused && ch.count > 1)
		refused = refuse_several(c, name, typed, &ch, true);
	if (!refused)
		*ret = ch.peers[0];
	known_choice_deinit(&ch);
	known_deinit(&known);
	return refused;
}

struct answer *call_require_service_right(struct call *c, const char *name)
{
	const struct control_node *n = call_node(c);

	if (!node_knows_service(n, name) || registry_may_operate(node_read_services(n), name, swarm_self(n->swarm)))
		return NULL;
	return call_fail_with(c, RPC_ERR_PERMISSION_DENIED, NULL, "run this on a voter",
		"this server neither votes nor is a candidate of service '%s'", name);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/base/enum.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/p2pos/short_id.h"

static const struct enum_label types[] = {EVENT_TYPE_LIST(ENUM_LABEL)};

const char *event_type_name(enum event_type type)
{
	return ENUM_GET(types, type).name;
}

int event_type_parse(const char *word, enum event_type *ret)
{
	int type = ENUM_FIND(types, word);

	if (type < 0)
		return P2P_ERR_INVALID;
	*ret = (enum event_type)type;
	return 0;
}

const char *event_name(const json_t *event, const char *key)
{
	size_t len = strlen(key), tail = strlen("peer_id");
	char at[64];

	if (strcmp(key, "peer_id") == 0 && json_object_get(event, "peer_name"))
		return json_string_value(json_object_get(event, "peer_name"));
	if (len >= tail && strcmp(key + len - tail, "peer_id") == 0)
		(void)snprintf(at, sizeof(at), "%.*sname", (int)(len - tail), key);
	else
		(void)snprintf(at, sizeof(at), "%s_name", key);
	return json_string_value(json_object_get(event, at));
}

/* Matches a peer id by a prefix or by the abbreviation that tables show. */
static bool is_peer(const char *key, const char *id, const char *typed)
{
	struct short_id s;

	return strcmp(key, "peer_id") == 0 && short_id_parse(bytes_str(typed), &s) == 0 &&
	       s.head.len >= SHORT_ID_HEAD_MIN && short_id_fits(&s, id);
}

bool event_has(const json_t *event, const char *key, const char *value)
{
	const json_t *v = json_object_get(event, key);
	char *printed = json_is_string(v) ? NULL : json_dumps(v, JSON_COMPACT | JSON_ENCODE_ANY);
	const char *text = printed ? printed : json_string_value(v), *name = event_name(event, key);
	bool has = text &&
		   (strcmp(text, value) == 0 || is_peer(key, text, value) || (name && strcasecmp(name, value) == 0));

	free(printed);
	return has;
}

static int add_type(struct event_filter *f, struct bytes value)
{
	char word[EVENT_VALUE_MAX + 1];
	enum event_type type;

	if (!text_copy(word, sizeof(word), value) || event_type_parse(word, &type))
		return P2P_ERR_INVALID;
	for (unsigned i = 0; i < f->count; i++)
		if (strcmp(f->pairs[i].key, "type") == 0) {
			f->types |= EVENT_BIT(type);
			return 0;
		}
	f->types = EVENT_BIT(type); /* the first explicit type replaces the default set */
	return 0;
}

int event_filter_add(struct event_filter *f, struct bytes key, struct bytes value)
{
	struct event_pair *p;
	int err;

	if (!key.len)
		return P2P_ERR_INVALID;
	if (key.len > EVENT_KEY_MAX || value.len > EVENT_VALUE_MAX)
		return P2P_ERR_TOO_LARGE;
	if (f->count == EVENT_PAIRS_MAX)
		return P2P_ERR_FULL;
	err = bytes_eq(key, BYTES_LIT("type")) ? add_type(f, value) : 0;
	if (err)
		return err;
	if (!f->pairs)
		f->pairs = xcalloc(EVENT_PAIRS_MAX, sizeof(*f->pairs));
	p = &f->pairs[f->count++];
	(void)text_copy(p->key, sizeof(p->key), key);
	(void)text_copy(p->value, sizeof(p->value), value);
	return 0;
}

void event_filter_deinit(struct event_filter *f)
{
	free(f->pairs);
	*f = (struct event_filter){0};
}

/* Returns whether the event has any of the values that the filter lists for the key of pair `i`. */
static bool has_any(const struct event_filter *f, unsigned i, const json_t *event)
{
	const char *key = f->pairs[i].key;

	for (unsigned k = 0; k < f->count; k++)
		if (strcmp(f->pairs[k].key, key) == 0 && event_has(event, key, f->pairs[k].value))
			return true;
	return false;
}

bool event_passes(const struct event_filter *f, enum event_type type, const json_t *event)
{
	if (!(f->types & EVENT_BIT(type)))
		return false;
	for (unsigned i = 0; i < f->count; i++)
		if (strcmp(f->pairs[i].key, "type") != 0 && !has_any(f, i, event))
			return false;
	return true;
}

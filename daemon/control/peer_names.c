/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/peer_names.h"

#include <stdio.h>
#include <string.h>

#include "daemon/control/operation.h"
#include "proto/diagnose/event_text.h"
#include "proto/p2pos/json.h"

#define ID_KEY  "peer_id"
#define KEY_MAX 64 /* our keys are shorter */

/* Derives the key for the name from the key of the ID. */
static void make_name_key(const json_t *o, const char *key, char to[KEY_MAX])
{
	size_t len = strlen(key), tail = strlen(ID_KEY);

	if (len < tail || strcmp(key + len - tail, ID_KEY) != 0)
		(void)snprintf(to, KEY_MAX, "%.48s_name", key);
	else if (len == tail && json_is_string(json_object_get(o, "name")))
		(void)snprintf(to, KEY_MAX, "peer_name");
	else
		(void)snprintf(to, KEY_MAX, "%.*sname", (int)(len - tail < 48 ? len - tail : 48), key);
}

const char *peer_names_get(const struct control_node *n, const struct peer_id *peer)
{
	const char *name = n->core ? core_name(n->core, peer) : NULL;

	if (!name && n->core)
		name = description_find_admin_name(core_description(n->core), peer);
	return name || !n->contacts ? name : n->contacts->name(n, peer, true);
}

const char *peer_names_label(const struct control_node *n, const struct peer_id *peer, char id[PEER_ID_TEXT_SIZE])
{
	const char *name = core_last_name(n->core, peer);

	return name ? name : peer_id_text(peer, id);
}

/* Checking the prefix first avoids decoding most strings. */
const char *peer_names_find(const struct control_node *n, struct bytes text)
{
	const uint8_t *colon = text.len ? memrchr(text.at, ':', text.len) : NULL;
	struct bytes id = colon ? bytes_from(text, (size_t)(colon + 1 - text.at)) : text;
	struct peer_id peer;

	if (!bytes_starts(id, BYTES_LIT("12D3KooW")) && !bytes_starts(id, BYTES_LIT("Qm")))
		return NULL;
	return peer_id_parse(id, &peer) ? NULL : peer_names_get(n, &peer);
}

static const char *find_name(const struct control_node *n, const json_t *v)
{
	return json_is_string(v) ? peer_names_find(n, bytes_of(json_string_value(v), json_string_length(v))) : NULL;
}

static void add_names(const struct control_node *n, json_t *o, const char *key, const json_t *ids)
{
	json_t *names = json_array();
	char to[KEY_MAX];
	bool any = false;
	const json_t *v;
	size_t i;

	json_array_foreach(ids, i, v) {
		const char *name = find_name(n, v);

		json_array_append_new(names, name ? json_string(name) : json_null());
		any |= name != NULL;
	}
	(void)snprintf(to, KEY_MAX, "%.48s_names", key);
	if (any)
		json_object_set(o, to, names);
	json_decref(names);
}

static void add_name(const struct control_node *n, json_t *o, const char *key, const json_t *v)
{
	const char *name = find_name(n, v);
	char to[KEY_MAX];

	if (json_is_string(json_array_get(v, 0)))
		add_names(n, o, key, v);
	if (!name)
		return;
	make_name_key(o, key, to);
	if (!json_is_string(json_object_get(o, to)))
		json_object_set_new(o, to, json_string(name));
}

void peer_names_add(const struct control_node *n, json_t *doc)
{
	const char *key;
	void *next;
	json_t *v;
	size_t i;

	if (!n->core)
		return;
	json_array_foreach(doc, i, v)
		peer_names_add(n, v);
	if (!json_is_object(doc) || json_object_get(doc, "sig"))
		return;
	json_object_foreach_safe(doc, next, key, v) {
		if (strcmp(key, "draft") == 0 || strcmp(key, "description") == 0 || strstr(key, "tags"))
			continue;
		peer_names_add(n, v);
		add_name(n, doc, key, v);
	}
}

/* Most sentences name the recorder, and converting its id costs more than the rest of a sentence. */
struct recorder {
	const struct control_node *node;
	struct peer_id peer;
	char id[PEER_ID_TEXT_SIZE];
};

static const char *find_for_sentence(const void *arg, const char *id)
{
	const struct recorder *r = arg;
	struct peer_id peer = r->peer;
	const char *name;

	if (strcmp(id, r->id) != 0 && peer_id_parse(bytes_str(id), &peer))
		return NULL;
	name = peer_names_get(r->node, &peer);
	return name ? name : core_last_name(r->node->core, &peer);
}

/* The author of a membership change is the admin that signed it. */
static void describe_event(const struct event_names *names, const struct recorder *r, json_t *event)
{
	char name[NODE_NAME_SIZE];
	struct peer_id admin, peer;

	if (message_peer(event, "peer_id", &peer) == 0 && !peer_names_get(r->node, &peer) &&
		core_last_name(r->node->core, &peer) &&
		json_object_get(event, "kind")) /* a row about a removed member */
		json_object_set_new(event, "name", json_string(core_last_name(r->node->core, &peer)));
	if (json_object_get(event, "kind") && message_peer(event, "issuer_peer_id", &admin) == 0 &&
		!peer_id_is_none(&admin))
		json_object_set_new(
			event, "author", json_sprintf("admin %s", operation_name_admin(r->node, &admin, name)));
	event_add_sentence(names, r->id, event);
}

void peer_names_describe(const struct control_node *n, const struct peer_id *recorder, json_t *events)
{
	struct recorder r = {.node = n};
	const struct event_names names = {find_for_sentence, &r};

	if (!n->core)
		return;
	if (recorder)
		r.peer = *recorder;
	else
		key_pair_peer_id(n->identity, &r.peer);
	(void)peer_id_text(&r.peer, r.id);
	if (json_is_object(events))
		describe_event(&names, &r, events);
	for (size_t i = 0; i < json_array_size(events); i++)
		describe_event(&names, &r, json_array_get(events, i));
}

/* SPDX-License-Identifier: Apache-2.0 */
/* bootstrap_entries.c: the entries from `p2posctl bootstrap add`, which supplement init_connections.
 *
 * The configuration file belongs to the operator, so these entries are stored in the database. They form one text with
 * a line for each entry: '+' (enabled) or '-' (disabled), followed by the address. */
#include <stdlib.h>
#include <string.h>

#include "daemon/node_private.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/p2pos/tokens.h"

#define NOTE_KEY "bootstrap"

static bool is_same_entry(const struct config_bootstrap *a, const struct config_bootstrap *b)
{
	if (a->type != b->type)
		return false;
	return a->type == BOOTSTRAP_DNS ? strcmp(a->name, b->name) == 0 : maddr_eq(&a->maddr, &b->maddr);
}

static int parse_entry(struct bytes text, struct config_bootstrap *ret)
{
	*ret = (struct config_bootstrap){.type = BOOTSTRAP_DNS};
	if (!bootstrap_is_valid(text))
		return P2P_ERR_INVALID;
	if (text.at[0] != '/')
		return text_copy(ret->name, sizeof(ret->name), text) ? 0 : P2P_ERR_INVALID;
	ret->type = BOOTSTRAP_MULTIADDR;
	return maddr_parse(text, &ret->maddr);
}

static struct added_entry *find_entry(const struct added *a, const struct config_bootstrap *e)
{
	for (size_t i = 0; i < a->count; i++)
		if (is_same_entry(&a->at[i].entry, e))
			return &a->at[i];
	return NULL;
}

/* Returns a free slot. In a full table it reuses a disabled entry, or returns NULL. */
static struct added_entry *allocate_entry(struct added *a)
{
	if (!a->at)
		a->at = xcalloc(ADDED_MAX, sizeof(*a->at));
	if (a->count < ADDED_MAX)
		return &a->at[a->count++];
	for (size_t i = 0; i < a->count; i++)
		if (a->at[i].is_disabled)
			return &a->at[i];
	return NULL;
}

static int encode_entries(const struct added *a, struct buf *out)
{
	char text[MADDR_TEXT_MAX + 1];
	int err = 0;

	for (size_t i = 0; i < a->count && !err; i++) {
		const struct config_bootstrap *e = &a->at[i].entry;

		err = buf_printf(out, "%c%s\n", a->at[i].is_disabled ? '-' : '+',
			e->type == BOOTSTRAP_DNS ? e->name : maddr_text(&e->maddr, text));
	}
	return err;
}

static void load_line(struct added *a, struct bytes line)
{
	struct config_bootstrap e;
	struct added_entry *to;

	if (line.len < 2 || parse_entry(bytes_from(line, 1), &e) || !(to = allocate_entry(a)))
		return; /* a later version may have written it */
	*to = (struct added_entry){.entry = e, .is_disabled = line.at[0] == '-'};
}

void node_load_bootstrap_entries(struct node *n)
{
	for (size_t i = 0; i < n->start.note_count; i++) {
		struct bytes rest = n->start.notes[i].value;

		while (strcmp(n->start.notes[i].key, NOTE_KEY) == 0 && rest.len) {
			const uint8_t *end = memchr(rest.at, '\n', rest.len);
			size_t len = end ? (size_t)(end - rest.at) : rest.len;

			load_line(&n->added, bytes_head(rest, len));
			rest = bytes_from(rest, len + 1);
		}
	}
	node_apply_bootstrap_entries(n);
}

void node_apply_bootstrap_entries(struct node *n)
{
	struct config_bootstrap *all = xcalloc(CONFIG_BOOTSTRAP_MAX + ADDED_MAX, sizeof(*all));
	size_t count = n->config->bootstrap_count;

	memcpy(all, n->config->bootstrap, count * sizeof(*all));
	for (size_t i = 0; i < n->added.count; i++)
		if (!n->added.at[i].is_disabled)
			all[count++] = n->added.at[i].entry;
	bootstrap_set(n->bootstrap, all, count);
	free(all);
}

static bool is_configured(const struct node *n, const struct config_bootstrap *e)
{
	for (size_t i = 0; i < n->config->bootstrap_count; i++)
		if (is_same_entry(&n->config->bootstrap[i], e))
			return true;
	return false;
}

int node_set_bootstrap_entry(struct node *n, struct bytes address, bool on, bool *ret_changed)
{
	struct buf text = BUF_WITH_MAX(STORE_RECORD_BYTES_MAX);
	size_t count = n->added.count;
	struct added_entry *to, before;
	struct config_bootstrap e;
	int err = parse_entry(address, &e);

	*ret_changed = false;
	if (err)
		return err;
	if (is_configured(n, &e))
		return on ? 0 : P2P_ERR_DENIED;
	to = find_entry(&n->added, &e);
	if (!to && !on)
		return P2P_ERR_NOT_FOUND;
	if (to && to->is_disabled != on)
		return 0;
	if (!to && !(to = allocate_entry(&n->added)))
		return P2P_ERR_FULL;
	before = *to;
	*to = (struct added_entry){.entry = e, .is_disabled = !on};
	err = encode_entries(&n->added, &text);
	if (err) { /* with long addresses, the record fills up before the table does */
		*to = before;
		n->added.count = count;
		buf_deinit(&text);
		return P2P_ERR_FULL;
	}
	store_put_note(n->store, &(struct store_note){NOTE_KEY, buf_bytes(&text), .at_once = true});
	buf_deinit(&text);
	node_apply_bootstrap_entries(n);
	drive_bootstrap_now(n->drive);
	*ret_changed = true;
	return 0;
}

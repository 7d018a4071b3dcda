/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/software.h"

#include <string.h>

#include "proto/base/text.h"
#include "proto/service/postgres/profile.h"

/* FNV-1a. Every release must compute the same tags. */
static void make_tag(enum pg_item kind, const char *name, char ret[PG_TAG_LEN + 1])
{
	uint32_t hash = 2166136261U;

	for (; *name; name++)
		hash = (hash ^ (uint8_t)*name) * 16777619U;
	hash ^= hash >> 15;
	ret[0] = (char)kind;
	for (size_t i = 1; i < PG_TAG_LEN; i++, hash /= 32)
		ret[i] = "0123456789abcdefghijklmnopqrstuv"[hash % 32];
	ret[PG_TAG_LEN] = '\0';
}

static void append_text(char *to, size_t size, const char *text)
{
	size_t len = strlen(to);

	(void)text_copy(to + len, size - len, bytes_str(text));
}

/* The names are one word of the status line. */
static void append_name(char *to, size_t size, const char *name)
{
	if (to[0])
		append_text(to, size, ",");
	append_text(to, size, name);
	for (char *c = to; *c; c++)
		if (*c <= ' ' || *c > '~')
			*c = '?';
}

static size_t count_tags(const char *tags, enum pg_item kind)
{
	size_t count = 0;

	for (; *tags; tags++)
		count += *tags == (char)kind;
	return count;
}

void pg_inventory_add(struct pg_inventory *own, enum pg_item kind, const char *name, bool is_needed)
{
	struct pg_software *s = &own->reported;
	char tag[PG_TAG_LEN + 1];

	make_tag(kind, name, tag);
	if (!strstr(own->provided, tag))
		append_text(own->provided, sizeof(own->provided), tag);
	if (!is_needed || strstr(s->tags, tag) || count_tags(s->tags, kind) == PG_TAGS_MAX)
		return;
	append_text(s->tags, sizeof(s->tags), tag);
	if (kind == PG_ITEM_MISSING)
		append_name(s->missing, sizeof(s->missing), name);
}

void pg_note_collation(struct pg_inventory *own, const char *database)
{
	append_name(own->reported.collations, sizeof(own->reported.collations), database);
}

void pg_note_unlogged(struct pg_inventory *own, const char *table)
{
	append_name(own->unlogged, sizeof(own->unlogged), table);
}

static bool is_subset(const char *part, const char *whole, enum pg_item kind)
{
	for (const char *at = strchr(part, (int)kind); at; at = strchr(at + 1, (int)kind)) {
		char tag[PG_TAG_LEN + 1];

		(void)text_copy(tag, sizeof(tag), bytes_str(at));
		if (!strstr(whole, tag))
			return false;
	}
	return true;
}

bool pg_inventory_lacks(const struct pg_inventory *own, const struct pg_software *other, enum pg_item kind)
{
	if (!own->reported.is_known || strlen(own->provided) == sizeof(own->provided) - 1)
		return false;
	return !is_subset(other->tags, own->provided, kind);
}

uint64_t pg_inventory_check(const struct pg_inventory *own, const struct pg_software *primary)
{
	uint64_t unmet = own->is_incomplete ? PG_BIT(PG_NEED_DATABASES) : 0;

	if (primary->is_known && !is_subset(own->reported.tags, primary->tags, PG_ITEM_MISSING))
		unmet |= PG_BIT(PG_NEED_SAME_FILES);
	else if (own->reported.missing[0])
		unmet |= PG_BIT(PG_NEED_FILES);
	if (pg_inventory_lacks(own, primary, PG_ITEM_PRELOAD))
		unmet |= PG_BIT(PG_NEED_PRELOAD);
	if (own->reported.collations[0])
		unmet |= PG_BIT(PG_NEED_COLLATIONS);
	if (own->unlogged[0])
		unmet |= PG_BIT(PG_NEED_LOGGED);
	return unmet;
}

uint64_t pg_apply_profiles(uint64_t unmet, const struct pg_software *own, const struct pg_software *primary)
{
	const uint64_t replaced = PG_BIT(PG_NEED_LOGICAL) | PG_BIT(PG_NEED_ARCHIVING) | PG_BIT(PG_NEED_COMMIT_TIMES);

	if (own->profile == 0 || primary->profile == 0)
		return unmet;
	unmet &= ~replaced;
	if (own->profile == primary->profile)
		return unmet;
	if (own->differences[0])
		unmet |= PG_BIT(PG_NEED_SAME_SETTINGS);
	if (pg_is_listed(own->differences, "pg_hba.conf"))
		unmet |= PG_BIT(PG_NEED_SAME_RULES);
	if (pg_is_listed(own->differences, PG_COLLATION))
		unmet |= PG_BIT(PG_NEED_COLLATIONS);
	return unmet;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/resource_list.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/multi/ip.h"
#include "proto/service/definition/definition.h"
#include "proto/service/definition/resource_summary.h"

#define KEY_BYTES   6 /* a multiple of 3, so that keys in base64 can be concatenated */
#define NOT_ADDRESS (UINT64_C(1) << (8 * KEY_BYTES - 1))

_Static_assert(RESOURCE_LIST_MAX == DEFINITION_RESOURCES_MAX, "a list holds a whole definition");

/* ---- keys ---- */

static uint64_t read_key(const uint8_t bytes[KEY_BYTES])
{
	uint64_t key = 0;

	for (size_t i = 0; i < KEY_BYTES; i++)
		key = key << 8 | bytes[i];
	return key;
}

static void put_key(struct buf *out, uint64_t key)
{
	uint8_t bytes[KEY_BYTES];

	for (size_t i = KEY_BYTES; i-- > 0; key >>= 8)
		bytes[i] = (uint8_t)key;
	(void)text_base64(out, bytes_of(bytes, sizeof(bytes)));
}

static uint64_t hash_bytes(struct bytes b)
{
	uint8_t hash[crypto_hash_sha256_BYTES];

	crypto_hash_sha256(hash, b.at, b.len);
	return read_key(hash) & ~NOT_ADDRESS;
}

uint64_t resource_list_hash_address(const char *argument)
{
	struct bytes text = bytes_of(argument, strcspn(argument, "/@"));
	uint8_t ip[16];

	if (ip4_parse(text, ip))
		return hash_bytes(bytes_of(ip, 4));
	if (ip6_parse(text, ip))
		return hash_bytes(bytes_of(ip, 16));
	return hash_bytes(text);
}

static bool ends_with(const char *text, const char *end)
{
	return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

uint64_t resource_list_hash(enum definition_kind kind, const char *argument)
{
	const struct definition_properties *properties = definition_kind_properties(kind);
	struct buf b = BUF_INIT;
	uint64_t key;

	if (kind == DEFINITION_ADDRESS)
		return resource_list_hash_address(argument);
	(void)buf_printf(&b, "%s ", definition_kind_name(kind));
	switch (properties->local_part) {
	case DEFINITION_LOCAL_NOTHING: (void)buf_put_str(&b, argument); break;
	case DEFINITION_LOCAL_INTERFACE: (void)buf_put(&b, bytes_of(argument, strcspn(argument, "@"))); break;
	case DEFINITION_LOCAL_DEVICE: definition_put_route(&b, argument); break;
	case DEFINITION_LOCAL_ALL: break;
	}
	if (properties->implied_suffix && !ends_with(argument, properties->implied_suffix))
		(void)buf_put_str(&b, properties->implied_suffix);
	key = hash_bytes(buf_bytes(&b)) | NOT_ADDRESS;
	buf_deinit(&b);
	return key;
}

/* ---- summaries ---- */

struct entry {
	struct bytes text;
	uint64_t key;
};

/* Advances `*at` over one entry, and over the unknown ones behind it. Returns false at the end, at a cut entry,
 * and for a text that does not begin like a summary. */
static bool read_entry(const char **at, struct entry *ret)
{
	struct resource_summary_entry e;
	char *argument;

	if (!resource_summary_read_entry(at, &e))
		return false;
	if (e.kind == DEFINITION_KINDS)
		return false;
	if (e.is_cut)
		return false;
	argument = xstrndup((const char *)e.argument.at, e.argument.len);
	*ret = (struct entry){.text = e.text, .key = resource_list_hash(e.kind, argument)};
	free(argument);
	for (const char *next = *at; resource_summary_read_entry(&next, &e) && e.kind == DEFINITION_KINDS;)
		*at = next;
	return true;
}

/* ---- lists ---- */

static int compare_keys(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static void add_key(struct resource_list *l, uint64_t key)
{
	if (l->count == RESOURCE_LIST_MAX)
		return;
	l->keys = xrealloc(l->keys, (l->count + 1) * sizeof(key));
	l->keys[l->count++] = key;
	l->address_count += key < NOT_ADDRESS;
}

struct resource_list resource_list_parse(const char *summary, const char *keys)
{
	struct resource_list l = {0};
	struct buf bytes = BUF_INIT;
	struct entry e;

	if (keys && text_unbase64(&bytes, bytes_str(keys)) == 0) {
		for (size_t i = 0; i + KEY_BYTES <= bytes.len; i += KEY_BYTES)
			add_key(&l, read_key(bytes.data + i));
		l.is_complete = l.count > 0;
	} else if (summary) {
		for (const char *at = summary; read_entry(&at, &e);)
			add_key(&l, e.key);
		l.is_complete = l.count > 0 && !resource_summary_is_cut(summary);
	}
	buf_deinit(&bytes);
	if (l.count > 0)
		qsort(l.keys, l.count, sizeof(*l.keys), compare_keys);
	return l;
}

void resource_list_deinit(struct resource_list *l)
{
	free(l->keys);
	*l = (struct resource_list){0};
}

void resource_list_encode(struct buf *out, const struct resource_list *l)
{
	for (size_t i = 0; i < l->count; i++)
		put_key(out, l->keys[i]);
}

bool resource_list_has(const struct resource_list *l, uint64_t key)
{
	return l->count > 0 && bsearch(&key, l->keys, l->count, sizeof(key), compare_keys);
}

bool resource_list_overlaps(const struct resource_list *a, const struct resource_list *b, struct buf *out)
{
	bool overlaps = false;

	for (size_t i = 0, k = 0; i < a->address_count && k < b->address_count;) {
		int order = compare_keys(&a->keys[i], &b->keys[k]);

		if (order == 0 && out)
			put_key(out, a->keys[i]);
		overlaps |= order == 0;
		i += order <= 0;
		k += order >= 0;
	}
	return overlaps;
}

/* A key can occur more than once, as for two OCF resources with the same agent. */
static struct resource_list subtract(const struct resource_list *a, const struct resource_list *b)
{
	struct resource_list rest = {0};

	for (size_t i = 0, k = 0; i < a->count;) {
		int order = k < b->count ? compare_keys(&a->keys[i], &b->keys[k]) : -1;

		if (order < 0)
			add_key(&rest, a->keys[i]);
		i += order <= 0;
		k += order >= 0;
	}
	return rest;
}

bool resource_list_describe_loss(const struct resource_list *from, const char *summary, const struct resource_list *to,
	char ret[RESOURCE_LIST_LOSS_SIZE])
{
	struct resource_list lost;
	struct buf text = BUF_INIT;
	struct entry e;

	if (!to->is_complete)
		return false;
	lost = subtract(from, to);
	if (lost.count == 0)
		return false;
	while (read_entry(&summary, &e))
		for (size_t i = 0; i < lost.count; i++)
			if (lost.keys[i] == e.key) {
				(void)buf_printf(&text, "%s%.*s", text.len ? ", " : "", (int)e.text.len, e.text.at);
				lost.keys[i] = lost.keys[--lost.count];
				break;
			}
	if (lost.count > 0 && text.len > 0)
		(void)buf_printf(&text, " and %zu more", lost.count);
	else if (lost.count > 0)
		(void)buf_printf(&text, "%zu of the %zu resources", lost.count, from->count);
	(void)text_copy(ret, RESOURCE_LIST_LOSS_SIZE, buf_bytes(&text));
	buf_deinit(&text);
	resource_list_deinit(&lost);
	return true;
}

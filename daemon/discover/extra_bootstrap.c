/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/discover/extra_bootstrap.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/ip.h"
#include "proto/p2pos/tokens.h"

struct extra_entry {
	struct config_bootstrap entry;
	bool is_disabled;
};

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

static struct extra_entry *find_entry(const struct extra_bootstrap *a, const struct config_bootstrap *e)
{
	for (size_t i = 0; i < a->count; i++)
		if (is_same_entry(&a->at[i].entry, e))
			return &a->at[i];
	return NULL;
}

/* Returns a free slot. In a full table it reuses a disabled entry, or returns NULL. */
static struct extra_entry *allocate_entry(struct extra_bootstrap *a)
{
	if (!a->at)
		a->at = xcalloc(EXTRA_BOOTSTRAP_MAX, sizeof(*a->at));
	if (a->count < EXTRA_BOOTSTRAP_MAX)
		return &a->at[a->count++];
	for (size_t i = 0; i < a->count; i++)
		if (a->at[i].is_disabled)
			return &a->at[i];
	return NULL;
}

static int encode_entries(const struct extra_bootstrap *a, struct buf *out)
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

static void load_line(struct extra_bootstrap *a, struct bytes line)
{
	struct config_bootstrap e;
	struct extra_entry *to;

	if (line.len < 2 || parse_entry(bytes_from(line, 1), &e) || !(to = allocate_entry(a)))
		return; /* a later version may have written it */
	*to = (struct extra_entry){.entry = e, .is_disabled = line.at[0] == '-'};
}

void extra_bootstrap_load(struct extra_bootstrap *a, struct bytes record)
{
	while (record.len) {
		const uint8_t *end = memchr(record.at, '\n', record.len);
		size_t len = end ? (size_t)(end - record.at) : record.len;

		load_line(a, bytes_head(record, len));
		record = bytes_from(record, len + 1);
	}
}

void extra_bootstrap_deinit(struct extra_bootstrap *a)
{
	free(a->at);
}

const struct config_bootstrap *extra_bootstrap_at(const struct extra_bootstrap *a, bool is_enabled, size_t i)
{
	for (size_t k = 0; k < a->count; k++)
		if (a->at[k].is_disabled != is_enabled && i-- == 0)
			return &a->at[k].entry;
	return NULL;
}

static bool is_configured(const struct config *config, const struct config_bootstrap *e)
{
	for (size_t i = 0; i < config->bootstrap_count; i++)
		if (is_same_entry(&config->bootstrap[i], e))
			return true;
	return false;
}

/* An IPv4 address also passes as a DNS name, and an earlier version may have stored it as one. */
static int parse_typed_entry(const struct extra_bootstrap *a, struct bytes text, struct config_bootstrap *ret)
{
	if (parse_entry(text, ret) == 0 && (!ip_parse(text, &(struct maddr_ip){0}) || find_entry(a, ret)))
		return 0;
	*ret = (struct config_bootstrap){.type = BOOTSTRAP_MULTIADDR};
	return text.len > BOOTSTRAP_TEXT_MAX || endpoint_parse_single(text, &ret->maddr) ? P2P_ERR_INVALID : 0;
}

int extra_bootstrap_set(struct extra_bootstrap *a, const struct config *config, struct bytes address, bool on,
	struct buf *record, bool *ret_changed)
{
	size_t count = a->count;
	struct extra_entry *to, before;
	struct config_bootstrap e;
	int err = parse_typed_entry(a, address, &e);

	*ret_changed = false;
	if (err)
		return err;
	if (is_configured(config, &e))
		return on ? 0 : P2P_ERR_DENIED;
	to = find_entry(a, &e);
	if (!to && !on)
		return P2P_ERR_NOT_FOUND;
	if (to && to->is_disabled != on)
		return 0;
	if (!to && !(to = allocate_entry(a)))
		return P2P_ERR_FULL;
	before = *to;
	*to = (struct extra_entry){.entry = e, .is_disabled = !on};
	err = encode_entries(a, record);
	if (err) { /* with long addresses, the record fills up before the table does */
		*to = before;
		a->count = count;
		return P2P_ERR_FULL;
	}
	*ret_changed = true;
	return 0;
}

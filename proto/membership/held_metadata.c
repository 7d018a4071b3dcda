/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/held_metadata.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/p2pos/gap_report.h"

struct held_metadata {
	uint64_t seq, checksum;
	int64_t drained_sec;
	bool is_unsent, is_contested;
	char label[NODE_NAME_SIZE + 1];
	uint16_t gaps_at, gaps_len; /* within `sealed` */
	size_t len;
	uint8_t sealed[];
};

struct held_metadata *held_metadata_new(struct bytes sealed, const struct metadata *parsed)
{
	struct held_metadata *m = xcalloc(1, sizeof(*m) + sealed.len);
	struct bytes gaps = metadata_read_gaps(sealed);

	assert(sealed.len >= sizeof(m->checksum));
	m->seq = parsed->seq;
	m->drained_sec = parsed->drained_sec;
	m->len = sealed.len;
	m->gaps_at = (uint16_t)(gaps.len ? gaps.at - sealed.at : 0);
	m->gaps_len = (uint16_t)gaps.len;
	memcpy(m->sealed, sealed.at, sealed.len);
	/* The envelope ends with the signature, which serves as a hash. */
	for (size_t i = 0; i < sizeof(m->checksum); i++)
		m->checksum = m->checksum << 8 | sealed.at[sealed.len - 1 - i];
	return m;
}

struct bytes held_metadata_sealed(const struct held_metadata *m)
{
	return bytes_of(m->sealed, m->len);
}

struct bytes held_metadata_gaps(const struct held_metadata *m)
{
	return bytes_of(m->sealed + m->gaps_at, m->gaps_len);
}

void held_metadata_read(const struct held_metadata *m, struct metadata *ret)
{
	metadata_read(held_metadata_sealed(m), ret);
}

uint64_t held_metadata_seq(const struct held_metadata *m)
{
	return m->seq;
}

bool held_metadata_is_replaced_by(const struct held_metadata *m, const struct metadata *parsed, struct bytes sealed)
{
	return !m || parsed->seq > m->seq ||
	       (parsed->seq == m->seq && bytes_cmp(sealed, held_metadata_sealed(m)) > 0);
}

uint64_t held_metadata_checksum(const struct held_metadata *m)
{
	return m ? m->checksum : 0;
}

wall_t held_metadata_drained_at(const struct held_metadata *m)
{
	return m && m->drained_sec ? (wall_t){m->drained_sec, 0} : WALL_ZERO;
}

void held_metadata_set_name(struct held_metadata *m, struct bytes name, bool is_contested)
{
	/* A valid name contains no '?', so a label with that mark never equals the owner's name. */
	(void)snprintf(m->label, sizeof(m->label), "%.*s%s", (int)name.len, (const char *)name.at,
		is_contested ? "?" : "");
	m->is_contested = is_contested;
}

struct bytes held_metadata_name(const struct held_metadata *m)
{
	size_t len = strlen(m->label);

	assert(len > 0 || !m->is_contested);
	return bytes_of(m->label, m->is_contested ? len - 1 : len);
}

bool held_metadata_is_contested(const struct held_metadata *m)
{
	return m->is_contested;
}

const char *held_metadata_label(const struct held_metadata *m)
{
	return m->label[0] ? m->label : NULL;
}

bool held_metadata_is_unsent(const struct held_metadata *m)
{
	return m->is_unsent;
}

void held_metadata_set_unsent(struct held_metadata *m, bool is_unsent)
{
	m->is_unsent = is_unsent;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/short_id.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "proto/base/normalize.h"

#define HEAD 12
#define TAIL 7
_Static_assert(SHORT_ID_SIZE > HEAD + 2 + TAIL, "head, two points, tail and a NUL");
#define TYPOS_MAX 4
#define LONGEST 60 /* a peer id has up to 52 characters in base58 */

char *short_id_text(const char *peer_id, char *to)
{
	size_t len = strlen(peer_id);

	if (len <= HEAD + 2 + TAIL || len > LONGEST)
		return NULL;
	(void)snprintf(to, SHORT_ID_SIZE, "%.*s..%s", HEAD, peer_id, peer_id + len - TAIL);
	return to;
}

int short_id_parse(struct bytes typed, struct short_id *ret)
{
	static const struct bytes gaps[] = {{(const uint8_t *)"..", 2}, {(const uint8_t *)"\xe2\x80\xa6", 3}};

	if (plain_word(typed, &typed))
		return P2P_ERR_INVALID;
	*ret = (struct short_id){.head = typed};
	for (size_t i = 0; i < sizeof(gaps) / sizeof(gaps[0]); i++) {
		const uint8_t *gap = memmem(typed.at, typed.len, gaps[i].at, gaps[i].len);

		if (!gap)
			continue;
		ret->head = bytes_head(typed, (size_t)(gap - typed.at));
		ret->tail = bytes_from(typed, ret->head.len + gaps[i].len);
		break;
	}
	return 0;
}

bool short_id_fits(const struct short_id *s, const char *peer_id)
{
	struct bytes id = bytes_str(peer_id);

	return id.len >= s->head.len + s->tail.len && bytes_starts(id, s->head) &&
	       bytes_eq(bytes_from(id, id.len - s->tail.len), s->tail);
}

bool short_id_identifies(struct bytes typed, const char *peer_id)
{
	struct short_id s;

	return short_id_parse(typed, &s) == 0 && s.head.len + s.tail.len >= HEAD + TAIL &&
	       s.head.len >= SHORT_ID_HEAD_MIN && short_id_fits(&s, peer_id);
}

bool short_id_is_mistyped(struct bytes typed, const char *peer_id)
{
	size_t wrong = 0;

	if (plain_word(typed, &typed) || typed.len != strlen(peer_id))
		return false;
	for (size_t i = 0; i < typed.len; i++)
		wrong += typed.at[i] != (uint8_t)peer_id[i];
	return wrong > 0 && wrong <= TYPOS_MAX;
}

size_t short_id_first(const struct short_id *s, const void *texts, size_t count, size_t stride)
{
	size_t low = 0;

	while (low < count) {
		size_t middle = low + (count - low) / 2;
		const char *text = *(const char *const *)((const char *)texts + middle * stride);

		if (bytes_cmp(bytes_str(text), s->head) < 0)
			low = middle + 1;
		else
			count = middle;
	}
	return low;
}

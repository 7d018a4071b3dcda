/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/later.h"

#define TYPE_NEW_TICKET 4
#define TYPE_KEY_UPDATE 24

/* Its one byte is the last of `in`. */
static enum tls_later_news key_update(struct tls_later *l, struct bytes in)
{
	if (in.len != 1 || in.at[0] > 1 || memcmp(l->head, TLS_NEW_KEYS, sizeof(l->head)) != 0)
		return TLS_LATER_FAULT;
	l->head_len = 0;
	return in.at[0] ? TLS_LATER_KEYS_BOTH : TLS_LATER_KEYS;
}

enum tls_later_news tls_later_read(struct tls_later *l, struct bytes in)
{
	for (;;) {
		struct bytes skipped = bytes_head(in, l->skip);

		l->skip -= (uint32_t)skipped.len;
		in = bytes_from(in, skipped.len);
		if (in.len == 0)
			return TLS_LATER_NOTHING;
		if (l->head_len == sizeof(l->head))
			return key_update(l, in);
		l->head[l->head_len++] = in.at[0];
		in = bytes_from(in, 1);
		if (l->head[0] != TYPE_NEW_TICKET && l->head[0] != TYPE_KEY_UPDATE)
			return TLS_LATER_FAULT;
		if (l->head[0] == TYPE_NEW_TICKET && l->head_len == sizeof(l->head)) {
			l->skip = (uint32_t)l->head[1] << 16 | (uint32_t)l->head[2] << 8 | l->head[3];
			l->head_len = 0;
		}
	}
}

bool tls_later_is_cut(const struct tls_later *l)
{
	return l->skip > 0 || l->head_len > 0;
}

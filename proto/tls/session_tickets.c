/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/session_tickets.h"

#define TYPE_NEW_TICKET 4

bool tls_skip_tickets(struct tls_ticket_skipper *l, struct bytes in)
{
	for (;;) {
		struct bytes skipped = bytes_head(in, l->skip);

		l->skip -= (uint32_t)skipped.len;
		in = bytes_from(in, skipped.len);
		if (in.len == 0)
			return true;
		if (l->head_len == 0 && in.at[0] != TYPE_NEW_TICKET)
			return false;
		l->head[l->head_len++] = in.at[0];
		in = bytes_from(in, 1);
		if (l->head_len == sizeof(l->head)) {
			l->skip = (uint32_t)l->head[1] << 16 | (uint32_t)l->head[2] << 8 | l->head[3];
			l->head_len = 0;
		}
	}
}

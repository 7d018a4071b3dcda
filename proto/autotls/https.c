/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/autotls/https.h"

#include "proto/base/text.h"

#define DAY_SEC 86400

int64_t https_get_retry_after(const struct http1_head *h)
{
	const struct http1_field *f = http1_field(h, "retry-after", 0);
	int64_t sec = 0;

	for (size_t i = 0; f && i < f->value.len; i++) {
		if (f->value.at[i] < '0' || f->value.at[i] > '9')
			return 0; /* an HTTP date is ignored; our own backoff is longer in practice */
		sec = sec * 10 + f->value.at[i] - '0';
		if (sec > DAY_SEC)
			return DAY_SEC;
	}
	return sec;
}

void https_quote_text(struct buf *out, struct bytes text, size_t max)
{
	struct buf line = BUF_WITH_MAX(max);
	bool blank = false;

	text = text_trim(text);
	for (size_t i = 0; i < text.len && line.len < max; i++) {
		bool is_blank = text.at[i] == ' ' || text.at[i] == '\n' || text.at[i] == '\r' || text.at[i] == '\t';

		if (!is_blank || !blank)
			/* The loop condition ensures that there is room. */
			(void)buf_put_u8(&line, is_blank ? ' ' : text.at[i]);
		blank = is_blank;
	}
	(void)text_escape(out, buf_bytes(&line), max); /* truncated if it does not fit */
	buf_deinit(&line);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/jsontext.h"

#include "proto/base/err.h"

json_t *jsontext_parse(struct bytes text)
{
	return json_loadb((const char *)text.at, text.len, JSON_REJECT_DUPLICATES, NULL);
}

struct sink {
	struct buf *out;
	bool is_full;
};

/* jansson ignores a failure while it writes a key, so the failure is remembered. */
static int append(const char *at, size_t len, void *arg)
{
	struct sink *sink = arg;

	sink->is_full = sink->is_full || buf_put(sink->out, bytes_of(at, len)) != 0;
	return sink->is_full ? -1 : 0;
}

int jsontext_put(struct buf *out, const json_t *v)
{
	const size_t flags = JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(12);
	struct sink sink = {.out = out};

	return json_dump_callback(v, append, &sink, flags) ? P2P_ERR_TOO_LARGE : 0;
}

int jsontext_put_string(struct buf *out, struct bytes text)
{
	json_t *v = json_stringn_nocheck(text.len ? (const char *)text.at : "", text.len);
	int err = jsontext_put(out, v);

	json_decref(v);
	return err;
}

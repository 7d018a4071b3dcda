/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a request to the HTTP API. The target parses its head, query, stream mode and event filter. The parser
 * must decide by the time the input reaches the maximum request size. */
#include "proto/base/err.h"
#include "proto/http/mode.h"
#include "proto/rpc/events.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_within(struct bytes part, const uint8_t *data, size_t size)
{
	return part.len == 0 || (part.at >= data && part.at + part.len <= data + size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf name = BUF_WITH_MAX(HTTP1_HEAD_BYTES_MAX), value = BUF_WITH_MAX(HTTP1_HEAD_BYTES_MAX);
	struct event_filter filter = EVENT_FILTER_INIT;
	struct refusal why = {0};
	struct request r;
	enum http_mode mode;
	struct bytes rest;
	int err = request_read(bytes_of(data, size), &r, &why), bad;

	CHECK(err != P2P_ERR_AGAIN || size < REQUEST_BYTES_MAX);
	CHECK(err != P2P_ERR_REFUSED || (why.status >= 400 && why.text && *why.text));
	if (err)
		return 0;
	CHECK(is_within(r.path, data, size) && is_within(r.query, data, size) && is_within(r.body, data, size));
	CHECK(r.body.len <= REQUEST_BODY_BYTES_MAX);
	if (http_mode_of(&r, &mode) == 0)
		CHECK(*http_mode_name(mode));
	rest = r.query;
	while (request_next(&rest, &name, &value, &bad)) {
		CHECK(name.len + value.len <= r.query.len);
		CHECK(!memchr(name.data ? name.data : data, '\0', name.len) && !memchr(value.data ? value.data : data, '\0', value.len));
		(void)event_filter_add(&filter, buf_bytes(&name), buf_bytes(&value));
	}
	CHECK(filter.count <= EVENT_PAIRS_MAX);
	event_filter_deinit(&filter);
	buf_deinit(&name);
	buf_deinit(&value);
	return 0;
}

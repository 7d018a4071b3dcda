/* SPDX-License-Identifier: Apache-2.0 */
/* The input is an HTTP response, and the first byte selects the fragment size. The result must not depend on the
 * fragmentation, and the body must respect its limit. The input is also parsed as a URL, which must not contain white
 * space. */
#include "proto/base/err.h"
#include "proto/http/reply.h"
#include "proto/http/url.h"
#include "tests/fuzz/check.h"

#define BODY_MAX 200
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int read_cut(struct reply *r, struct bytes in, size_t cut)
{
	int err = 0;

	reply_init(r, false, BODY_MAX);
	for (; !err && in.len; in = bytes_from(in, cut))
		err = reply_recv(r, bytes_head(in, cut));
	CHECK(r->body.len <= BODY_MAX);
	return err ? err : reply_end(r);
}

static void check_url(struct bytes in)
{
	struct url u;

	if (url_parse(in, &u))
		return;
	CHECK(u.port && u.host[0] && u.target.len && u.target.at[0] == '/');
	CHECK(!memchr(in.at, '\r', in.len) && !memchr(in.at, '\n', in.len) && !memchr(in.at, ' ', in.len));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_from(bytes_of(data, size), 1);
	struct reply whole, cut;
	int err;

	if (size == 0)
		return 0;
	err = read_cut(&whole, in, in.len);
	CHECK(read_cut(&cut, in, data[0] + 1u) == err);
	if (!err) {
		CHECK(bytes_eq(buf_bytes(&whole.body), buf_bytes(&cut.body)));
		CHECK(whole.head.status >= 200 && whole.head.status == cut.head.status);
		for (size_t i = 0; i < whole.head.count; i++)
			CHECK(bytes_eq(whole.head.fields[i].value, cut.head.fields[i].value));
	}
	reply_deinit(&whole);
	reply_deinit(&cut);
	check_url(in);
	return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a request to `p2posctl web`. Without the secret or the session key, it may only fetch the page. The
 * parser must decide by the time the input reaches the maximum request size. The seed corpus contains both tokens. */
#include <string.h>

#include "proto/http/ui_access.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct ui_access fresh = {"00000000000000000000000000000000", "11111111111111111111111111111111", false};
	struct ui_access d = fresh, read_only;
	struct ui_request q;

	CHECK(ui_access_init_read_only(&read_only, bytes_str(fresh.key)) == 0);
	if (ui_access_read_request(&read_only, bytes_of(data, size), &q) && q.kind != UI_REQUEST_PAGE && q.kind != UI_REQUEST_REFUSED)
		CHECK(q.kind == UI_REQUEST_CALL && memmem(data, size, fresh.key, UI_TOKEN_SIZE - 1));

	if (!ui_access_read_request(&d, bytes_of(data, size), &q)) {
		CHECK(size < UI_REQUEST_BYTES_MAX);
		return 0;
	}
	CHECK(q.text && q.text[0] && (q.status == 200) == (q.kind != UI_REQUEST_REFUSED));
	CHECK(q.kind != UI_REQUEST_OPEN || memmem(data, size, fresh.secret, UI_TOKEN_SIZE - 1));
	CHECK((q.kind == UI_REQUEST_OPEN) == (d.secret[0] == '\0'));
	if (q.kind == UI_REQUEST_PAGE || q.kind == UI_REQUEST_OPEN || q.kind == UI_REQUEST_REFUSED)
		return 0;
	CHECK(memmem(data, size, fresh.key, UI_TOKEN_SIZE - 1));
	CHECK(q.body.len <= UI_BODY_BYTES_MAX);
	CHECK(q.which.len < size);
	CHECK(q.body.len == 0 || (q.body.at >= data && q.body.at + q.body.len <= data + size));
	return 0;
}

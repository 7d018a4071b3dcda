/* SPDX-License-Identifier: Apache-2.0 */
/* Any text as a request to `p2posctl web`. Without the words of this door nobody gets further than the page,
 * and an answer comes at the latest when there is as much as the door takes. The seed has both words. */
#include <string.h>

#include "proto/http/door.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct door fresh = {"00000000000000000000000000000000", "11111111111111111111111111111111", false};
	struct door d = fresh, read_only;
	struct door_request q;

	CHECK(door_init_read_only(&read_only, bytes_str(fresh.key)) == 0);
	if (door_read(&read_only, bytes_of(data, size), &q) && q.kind != DOOR_PAGE && q.kind != DOOR_REFUSED)
		CHECK(q.kind == DOOR_CALL && memmem(data, size, fresh.key, DOOR_WORD_SIZE - 1));

	if (!door_read(&d, bytes_of(data, size), &q)) {
		CHECK(size < DOOR_BYTES_MAX);
		return 0;
	}
	CHECK(q.text && q.text[0] && (q.status == 200) == (q.kind != DOOR_REFUSED));
	CHECK(q.kind != DOOR_OPEN || memmem(data, size, fresh.secret, DOOR_WORD_SIZE - 1));
	CHECK((q.kind == DOOR_OPEN) == (d.secret[0] == '\0'));
	if (q.kind != DOOR_CALL && q.kind != DOOR_NEWS && q.kind != DOOR_PIECE)
		return 0;
	CHECK(memmem(data, size, fresh.key, DOOR_WORD_SIZE - 1));
	CHECK(q.body.len <= DOOR_BODY_BYTES_MAX);
	CHECK(q.which.len < size);
	CHECK(q.body.len == 0 || (q.body.at >= data && q.body.at + q.body.len <= data + size));
	return 0;
}

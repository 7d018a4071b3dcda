/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_invite.c: the input is a list of invitations. Whatever parses must round-trip with the same verification
 * result. */
#include "proto/membership/join_reports.h"
#include "proto/p2pos/invite.h"

#include <assert.h>

#define ENTRIES_MAX 65536 /* the limit on values in INVITE_TABLE_LIMITS */

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	struct invite_list l, again;
	struct buf first = BUF_INIT, second = BUF_INIT;
	static const struct invite *list[ENTRIES_MAX];
	static struct join_reports reports;
	struct invite_comparison comparison;

	(void)invite_comparison_parse(bytes_of(at, len), &comparison);
	if (join_reports_parse(bytes_of(at, len), &reports) == 0)
		assert(reports.count <= JOIN_REQUESTS_MAX);
	if (invite_list_parse(bytes_of(at, len), &l))
		return 0;
	assert(l.count <= ENTRIES_MAX);
	for (size_t i = 0; i < l.count; i++)
		list[i] = &l.at[i];
	assert(invite_list_print(&first, list, l.count) == 0);
	assert(invite_list_parse(buf_bytes(&first), &again) == 0);
	assert(again.count == l.count);
	for (size_t i = 0; i < l.count; i++) {
		/* An unparsable signature is encoded as a missing one. */
		assert((invite_verify(&l.at[i]) == 0) == (invite_verify(&again.at[i]) == 0));
		list[i] = &again.at[i];
	}
	assert(invite_list_print(&second, list, l.count) == 0);
	assert(bytes_eq(buf_bytes(&first), buf_bytes(&second)));
	invite_list_deinit(&l);
	invite_list_deinit(&again);
	buf_deinit(&first);
	buf_deinit(&second);
	return 0;
}

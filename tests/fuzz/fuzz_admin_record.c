/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_admin_record.c: any bytes as a stored admin record, and as a request and a response of its exchange. */
#include "proto/trust/admin_record.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

static enum admin_proof_reason check_fields(void *arg, const struct admin_proof *proof, wall_t at)
{
	const struct admin_proof_rules rules = {.cluster_id = "prod", .peer = &proof->peer, .at = at};

	(void)arg;
	return admin_proof_check_fields(proof, &rules);
}

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	struct admin_record record = {.check = check_fields}, again = record;
	struct admin_push push = {0};
	struct admin_summary summary;
	struct buf out = BUF_INIT;

	admin_record_load(&record, bytes_of(at, len));
	(void)admin_record_respond(&record, bytes_of(at, len), &out);
	while (admin_push_request(&push, &record, &out))
		if (admin_push_receive(&push, &record, bytes_of(at, len)))
			break;
	for (size_t i = 0; admin_record_next_expiring(&record, &i, (wall_t){1798000000, 0}, &summary);)
		assert(summary.valid_to.sec >= 1798000000);
	buf_reset(&out);
	admin_record_encode(&record, &out);
	admin_record_load(&again, buf_bytes(&out));
	assert(again.digest == record.digest);
	admin_record_deinit(&record);
	admin_record_deinit(&again);
	buf_deinit(&out);
	return 0;
}

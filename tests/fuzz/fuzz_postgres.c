/* SPDX-License-Identifier: Apache-2.0 */
/* The stored value of --postgres, and the same input as a primary_conninfo. */
#include <stdlib.h>
#include <string.h>

#include "proto/service/postgres/rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf text = BUF_INIT, once = BUF_INIT, twice = BUF_INIT;
	struct pg_record record;

	if (pg_record_decode(bytes_of(data, size), &record) == 0) {
		pg_record_encode(&once, &record);
		must(once.len <= 1024 && pg_record_decode(buf_bytes(&once), &record) == 0);
		pg_record_encode(&twice, &record);
		must(bytes_eq(buf_bytes(&once), buf_bytes(&twice)));
	}
	buf_reset(&once);
	buf_reset(&twice);
	must(buf_put(&text, bytes_of(data, size)) == 0);
	/* `ready` compares the setting with its redirection, so a second one must change nothing. */
	if (pg_conninfo_redirect(&once, NULL, buf_cstr(&text), "::1", 5432, "a") == 0) {
		must(pg_conninfo_redirect(&twice, NULL, buf_cstr(&once), "::1", 5432, "a") == 0);
		must(bytes_eq(buf_bytes(&once), buf_bytes(&twice)));
		must(pg_conninfo_redirect(&once, &twice, buf_cstr(&text), "::1", 5432, "a") == 0);
	}
	buf_deinit(&text);
	buf_deinit(&once);
	buf_deinit(&twice);
	return 0;
}

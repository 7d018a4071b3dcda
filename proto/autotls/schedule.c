/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/autotls/schedule.h"

int64_t autotls_retry_sec(unsigned failures, int64_t asked)
{
	int64_t sec = AUTOTLS_RETRY_FIRST_SEC;

	for (; failures > 1 && sec < AUTOTLS_RETRY_MAX_SEC; failures--)
		sec *= 2;
	if (sec < asked)
		sec = asked;
	return sec < AUTOTLS_RETRY_MAX_SEC ? sec : AUTOTLS_RETRY_MAX_SEC;
}

wall_t autotls_renewal_time(wall_t from, wall_t until)
{
	return wall_add_sec(from, (until.sec - from.sec) / 3 * 2);
}

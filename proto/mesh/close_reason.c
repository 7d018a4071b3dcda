/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/close_reason.h"

#include "proto/base/enum.h"

static const struct enum_label reasons[] = {[CLOSE_NONE] = {0}, CLOSE_REASONS(ENUM_LABEL)};

const char *close_reason_name(enum close_reason reason)
{
	return reason == CLOSE_NONE ? NULL : ENUM_GET(reasons, reason).name;
}

enum close_reason close_reason_parse(const char *name)
{
	int reason = ENUM_FIND(reasons, name);

	return reason < 0 ? CLOSE_NONE : (enum close_reason)reason;
}

bool close_reason_is_remote(enum close_reason reason)
{
	return reason >= CLOSE_REMOTE_CLOSE && reason <= CLOSE_TRANSPORT_FAILED;
}

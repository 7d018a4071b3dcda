/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/alive.h"

#include <string.h>

const char *alive_kind_name(enum alive_kind kind)
{
	switch (kind) {
	case ALIVE_NEVER: return "never";
	case ALIVE_HANDSHAKE: return "handshake";
	case ALIVE_BYTES: return "bytes";
	case ALIVE_PONG: return "pong";
	case ALIVE_HEARTBEAT: return "heartbeat";
	case ALIVE_RELAYED: return "relayed";
	case ALIVE_INDIRECT: return "carried";
	}
	return "never";
}

const char *alive_loss_name(enum alive_loss loss)
{
	switch (loss) {
	case LOSS_NONE: return "none";
	case LOSS_REMOTE: return "remote_close";
	case LOSS_OURS: return "our_close";
	case LOSS_ERROR: return "conn_error";
	case LOSS_SILENCE: return "silence";
	case LOSS_OUTSIDE: return "no_member_there";
	case LOSS_EXPIRED: return "heartbeat_expired";
	case LOSS_UNREACHABLE: return "out_of_reach";
	case LOSS_NEVER_SEEN: return "never";
	}
	return "none";
}

enum alive_loss alive_loss_parse(const char *name)
{
	for (enum alive_loss loss = LOSS_REMOTE; loss <= LOSS_NEVER_SEEN; loss++)
		if (strcmp(name, alive_loss_name(loss)) == 0)
			return loss;
	return LOSS_NONE;
}

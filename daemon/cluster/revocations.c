/* SPDX-License-Identifier: Apache-2.0 */
/* revocations.c: client and server of /p2pos/revocations/1.0.0 (p2pos.md 3.7). */
#include "daemon/cluster/drive_private.h"
#include "daemon/sys/log.h"
#include "proto/cluster/trust.h"
#include "proto/p2pos/protocols.h"
#include "proto/trust/revocation_sync.h"

static void on_request(void *arg, struct ask_call *call, int err, struct bytes json)
{
	struct drive *d = arg;
	struct buf response = BUF_INIT;

	if (err || core_revocations_request(d->o.core, ask_call_conn(call), json, &response))
		ask_refuse(call);
	else
		ask_answer(call, buf_bytes(&response));
	buf_deinit(&response);
	drive_wake(d);
}

void revocations_serve(struct drive *d)
{
	static const struct json_limits limits = REVOCATION_REQUEST_LIMITS;
	const struct ask_service service = {
		.protocol = PROTOCOL_REVOCATIONS, .limits = &limits, .on_question = on_request, .arg = d};

	(void)ask_serve(d->o.streams, &service); /* fails only for a name that is served twice */
}

static void on_response(struct question *q, int err, struct bytes json)
{
	struct drive *d = q->d;

	if (err)
		log_debug("NETWORK", "send_failed", kv_peer("peer_id", &q->peer), kv_err("error", err));
	core_revocations_response(d->o.core, q->conn, err ? BYTES_NONE : json, drive_wall(d), drive_now(d));
	drive_wake(d);
}

void revocations_send_request(struct drive *d, uint64_t conn, struct bytes json)
{
	static const struct json_limits limits = REVOCATION_RESPONSE_LIMITS;

	question_send(d, conn, PROTOCOL_REVOCATIONS, json, &limits, PULL_MS, on_response);
}

int drive_add_revocations(struct drive *d, const struct reset *resets, size_t count)
{
	int err = core_add_revocations(d->o.core, resets, count, drive_wall(d), drive_now(d));

	drive_wake(d);
	return err;
}

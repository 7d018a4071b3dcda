/* SPDX-License-Identifier: Apache-2.0 */
/* town_revocations.c: carries the exchange of revoked keys between simulated nodes, and stores them. */
#include "tests/lib/town_parts.h"

/* The write takes no time. */
void town_store_revocations(struct node *n, struct bytes text)
{
	if (!n->disk.is_full) {
		buf_reset(&n->disk.revocations);
		(void)buf_put(&n->disk.revocations, text);
	}
	core_revocations_stored(n->core, !n->disk.is_full);
}

void town_request_revocations(struct wire *w, struct bytes request)
{
	if (!w)
		return;
	w->awaits_revocations = true;
	town_say(w, REVOCATIONS, request);
}

/* An empty response stands for a refused stream. */
void town_answer_revocations(struct node *n, struct wire *w, struct bytes request)
{
	struct buf response = BUF_INIT;

	(void)core_revocations_request(n->core, w->id, request, &response);
	town_say(w, REVOCATIONS_ANSWER, buf_bytes(&response));
	buf_deinit(&response);
}

void town_receive_revocations(struct town *t, struct node *n, struct wire *w, struct bytes response)
{
	if (!w->awaits_revocations)
		return;
	w->awaits_revocations = false;
	core_revocations_response(n->core, w->id, response, NOW(t, n));
}

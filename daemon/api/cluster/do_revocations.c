/* SPDX-License-Identifier: Apache-2.0 */
/* do_revocations.c: member.add_revocations, which revokes keys without changing the snapshot. */
#include <stdlib.h>

#include "daemon/api/dispatch.h"
#include "daemon/cluster/drive.h"
#include "daemon/control/client.h"
#include "daemon/control/server.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/cluster/trust.h"
#include "proto/trust/key_change.h"

#define STORED_CHECK_MS 10

/* A call of member.add_revocations that waits for the disk. */
struct storing {
	struct wait wait;
	struct control *control;
	struct ticket *ticket;
	struct timer timer;
	bool is_changed;
};

static void free_storing(struct storing *s)
{
	list_remove(&s->wait.node);
	loop_timer_stop(s->control->loop, &s->timer);
	free(s);
}

static void on_storing_close(struct wait *w)
{
	struct storing *s = list_entry(w, struct storing, wait);

	ticket_fail(s->ticket, RPC_ERR_SHUTTING_DOWN, NULL);
	free_storing(s);
}

static void check_stored(void *arg, mono_t now)
{
	struct storing *s = arg;

	(void)now;
	switch (core_check_revocations_stored(s->control->node->core)) {
	case REVOCATIONS_STORING: loop_timer_in_ms(s->control->loop, &s->timer, STORED_CHECK_MS); return;
	case REVOCATIONS_STORED: ticket_ok(s->ticket, json_pack("{s:b}", "changed", s->is_changed)); break;
	case REVOCATIONS_NOT_STORED:
		ticket_fail(s->ticket, RPC_ERR_STORAGE, "the revocation could not be stored, and a restart may undo it");
		break;
	}
	free_storing(s);
}

static struct answer *answer_when_stored(struct call *c, bool is_changed)
{
	struct storing *s = xmalloc(sizeof(*s));

	*s = (struct storing){.wait = {.on_close = on_storing_close},
		.control = call_client(c)->control,
		.timer = TIMER(check_stored, s),
		.is_changed = is_changed};
	list_append(&s->control->waits, &s->wait.node);
	loop_timer_in_ms(s->control->loop, &s->timer, 0);
	return call_later(c, &s->ticket);
}

struct answer *do_MEMBER_ADD_REVOCATIONS(struct call *c)
{
	const struct control_node *n = call_node(c);
	const struct revoked_keys *set = core_revoked_keys(n->core);
	const struct revoked_digest before = set->digest;
	const json_t *texts = call_param(c, "resets");
	const size_t count = json_array_size(texts);
	struct reset *resets;
	int err = 0;

	if (count > KEY_CHANGE_RESETS_MAX)
		return call_refuse_param(c, "resets", "has too many entries");
	resets = xcalloc(count + 1, sizeof(*resets));
	for (size_t i = 0; i < count && !err; i++)
		err = reset_parse(bytes_str(json_string_value(json_array_get(texts, i))), &resets[i]);
	if (!err)
		err = drive_add_revocations(n->drive, resets, count);
	free(resets);
	if (err == P2P_ERR_SIGNATURE)
		return call_fail_with(c, RPC_ERR_SNAPSHOT_REJECTED, json_pack("{s:s}", "detail", "reset"), NULL,
			"a revocation is not signed with the current system key");
	if (err)
		return call_refuse_param(c, "resets", "has an entry that is not a reset");
	return answer_when_stored(c, !revoked_digest_eq(&before, &set->digest));
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/candidate/hook.h"

#include <assert.h>
#include <string.h>

#include "proto/base/text.h"

const char *hook_state_name(enum hook_state state)
{
	static const char *const names[] = {[HOOK_INIT] = "BACKUP",
		[HOOK_BACKUP] = "BACKUP",
		[HOOK_MASTER] = "MASTER",
		[HOOK_FAULT] = "FAULT",
		[HOOK_STOP] = "STOP"};

	return names[state];
}

void hook_init(struct hook *h, mono_t now)
{
	*h = (struct hook){.is_state_due = true, .due_since = now};
}

/* ---- what is due ---- */

static bool is_new_holder(const struct hook_node *old, const struct hook_node *present)
{
	if (old->token != present->token)
		return true;
	if (strcmp(old->id, present->id) != 0)
		return true;
	if (!present->address[0]) /* the former one is still the best that is known */
		return false;
	return strcmp(old->address, present->address) != 0;
}

static bool is_due(const struct hook *h)
{
	return h->is_state_due || is_new_holder(&h->run.values.holder, &h->values.holder);
}

static bool has_new_role(const struct hook *h)
{
	return (h->values.state == HOOK_MASTER) != (h->run.values.state == HOOK_MASTER);
}

static int64_t double_backoff_ms(int64_t ms)
{
	if (!ms)
		return HOOK_BACKOFF_MS;
	return 2 * ms < HOOK_BACKOFF_MS_MAX ? 2 * ms : HOOK_BACKOFF_MS_MAX;
}

void hook_request(struct hook *h, mono_t now)
{
	if (!is_due(h) || h->error[0])
		h->due_since = now;
	h->error[0] = '\0';
	h->retry_ms = 0;
	h->is_state_due = true;
	h->has_refused_repeat = false;
}

void hook_end_backoff(struct hook *h)
{
	h->retry_ms = 0;
}

void hook_verify(struct hook *h)
{
	hook_end_backoff(h);
	h->must_verify = h->repeat_ms != 0;
}

bool hook_is_verified(const struct hook *h)
{
	if (!h->is_defined)
		return true;
	if (h->must_verify || h->activity != HOOK_IDLE)
		return false;
	return hook_report(h) == REPORT_HOOK_CURRENT;
}

/* ---- events that the hook may have caused ---- */

static bool follows_run(const struct hook *h, mono_t at)
{
	return h->activity != HOOK_IDLE || mono_since_ms(at, h->ended_at) < HOOK_EFFECT_MS;
}

static void reset_repeats(struct hook *h)
{
	h->repeats = 0;
	h->damping_ms = 0;
}

/* Returns false beyond the limit. */
static bool count_repeat(struct hook *h, bool may_be_effect)
{
	if (!may_be_effect) {
		reset_repeats(h);
		return true;
	}
	if (h->repeats == HOOK_REPEATS_MAX)
		return false;
	h->repeats++;
	return true;
}

static bool repeat_run(struct hook *h, bool may_be_effect, mono_t now)
{
	if (!h->is_defined)
		return true;
	if (is_due(h) && !h->error[0]) { /* this costs no further run */
		h->is_state_due = true;
		return true;
	}
	if (!count_repeat(h, may_be_effect)) {
		h->has_refused_repeat = true;
		return false;
	}
	hook_request(h, now);
	return true;
}

bool hook_note_restoration(struct hook *h, mono_t now)
{
	return repeat_run(h, h->activity != HOOK_IDLE, now);
}

/* A hook that restarts the application makes the check fail for a moment, and would do so in every run. */
static bool is_restart_by_hook(const struct hook *h, mono_t failed_at, mono_t now)
{
	if (!mono_before(h->began_at, failed_at))
		return false;
	if (h->activity != HOOK_IDLE && h->activity != HOOK_REPEATING)
		return true;
	return mono_before(failed_at, h->ended_at) && follows_run(h, now);
}

bool hook_note_recovery(struct hook *h, mono_t failed_at, mono_t now)
{
	if (is_restart_by_hook(h, failed_at, now))
		return true;
	return repeat_run(h, follows_run(h, failed_at), now);
}

/* A hook that does not wait for its restart, as with `systemctl restart --no-block`, would cause one after each run. */
void hook_note_restart(struct hook *h, mono_t at, mono_t now)
{
	if (is_restart_by_hook(h, at, now))
		return;
	if (h->follows_restart && mono_since_ms(at, h->ended_at) < HOOK_RESTART_MS)
		return;
	h->follows_restart = repeat_run(h, follows_run(h, at), now);
}

static void change_state(struct hook *h, enum hook_state state, mono_t now)
{
	if (state == HOOK_MASTER || state == HOOK_STOP || h->values.state == HOOK_MASTER)
		reset_repeats(h);
	else if (state == HOOK_FAULT && !count_repeat(h, follows_run(h, now)))
		h->damping_ms = double_backoff_ms(h->damping_ms);
	hook_request(h, now);
}

static void change_holder(struct hook *h, mono_t now)
{
	if (!is_due(h))
		h->due_since = now;
	if (h->has_working_holder)
		hook_end_backoff(h);
}

void hook_set_values(struct hook *h, const struct hook_values *v, mono_t now)
{
	if (v->state != h->values.state || is_new_holder(&h->values.holder, &v->holder))
		h->follows_restart = false;
	if (v->state != h->values.state)
		change_state(h, v->state, now);
	else if (is_new_holder(&h->values.holder, &v->holder))
		change_holder(h, now);
	h->values = *v;
}

/* ---- runs ---- */

static bool awaits_holder(const struct hook *h)
{
	if (h->has_working_holder)
		return false;
	if (!h->has_run) /* an earlier supervisor may have died as the holder */
		return false;
	if (h->values.state == HOOK_MASTER)
		return false;
	if (has_new_role(h))
		return false;
	return h->values.state == HOOK_BACKUP || h->values.state == h->run.values.state;
}

static mono_t find_repetition(const struct hook *h)
{
	const mono_t last = mono_max(h->ended_at, h->repeated_at);

	if (!h->repeat_ms || h->is_ending)
		return MONO_NEVER;
	if (h->values.state != HOOK_MASTER && h->values.state != HOOK_BACKUP)
		return MONO_NEVER;
	if (h->values.state == HOOK_BACKUP && !h->has_working_holder) /* it stays free to take over */
		return MONO_NEVER;
	return h->must_verify ? last : mono_add_ms(last, h->repeat_ms);
}

mono_t hook_deadline(const struct hook *h)
{
	mono_t at = mono_add_ms(h->ended_at, h->is_state_due ? h->damping_ms : 0);

	if (!h->is_defined)
		return MONO_NEVER;
	if (h->activity == HOOK_REPEATING)
		return mono_add_ms(h->repeated_at, HOOK_SLOW_MS);
	if (h->activity != HOOK_IDLE)
		return MONO_NEVER;
	if (h->is_suspended)
		return MONO_NEVER;
	if (!is_due(h))
		return find_repetition(h);
	if (h->error[0]) /* a retry can be cancelled, so it need not wait for a holder */
		return h->is_ending ? MONO_NEVER : mono_add_ms(h->ended_at, h->retry_ms);
	if (has_new_role(h))
		return h->ended_at;
	if (h->values.state == HOOK_INIT || awaits_holder(h))
		return mono_max(at, mono_add_ms(h->due_since, h->takeover_ms));
	return at;
}

/* A hook that hangs in every run would otherwise delay most failovers. */
static bool must_cancel(const struct hook *h)
{
	if (h->activity != HOOK_RETRYING)
		return false;
	return has_new_role(h) || h->is_ending;
}

enum hook_step hook_next(struct hook *h, mono_t now)
{
	if (h->activity == HOOK_REPEATING && mono_reached(hook_deadline(h), now))
		h->activity = HOOK_RETRYING;
	if (must_cancel(h)) {
		h->activity = HOOK_CANCELLING;
		return HOOK_STEP_CANCEL;
	}
	if (!mono_reached(hook_deadline(h), now))
		return HOOK_STEP_NONE;
	h->must_verify = false;
	if (!is_due(h)) {
		h->activity = HOOK_REPEATING;
		h->run.is_new_state = h->has_refused_repeat = false;
		h->run.is_repetition = true;
		h->run.is_handover = h->is_handover;
		h->repeated_at = now;
		return HOOK_STEP_RUN;
	}
	h->activity = h->error[0] ? HOOK_RETRYING : HOOK_RUNNING;
	h->run = (struct hook_run){.values = h->values, .is_new_state = h->is_state_due, .is_handover = h->is_handover};
	h->is_state_due = false;
	h->has_refused_repeat &= !h->run.is_new_state;
	h->has_run = true;
	h->began_at = now;
	return HOOK_STEP_RUN;
}

void hook_finish(struct hook *h, const char *error, mono_t now)
{
	assert(h->activity != HOOK_IDLE);
	if (h->activity == HOOK_REPEATING && !error) /* otherwise every fault would seem to be its effect */
		h->repeated_at = now;
	else
		h->ended_at = now;
	h->activity = HOOK_IDLE;
	if (!error) {
		h->error[0] = '\0';
		h->retry_ms = 0;
		return;
	}
	if (h->is_state_due) /* the next run is the first for a new state */
		return;
	(void)text_copy(h->error, sizeof(h->error), bytes_str(error[0] ? error : "no reason is known"));
	h->retry_ms = is_due(h) ? 0 : double_backoff_ms(h->retry_ms);
	h->is_state_due = true;
}

enum report_hook hook_report(const struct hook *h)
{
	if (!h->is_defined)
		return REPORT_HOOK_CURRENT;
	if (h->error[0] || h->has_refused_repeat)
		return REPORT_HOOK_FAILED;
	if (h->activity != HOOK_IDLE && h->activity != HOOK_REPEATING)
		return REPORT_HOOK_PENDING;
	if (h->is_state_due)
		return REPORT_HOOK_PENDING;
	/* The loss of the holder affects all standbys alike, and must not change their order. */
	if (awaits_holder(h))
		return REPORT_HOOK_CURRENT;
	return is_due(h) ? REPORT_HOOK_PENDING : REPORT_HOOK_CURRENT;
}

const char *hook_describe_failure(const struct hook *h)
{
	return h->error[0] ? h->error : "each run disturbed the service; restart the service to run it again";
}

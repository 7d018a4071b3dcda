/* SPDX-License-Identifier: Apache-2.0 */
/* steps.h: what the states of machine.h share. Private to this folder. */
#ifndef P2POS_SERVICE_POSTGRES_STEPS_H
#define P2POS_SERVICE_POSTGRES_STEPS_H

#include "proto/service/postgres/machine.h"

#define PG_REPEAT_MS 200 /* before a signal or a request that has had no effect is repeated */
#define PG_IS_FULL   "the disk of the WAL or of the data has too little free space for a promotion"
#define PG_WAS_OPENED "the last primary was opened by hand, and may have commits that this copy lacks"

/* machine.c */
void pg_enter(struct pg_machine *m, enum pg_state state);
struct pg_step pg_act(enum pg_action action, const char *reason, ...) __attribute__((format(printf, 2, 3)));
struct pg_step pg_act_silently(enum pg_action action);
struct pg_step pg_wait(int64_t ms, const char *reason);
/* Like pg_act(), but waits instead if the same action has just run. */
struct pg_step pg_repeat(const struct pg_machine *m, enum pg_action action, const char *reason);
/* Enters STOPPING. */
struct pg_step pg_give_up(struct pg_machine *m, const char *reason, ...) __attribute__((format(printf, 2, 3)));
bool pg_has_done(const struct pg_machine *m, enum pg_action action);

/* consent.c */
/* Was `force` given for an outage that has ended, or without one? */
bool pg_is_force_outdated(const struct pg_facts *f);
/* Without the lease: must a mark of the copy change before anything else? `ret` is then the next step. */
bool pg_must_change_marks(const struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret);
/* The next step for a copy that is writable or must be quarantined. */
struct pg_step pg_demote_copy(const struct pg_record *r, const struct pg_facts *f);

/* standby.c */
struct pg_step pg_step_standby(struct pg_machine *m, const struct pg_facts *f);
void pg_finish_standby(struct pg_machine *m, enum pg_outcome outcome, const char *error);
/* Is the replay paused or blocked? `ret` then ends that. */
bool pg_is_replay_held(const struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret);
/* Could a restore_command be the reason why it makes no progress? */
bool pg_may_await_archive(const struct pg_recovery *r);
bool pg_is_stalled(const struct pg_machine *m, const struct pg_facts *f);

/* answer.c */
struct pg_step pg_answer_election(struct pg_machine *m, const struct pg_facts *f);
/* After PG_DETACH: is the position final? Otherwise `ret` is the next step. */
bool pg_is_detached(const struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret);

/* takeover.c */
struct pg_step pg_step_preparing(struct pg_machine *m, const struct pg_facts *f);
struct pg_step pg_step_replaying(struct pg_machine *m, const struct pg_facts *f);
struct pg_step pg_step_electing(struct pg_machine *m, const struct pg_facts *f);
struct pg_step pg_step_fetching(struct pg_machine *m, const struct pg_facts *f);
struct pg_step pg_step_recording(struct pg_machine *m, const struct pg_facts *f);
struct pg_step pg_step_promoting(struct pg_machine *m, const struct pg_facts *f);
struct pg_step pg_step_resuming(struct pg_machine *m, const struct pg_facts *f);
void pg_finish_takeover(struct pg_machine *m, enum pg_outcome outcome, const char *error);

/* guard.c */
/* Has an operator changed synchronous_standby_names? It may change the record. After true, `ret` blocks commits. */
bool pg_is_sync_overridden(struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret);

/* primary.c */
struct pg_step pg_step_primary(struct pg_machine *m, const struct pg_facts *f);
struct pg_step pg_step_stopping(struct pg_machine *m, const struct pg_facts *f);
void pg_finish_primary(struct pg_machine *m, enum pg_outcome outcome, const char *error);
void pg_finish_stopping(struct pg_machine *m, enum pg_outcome outcome, const char *error);

#endif

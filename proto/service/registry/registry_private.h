/* SPDX-License-Identifier: Apache-2.0 */
/* registry_private.h: the state of the registry. registry.c keeps the records, registry_sync.c exchanges them with
 * other members, registry_view.c combines them with the lease, and registry_outage.c follows outages. */
#ifndef P2POS_SERVICE_REGISTRY_PRIVATE_H
#define P2POS_SERVICE_REGISTRY_PRIVATE_H

#include "proto/base/list.h"
#include "proto/p2pos/member_list.h"
#include "proto/service/registry/outage.h"
#include "proto/service/registry/registry.h"

/* Could a candidate serve? It is lost if it could until recently, and that has not been reported or made up for. */
enum registry_availability { REGISTRY_UNAVAILABLE, REGISTRY_AVAILABLE, REGISTRY_LOST };

/* The probes of one of this node's ports. */
struct registry_port {
	struct probe_target target;
	struct probe_path serving, own;
	bool was_failing; /* the virtual IP, when the last run ended */
};

struct registry_budget {
	struct peer_id observer;
	uint16_t port;
	bool is_ipv6;
	struct probe_budget probes;
};

struct registry_entry {
	struct list node; /* in registry.changes */
	struct registry_service *service;
	struct record record;
	uint64_t change;    /* its number in registry.changes */
	uint64_t source;    /* the connection on which it came; 0 if it did not */
	mono_t send_at;     /* it causes no message before */
	mono_t ready_since; /* MONO_NEVER unless it is a ready standby */
	mono_t resume_by;   /* an own report from the disk counts as stopped from then on; otherwise MONO_NEVER */
	uint64_t loss_ms;   /* the time of the last loss that its earlier reports had */
	bool was_hook_behind;
	bool is_attached;   /* an own report whose supervisor is connected */
	enum registry_availability availability;
	mono_t lost_at;
	mono_t changed_at;
	uint64_t announcing; /* of an own report: the change that a majority has yet to confirm; 0: none */
	mono_t announced_at;

	/* Of an own report. */
	uint64_t seen_ms; /* Unix time of the supervisor's last call; 0 if it has made none since the start */
	mono_t silent_at; /* its evidence expires; MONO_NEVER for a supervisor that sends none */
	bool is_silent;   /* that has happened, and the record no longer has the next two */
	enum report_state silent_state;
	char silent_reason[REPORT_TEXT_SIZE];
	struct registry_port *ports; /* after registry_tick_ports(), in the order of the record */
	size_t port_count;
	uint64_t state_since_ms;        /* about when it began, in Unix time */
	bool has_new_state, was_holder; /* since, and when, `ports` were last updated */
};

/* This node's observations of the present or last gap in a service. */
struct registry_outage {
	struct outage_watch watch;
	struct record_outage draft; /* the cause so far */
	bool is_declared;           /* the gap has become an outage, and `draft` is final */
	bool saw_begin;             /* this node saw the service run right before it */
	uint64_t attempts;
	uint64_t failed_token; /* of the last attempt that is counted */
};

struct registry_service {
	char name[LEASE_NAME_SIZE];
	size_t entry_count;
	struct registry_entry **entries; /* in the order of kind and peer */
	bool has_changed;                /* REGISTRY_CHANGED is due */
	bool has_missed_end;             /* it has ended after the backup of this node */
	uint64_t failovers_seen, outages_seen;
	struct failover start; /* this node's start that is not published yet, unless its token is 0 */
	mono_t start_by;
	uint64_t running_before; /* `running_token` before that start */

	struct registry_lease lease;
	mono_t lease_until, unsure_until;
	uint64_t running_token; /* under which it was last seen running; 0 if it was not */
	uint64_t ordered_token; /* of the last start that an operator's stop has ended */
	bool is_running;
	mono_t renewed_at; /* the last renewal under `running_token` */
	mono_t stopped_at; /* when it stopped running under `running_token`, or its lease was found to have ended */
	mono_t vacant_at;  /* when REGISTRY_NO_HOLDER is due; MONO_NEVER if it is not */
	bool is_vacant;
	struct registry_outage outage;
};

/* What other members say about one that this node sees as offline. */
struct registry_probe {
	mono_t at;         /* none is asked before */
	size_t next_link;  /* the one to ask next, modulo registry.link_count */
	bool is_confirmed; /* one of them sees it online */
	mono_t confirmed_until;
};

struct registry_link {
	struct registry_member member;
	uint64_t acknowledged; /* the member has all changes up to this one */
	uint64_t sending;      /* the last change of the message in flight */
	bool is_busy;
	mono_t retry_at;
	int64_t backoff_ms;
	bool is_behind;    /* it may have records that this node has missed */
	bool has_skipped;  /* a record from it was dropped because its author was not a member yet */
	char barred[LEASE_NAME_SIZE]; /* a service whose candidate it has been without a grant */
	bool wants_resend; /* the next message asks it for all records */
	bool is_asking;    /* the message in flight does */

	uint64_t confirmed;  /* when it had all changes up to this one, it owed this node no overlapping report */
	uint64_t confirming; /* the message in flight asks it to confirm this change; 0 if it does not */
	mono_t confirm_at;   /* it is not asked again before */

	struct registry_probe probe;
	struct peer_id probe_queued; /* the next message asks it about this member, if any */
	struct peer_id probe_sent;   /* the message in flight does */
	bool sees_probed;            /* its answer to that message */
};

struct registry_pending {
	struct list node;
	struct registry_decision decision;
	char *text; /* owned; may be NULL */
};

struct registry {
	struct peer_id self;
	uint64_t crashed_ms; /* this node's last sign of life before an unclean shutdown; 0 after a clean one */
	json_t *description; /* owned; may be NULL */
	bool has_new_rights; /* since registry_set_members() */
	size_t service_count;
	struct registry_service **services; /* in byte order */
	struct list changes;                /* struct registry_entry, oldest change first */
	size_t entry_count;
	uint64_t last_change;
	bool was_loaded; /* it has records from the disk */
	bool is_restored;      /* from a backup, and it has not caught up since */
	bool is_sender_behind; /* for the answer to the last message */
	bool sees_probed;      /* likewise */
	uint64_t announcing;   /* the latest of all entries */
	mono_t reached_at;     /* when a member last came online or connected */
	size_t link_count, voter_count, voters_online;
	struct registry_link *links; /* one for each member, in the order of peer ids */
	mono_t ports_at;             /* registry_tick_ports() has nothing to do before */
	uint64_t last_request;
	struct registry_budget *budgets; /* an idle one is used again */
	size_t budget_count;
	struct list pending;         /* struct registry_pending; emptied after every fact */
	struct buf text;             /* of the last decision */
};

/* ---- registry.c ---- */

/* The index of the first service whose name sorts after `name`. */
size_t registry_index_after(const struct registry *r, const char *name);
struct registry_service *registry_find_service(const struct registry *r, const char *name);
/* Creates it if necessary. */
struct registry_service *registry_get_service(struct registry *r, const char *name);
/* `peer` matters only for RECORD_CANDIDATE. `s` may be NULL. */
struct registry_entry *registry_find_entry(const struct registry_service *s, enum record_kind kind,
	const struct peer_id *peer);
/* The same, but NULL also for a tombstone. */
const struct record *registry_find_record(const struct registry_service *s, enum record_kind kind,
	const struct peer_id *peer);
bool registry_is_candidate(const struct registry_entry *e);
size_t registry_count_candidates(const struct registry_service *s);
/* Publishes `draft` with at least its `seq`, and with a larger one than the record that it replaces. */
int registry_publish(struct registry *r, struct record draft, mono_t send_at, mono_t now);
/* Takes a record of another node if it wins. */
void registry_merge(struct registry *r, struct record *take_record, uint64_t conn, wall_t wall, mono_t now);
void registry_delete_entry(struct registry *r, struct registry_entry *e);
struct registry_decision *registry_queue(struct registry *r, enum registry_decision_kind kind, const char *name);

/* ---- registry_removal.c ---- */

/* Does it have a candidate, or is it an orphan? `s` may be NULL. */
bool registry_is_listed(const struct registry_service *s);
void registry_drop_former_members(struct registry *r, struct registry_service *s, mono_t now);
void registry_drop_obsolete_orphan(struct registry *r, struct registry_service *s, mono_t now);
/* Call it when a restored node has caught up. */
void registry_stop_ended_services(struct registry *r, wall_t wall, mono_t now);

/* ---- registry_rights.c ---- */

/* Does the description leave out this non-voting member? Not even a voter can then make it a candidate. */
bool registry_is_barred(const struct registry *r, const char *name, const struct peer_id *peer);
/* Call it with each record that a member sends, and with each that is dropped. */
void registry_note_barred(struct registry *r, const struct record *record);
bool registry_accepts_from(const struct registry *r, const struct peer_id *from, const struct record *record);

/* ---- registry_users.c ---- */

/* Publishes a pause or an order, and notes in it which records this node has seen. */
int registry_publish_request(struct registry *r, struct record draft, mono_t now);
/* Call it before `winner` replaces `own`. Returns true if it has published a record that wins over both. */
bool registry_restore_users(struct registry *r, const struct record *own, const struct record *winner, mono_t now);

/* ---- registry_sync.c ---- */

struct registry_link *registry_find_link(const struct registry *r, const struct peer_id *peer);
/* Does a quorum of the voters have the last order? */
bool registry_has_spread_order(const struct registry *r, const char *name);
void registry_mark_changed(struct registry *r, const struct peer_id *peer);
bool registry_next_send(struct registry *r, mono_t now, struct registry_decision *ret);
mono_t registry_send_deadline(const struct registry *r);

/* ---- registry_overlap.c ---- */

/* Follows a change of a candidate's record. `is_announcement`: its announcement is new. */
void registry_note_candidate(struct registry *r, struct registry_entry *e, bool is_announcement, mono_t now);
/* Ends the announcements that a majority has confirmed. */
void registry_count_confirmations(struct registry *r);
/* Must the member have this record before it relies on its announcements? */
bool registry_concerns_member(const struct registry *r, const struct registry_entry *e, const struct peer_id *peer);

/* ---- registry_view.c ---- */

bool registry_is_online(const struct registry *r, const struct peer_id *peer);
/* Follows a change of the records, the lease or the members. */
void registry_track(struct registry *r, struct registry_service *s, mono_t now);

/* ---- registry_evidence.c ---- */

/* Gives the evidence of `own`, which may be NULL, to the report that replaces it. */
void registry_carry_evidence(const struct registry *r, const struct registry_entry *own, struct report *next);
/* Marks this node's candidate as not ready if its supervisor has been silent for too long. */
void registry_expire_supervisor(struct registry *r, struct registry_entry *own, mono_t now);
/* Sets the fields of `c` that follow from the evidence, once its state is corrected. */
void registry_weigh_evidence(const struct registry_service *s, struct registry_candidate *c);
/* Completes the view of a running service. */
void registry_describe_evidence(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v);
extern const char registry_no_standby[]; /* a `problem` of a view */

/* ---- registry_ports.c ---- */

bool registry_is_probed(const struct report *report);
void registry_tick_ports(struct registry *r, wall_t wall, mono_t now);
/* Forgets the observations, and ignores the answers that are under way. The results in the record stay. */
void registry_reset_ports(struct registry_entry *own);

/* ---- registry_proofs.c ---- */

/* Gives the ports that the supervisor has named in `next` their results, and adds those that are learned. */
void registry_merge_ports(const struct registry_entry *own, struct report_evidence *next);
void registry_judge_ports(struct registry *r, struct registry_entry *own, wall_t wall, mono_t now);
/* The running service has failed, which explains a port that has worked in this run and closed with that fault. */
void registry_excuse_ports(
	const struct registry_entry *own, struct port_proofs *ports, uint64_t fault_age_ms, uint64_t now_ms);
/* Returns whether any had failed. */
bool registry_clear_ports(struct port_proofs *ports);

/* ---- registry_probe.c ---- */

/* Does this node see the member online, or has another member just confirmed that it does? */
bool registry_is_online_anywhere(const struct registry *r, const struct peer_id *peer);
/* `via` has answered that it sees the member `probe_sent` online. */
void registry_confirm_probe(struct registry *r, const struct registry_link *via, mono_t now);
void registry_tick_probes(struct registry *r, mono_t now);
mono_t registry_probe_deadline(const struct registry *r);

/* ---- registry_outage.c ---- */

/* Has the lease been granted anew since this candidate's report? */
bool registry_is_superseded(const struct registry_entry *e);
/* Does this record say that clients are served, provided that its author is online? */
bool registry_reports_serving(const struct registry_entry *e);
void registry_track_availability(struct registry_entry *e, const struct registry_candidate *c, mono_t now);
/* `v` is the view without the outage. */
void registry_track_outage(struct registry *r, struct registry_service *s, const struct registry_view *v, mono_t now);
void registry_describe_outage(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v);
void registry_tick_outage(struct registry *r, struct registry_service *s, wall_t wall, mono_t now);
mono_t registry_outage_deadline(const struct registry *r, const struct registry_service *s);
/* Queues the events of a new outage record. `old` may be NULL. */
void registry_queue_outage(struct registry *r, const struct record *old, const struct record *next);

/* ---- registry_events.c ---- */

/* Queues the events that follow from `next`, before it replaces the record with the same key. */
void registry_queue_events(struct registry *r, const struct record *next);

/* ---- registry_failover.c ---- */

/* Adds what only the daemon knows about the end of the last lease to the report that replaces `own`. */
void registry_complete_cause(const struct registry *r, const struct registry_entry *own, struct report *next);
/* The cause that the holder in `last` has reported for giving up the service, if any. `last` may be NULL. */
enum report_cause registry_find_cause(const struct registry_service *s, const struct record *last);
/* Fills in the cause and the gap of a failover away from the holder in `last`. */
void registry_explain_failover(
	const struct registry *r, const struct registry_service *s, const struct record *last, mono_t now,
	struct failover *f);
/* Corrects both with the old holder's last report, which may have arrived since. `last` may be NULL. */
void registry_finish_failover(
	const struct registry *r, const struct registry_service *s, const struct record *last, struct failover *f);

#endif

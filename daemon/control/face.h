/* SPDX-License-Identifier: Apache-2.0 */
/* face.h: the node as the control socket sees it.
 *
 * What the modules below can tell, the handlers ask them directly. What takes the whole node (the
 * core's decisions must be carried out, the file read again, names looked up) goes through the
 * functions at the end, which the node fills in. All run on the loop's thread.
 *
 * Handlers only ask the core; whatever changes it goes through a function here, so that the
 * decisions that follow are carried out at once. */
#ifndef P2POS_CONTROL_FACE_H
#define P2POS_CONTROL_FACE_H

#include "config/config.h"
#include "daemon/cluster/drive.h"
#include "daemon/cluster/history.h"
#include "daemon/cluster/invite.h"
#include "daemon/cluster/paths.h"
#include "daemon/feature.h"
#include "daemon/io/dns.h"
#include "daemon/io/uv_loop.h"
#include "daemon/net/dialer.h"
#include "daemon/net/identify.h"
#include "daemon/net/listener.h"
#include "daemon/net/path_probe.h"
#include "daemon/net/perf.h"
#include "daemon/net/ping.h"
#include "daemon/net/quic_ports.h"
#include "daemon/store/store.h"
#include "proto/cluster/core.h"
#include "proto/diagnose/self_check.h"
#include "proto/lease/leases.h"
#include "proto/p2pos/author_list.h"
#include "proto/p2pos/status.h"

#define CONTROL_SEED_ADDRS_MAX 32 /* addresses shown of one bootstrap entry; the rest is left out */

/* One entry of init_connections, or one that was added beside them, and what became of it. */
struct control_seed {
	bool is_dns;
	bool is_added;
	char address[MADDR_TEXT_MAX + 1]; /* as configured */
	size_t count;
	struct maddr addrs[CONTROL_SEED_ADDRS_MAX]; /* what it came to last; with /p2p where known */
	wall_t asked_at;                  /* WALL_ZERO = not yet, or nothing to ask */
	int err;                          /* of the last look-up; 0 = none failed */
	bool was_host;                    /* no TXT record: those are a host's, with the default port */
	const char *doh_fault;            /* as in struct control_lookup */
};

/* What one name resolves to. `texts` are TXT records as found (a stranger's bytes); addrs[i] comes of
 * texts[i], or errs[i] says why nothing does. Further addresses (of names inside) have no text. */
struct control_lookup {
	size_t text_count;
	const struct bytes *texts;
	const struct maddr *addrs; /* MADDR_NONE where there is none */
	const int *errs;
	size_t found_count;
	const struct maddr *found; /* all addresses in the end, each once */
	const char *doh_fault;     /* why the last question over HTTPS failed; "" when it did not */
	bool was_host;             /* as in struct control_seed */
	int txt_err;               /* with was_host: why the TXT lookup failed, or 0 */
};

/* Something that the node will do. */
struct control_timer {
	const char *name;  /* a word, static */
	mono_t when;       /* MONO_NEVER: waits for an event */
	const char *about; /* a sentence, static; may be NULL */
};

struct control;
struct registry;

typedef void control_lookup_fn(void *arg, int err, const struct control_lookup *r);

/* The bootstrap entries, which the discovery keeps. */
struct control_seeds {
	/* The entries of init_connections, then those that were added; false past the end. */
	bool (*at)(const struct control_node *n, size_t i, struct control_seed *ret);
	/* Those that were added and disabled. */
	bool (*off_at)(const struct control_node *n, size_t i, struct control_seed *ret);
	/* Adds one or disables it. P2P_ERR_INVALID, P2P_ERR_NOT_FOUND, P2P_ERR_DENIED (the configuration has it),
	 * P2P_ERR_FULL. */
	int (*change)(const struct control_node *n, struct bytes address, bool on, bool *ret_changed);
	/* Looks a name up as bootstrapping does, but leaves it at that. Told once, now or later; with
	 * an error `r` may be NULL. */
	void (*lookup)(const struct control_node *n, const char *name, control_lookup_fn *on_done, void *arg);
	/* core_bootstrap_now(). Returns how many entries are asked or dialled. */
	unsigned (*run)(const struct control_node *n);
};

/* What the core and the other features may know of the contacts, and of the participants of groups. */
struct contact_lookup {
	enum drive_stranger (*classify)(const struct control_node *n, const struct peer_id *peer); /* either kind */
	bool (*is_contact)(const struct control_node *n, const struct peer_id *peer);
	bool (*is_participant)(const struct control_node *n, const struct peer_id *peer);
	bool (*has_any)(const struct control_node *n);
	bool (*is_inviting)(const struct control_node *n);
	const char *(*name)(const struct control_node *n, const struct peer_id *peer, bool with_participants);
	/* By a name, or by the start of an ID. Returns their number. */
	size_t (*find)(const struct control_node *n, const char *typed, struct peer_id *ret, size_t max);
	/* Its members that this node can address; GROUP_MEMBERS_MAX at most. */
	size_t (*list_group)(const struct control_node *n, struct bytes name, struct peer_id *ret);
};

/* Whose supervisors validate their services. */
struct validation_scope {
	bool this_node;
	bool held_services;  /* the standbys of the services that this node holds */
	const char *service; /* the standbys of this one; may be NULL */
	bool holder;         /* its holder instead */
};

/* What the core and the leases may know of the services. */
struct service_lookup {
	const struct registry *(*read)(const struct control_node *n); /* service_drive_read() */
	bool (*knows)(const struct control_node *n, const char *name);
	/* If it returns true, `on_done` follows once the registry has the results, or after a few seconds. */
	bool (*validate)(
		struct control *c, const struct validation_scope *scope, void (*on_done)(void *arg), void *arg);
};

#define SCRIPTS_MAX 32 /* requests of scripts; a further one counts only for its user */

/* See scripts.h. */
struct script {
	pid_t pid;
	bool relies;
	const char *state;
	char subject[LEASE_NAME_SIZE], author[AUTHOR_TEXT_SIZE];
};

struct control_node {
	struct feature_slot features[FEATURE_COUNT];
	/* Each is set by its feature, and is NULL without it. */
	const struct control_seeds *seeds;
	const struct contact_lookup *contacts;
	const struct service_lookup *services;

	struct control *control;               /* NULL while the socket is closed */
	const struct store_start *start;       /* what the database had; valid while the features start */
	enum leases_origin origin;             /* of that database */

	/* Borrowed; all outlive the control socket. Those that may be NULL are still being built
	 * while the node is not ready. */
	struct loop *loop;
	struct core *core;
	struct store *store;
	struct swarm *swarm;
	struct streams *streams;
	struct dialer *dialer;
	const struct proxy *proxy; /* may be NULL */
	struct pings *pings;
	struct perfs *perfs;
	struct dns *dns;
	struct quic_ports *ports;
	struct identify_service *identify;
	struct self *self;
	struct drive *drive;
	struct invite_drive *invites;
	struct admin_drive *admins;
	struct path_prober *paths;
	struct path_drive *networks; /* may be NULL */
	struct listener *listener;      /* NULL when it listens nowhere */
	const struct config *config;    /* in force */
	const struct key_pair *identity;
	const struct self_check *self_check; /* the last results; may be NULL */

	const char *config_path, *data_dir;
	const char *kad_protocol; /* of the cluster's DHT */
	const char *version;
	const char *name;               /* for people; NULL = none */
	mono_t started;
	mono_t restart_announced; /* to the members; MONO_ZERO = never */
	bool under_systemd;
	bool is_stopping; /* the node hands its leases over, and ends */
	enum network_mode network_mode; /* as decided, never auto */

	void *arg; /* of all functions below */

	/* Ends the node in good order; only begins it, nothing is torn down before this returns. */
	void (*stop)(void *arg);

	/* Records a jump of the wall clock, if there was one. Call it before dating an entry of the timeline. */
	void (*check_clock)(void *arg);
	/* Checks the host's addresses, and advertises them if they have changed. */
	void (*announce)(void *arg);
	/* The certificate authorities that this host trusts, borrowed; NULL if there are none. */
	struct web_cert *(*authorities)(void *arg);
	/* Publishes this node's metadata at the end of the turn, if it has changed. */
	void (*describe)(void *arg);

	/* Checks anew whether the node would start again, and calls `on_done` later, when `self_check` has the result.
	 * Returns false if the last result has to do. May be NULL. */
	bool (*check_start)(void *arg, void (*on_done)(void *arg), void *done_arg);

	/* Reads the file again. 0 with the keys that differ (CONFIG_CHANGES_MAX of them at most); else
	 * P2P_ERR_CONFIG, _NOT_FOUND, _DENIED, _IO with the faults in `report`, and nothing changed. */
	int (*reload)(void *arg, struct config_report *report, struct config_change *ret_changes,
		size_t *ret_count);

	/* Tells the members that this node is about to restart. `on_done` is called once, now or within
	 * two seconds. P2P_ERR_BUSY while that is under way. */
	int (*restarting)(void *arg, void (*on_done)(void *arg, size_t members, size_t told),
		void *done_arg);

	/* The members are told that this node asks to be put out, or does not any more; false when that is nothing
	 * new. */
	bool (*leave)(void *arg, bool on);

	/* Drains this node, or ends that; likewise, within three seconds. */
	int (*drain)(void *arg, bool on, void (*on_done)(void *arg, size_t members, size_t told),
		void *done_arg);
	wall_t (*drained_at)(void *arg); /* WALL_ZERO: it is not drained */
	struct author_list drain_users;  /* of the present drain, or of the one that is about to begin */
	bool has_new_drain;              /* a drain has begun since the start */
	struct script scripts[SCRIPTS_MAX];
	char undrained_by[AUTHOR_TEXT_SIZE]; /* who has ended the last drain, or "" */

	/* core_snapshot_in() with SNAPSHOT_LOCAL. The verdict is told once, now or later, also when
	 * the node is stopping (then as not applied, SNAPSHOT_OK with an error text). */
	void (*publish)(void *arg, struct bytes json,
		void (*on_verdict)(void *arg, const struct core_verdict *v), void *verdict_arg);

	/* core_sync_now(). Returns how many members were asked; control_hear_pull() tells of each. */
	unsigned (*sync)(void *arg);
	/* drive_note_backup(). */
	void (*note_backup)(void *arg, bool is_saved);

	/* This node's own records. P2P_ERR_REFUSED while unconfigured. */
	int (*status_local)(void *arg, struct status_answer *ret);
	/* Those of all connected members, merged; told once, now or later, within 15 s. */
	void (*status_cluster)(void *arg,
		void (*on_done)(void *arg, int err, const struct status_answer *a), void *done_arg);

	/* What all members say of themselves and remember; told once, now or later (history.h). */
	void (*history)(void *arg, const struct history_request *q, history_done_fn *on_done, void *done_arg);

	/* What the node waits for; false past the end. */
	bool (*timer_at)(void *arg, size_t i, struct control_timer *ret);

	/* Refreshes gauges that are counted on demand, before the metrics are printed. */
	void (*measure)(void *arg);
};

static inline struct core_view node_read_view(const struct control_node *n)
{
	struct core_view view;

	core_view(n->core, loop_wall(n->loop), loop_now(n->loop), &view);
	return view;
}

/* Returns NULL on a node without services. */
static inline const struct registry *node_read_services(const struct control_node *n)
{
	return n->services ? n->services->read(n) : NULL;
}

static inline bool node_knows_service(const struct control_node *n, const char *name)
{
	return n->services && n->services->knows(n, name);
}

#endif

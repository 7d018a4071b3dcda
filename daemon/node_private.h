/* SPDX-License-Identifier: Apache-2.0 */
/* node_private.h: the parts of a node, as node.c, wiring.c and chores.c see them. */
#ifndef P2POS_DAEMON_NODE_PRIVATE_H
#define P2POS_DAEMON_NODE_PRIVATE_H

#include "daemon/cluster/drive.h"
#include "daemon/cluster/invite.h"
#include "daemon/cluster/paths.h"
#include "daemon/control/control.h"
#include "daemon/io/budget.h"
#include "daemon/net/path_probe.h"
#include "daemon/node.h"
#include "daemon/self_check.h"
#include "daemon/sys/secrets.h"
#include "proto/diagnose/problem_watch.h"
#include "proto/noise/noise.h"
#include "proto/tls/tls.h"
#include "proto/tls/web_cert.h"

/* features.md P-001 allows 5 s for all of it. */
#define NODE_TELL_MS 3000 /* members that do not hear by then that this node is drained hear of it later */
#define NODE_STOP_MS 3000 /* goodbyes have so long */

/* chores.c: what the node does now and then without being asked. */
struct chores {
	struct timer minute;   /* log, interfaces, proof expiry */
	struct timer watchdog;
	mono_t watchdog_due;   /* when it should fire: later, the loop did not turn in time */
	unsigned minutes;
	int64_t warned_days;   /* the threshold of proof expiry last warned of; 0 = none */
	wall_t warned_for;     /* valid_to that it was about */
	struct turn_end status;
	struct timer calm;     /* connections have settled: memory is given back */
	mono_t calm_by;        /* it fires by then, settled or not */
	int64_t clock_ns;      /* UTC minus the clock that does not jump, when last looked at; 0 = never */

	/* problems.c */
	struct problem_watch problems;
	struct timer recheck;
	struct buf outage; /* the text of the last verdict, if that was critical in spite of quorum */
};

/* drain.c: the operator is about to take this node down. */
struct drain {
	wall_t since; /* WALL_ZERO: it is not drained */
	struct timer timer;
	mono_t asked; /* members are being told since then */
	void (*on_done)(void *arg, size_t members, size_t told); /* NULL: nobody wants to know */
	void *arg;
};

struct node {
	struct node_paths paths;
	struct config *config; /* in force */
	/* In the order in which they are built. */
	struct loop *loop;
	struct node_key key;
	struct noise_static noise;
	struct tls_identity tls;
	struct wake *store_wake;
	struct budget_task store_results;
	struct store *store;
	struct store_start start; /* what the database remembered; emptied once the core has it */
	struct self_checker *checker;
	struct proxy *proxy;
	struct dns *dns;
	struct swarm *swarm;
	struct quic_ports *ports;
	struct streams *streams;
	struct self *self;
	struct identify_service *identify;
	struct dialer *dialer;
	struct pings *pings;
	struct perfs *perfs;
	struct path_prober *routes;
	struct core *core;
	struct drive *drive;
	struct path_drive *networks;
	struct invite_drive *invites;
	struct admin_drive *admins;
	char kad_protocol[CONFIG_CLUSTER_ID_MAX + 24]; /* of the cluster's DHT */
	struct control_node face;
	struct chores chores;
	struct drain drain;
	struct web_cert *authorities; /* held; NULL until first needed */
	struct timer away_timer; /* announce.c */
	uint32_t away;           /* doors, by number, whose address this machine does not have */

	char name[NODE_NAME_SIZE]; /* what people call it (metadata.c) */
	mono_t started;
	bool leaves;                  /* this node asks to be put out */
	struct turn_end describe;     /* describes it again, outside the core's decisions */
	const char *stop_why; /* static */
	int exit_code;
	struct timer stop_timer;
};

/* drain.c */
void node_restore_drain(struct node *n); /* it lasts over a restart; before node_publish_metadata() */
/* From now on it gives its leases away, takes none, and says so; or takes part again. `on_done` is told
 * once, now or within NODE_TELL_MS. P2P_ERR_BUSY while others are being told. */
int node_drain(struct node *n, bool on, void (*on_done)(void *arg, size_t members, size_t told), void *arg);
void node_stop_drain(struct node *n);
void node_forget_drain(struct node *n); /* a drain ends with the membership */

/* node.c */
void node_stop(struct node *n, const char *why);

/* parts.c: each makes its part from the configuration. Those that return a code have said why with
 * node_fail(); it is the exit code then, and 0 when all is well. */
int node_load_key(struct node *n);
int node_make_certificate(struct node *n);
int node_open_store(struct node *n);
int node_open_proxy(struct node *n);
int node_open_dns(struct node *n);
void node_build_net(struct node *n);
void node_build_cluster(struct node *n);
/* Returns false if `init` has left none, or the node has had a snapshot. */
bool node_read_first_snapshot(const struct node *n, struct buf *out);
int node_open_listener(struct node *n);
int node_open_control(struct node *n);
/* The CAs that this host trusts, loaded on first use and borrowed; NULL if there are none. `arg` is the node. */
struct web_cert *node_authorities(void *arg);
/* One readable line for the operator, whatever the log level is. Returns `code`. */
int node_fail(int code, const char *what, const char *why);
void node_core_opts(const struct node *n, struct core_opts *ret);

/* data_owner.c: after node_open_store(), which it may repeat. Returns 0 or the exit code. */
int node_check_data_owner(struct node *n);

/* reload.c */
/* Reads the file again; see control_node.reload. */
int node_reload(struct node *n, struct config_report *report, struct config_change *ret_changes,
	size_t *ret_count);

/* announce.c */
/* Others are told our addresses, if they have changed: those of `announce`, else those that we
 * listen on and that this machine has. Looks by itself for those that it does not have yet. */
void node_announce(struct node *n);

/* metadata.c */
/* The members are told what this node says of itself, if that has changed. */
void node_publish_metadata(struct node *n);
/* The same at the end of this turn, for a caller that the core may have called. */
void node_publish_metadata_soon(struct node *n);
/* Whether it asks to be put out; false when that is nothing new. */
bool node_set_leaving(struct node *n, bool on);
/* It is in no list any more, so it does not ask. Does no more than to note it: may be called anywhere. */
void node_note_removed(struct node *n);

/* wiring.c: who hears which news. */
struct drive_watch wiring_drive(struct node *n);
void wiring_invites(struct node *n, struct invite_opts *ret);
void wiring_face(struct node *n);
/* Log lines have names while there is a core that knows them. */
void wiring_log(struct node *n);
/* After the control socket is open. */
void wiring_control(struct node *n);
void wiring_store_news(void *arg, const struct store_news *news);

/* chores.c */
void chores_start(struct node *n);
void chores_stop(struct node *n);
/* Says what in the configuration will not do what it seems to; at start and after a reload. */
void chores_review(struct node *n);
/* Writes down that this machine's clock was set. To be called before anything is dated that goes into the
 * history, so that what is dated differently stands on the right side. */
void chores_look_at_clock(struct node *n);
/* Gives the core the last time that an earlier run has trusted. */
void chores_load_clock(struct node *n);
/* The line that systemctl status shows is out of date. */
void chores_status_changed(struct node *n);
/* A connection is up, or gone. */
void chores_conns_changed(struct node *n);
void chores_measure(struct node *n);
/* "healthy, 4/5 members online, 4 peers, 1 pending join"; `to` has NOTIFY_STATUS_MAX bytes. */
char *chores_status_text(struct node *n, char *to);

/* problems.c. The start needs `start`, and the check is due once a minute. */
void problems_start(struct node *n);
void problems_check(struct node *n);
void problems_stop(struct node *n);

#endif

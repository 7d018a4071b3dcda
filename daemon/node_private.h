/* SPDX-License-Identifier: Apache-2.0 */
/* node_private.h: the parts of a node, as node.c, wiring.c and chores.c see them. */
#ifndef P2POS_DAEMON_NODE_PRIVATE_H
#define P2POS_DAEMON_NODE_PRIVATE_H

#include "daemon/certs/autotls.h"
#include "daemon/cluster/drive.h"
#include "daemon/cluster/invite.h"
#include "daemon/cluster/paths.h"
#include "daemon/control/control.h"
#include "daemon/control/metrics_http.h"
#include "daemon/discover/bootstrap.h"
#include "daemon/discover/dht.h"
#include "daemon/discover/extra_bootstrap.h"
#include "daemon/discover/mdns.h"
#include "daemon/http/http.h"
#include "daemon/messages/contacts.h"
#include "daemon/messages/files.h"
#include "daemon/messages/messenger.h"
#include "daemon/nat/hole_punch.h"
#include "daemon/nat/port_mapper.h"
#include "daemon/nat/reachability.h"
#include "daemon/nat/relay_client.h"
#include "daemon/nat/relay_server.h"
#include "daemon/net/path_probe.h"
#include "daemon/node.h"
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
	json_t *verdict; /* of the last check; NULL before the first */
};

/* drain.c: the operator is about to take this node down. */
struct drain {
	wall_t since; /* WALL_ZERO: it is not drained */
	struct timer timer;
	mono_t asked; /* members are being told since then */
	void (*on_done)(void *arg, size_t members, size_t told); /* NULL: nobody wants to know */
	void *arg;
};

/* wiring_relay.c: the way round a router that lets nobody in. */
struct relays {
	struct relay_server *server;
	struct relay_client *client;
	struct relay_client *named; /* reservations at the relays of relay.via */
	struct hole_puncher *punches;
	struct turn_end look;
	mono_t looked_at; /* at the interfaces */
	bool looks_public;
};

/* uplinks.c: connections to relays and DHT servers, and from relay clients, outside the cluster. */
struct uplink {
	struct node *node;
	struct peer_id peer;
	struct resolution *resolution; /* of a /dnsaddr entry, before each dial; NULL: none is running */
	struct dial *dial; /* NULL: none is running */
	unsigned failures;
	mono_t again; /* not dialled before */
};
struct uplinks {
	struct uplink servers[CONFIG_VIA_MAX + CONFIG_DHT_MAX]; /* those of relay.via, then those of discover.dht */
	struct timer dial, sweep, announce;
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
	struct store *store;
	struct store_start start; /* what the database remembered; emptied once the core has it */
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
	struct reach *reach;
	bool was_mapping_on; /* a mapping made under port_mapping `on` is not kept under `auto` */
	struct port_mapper *router;
	struct turn_end outside; /* wiring_nat.c: what others are told has changed */
	struct timer address_check; /* wiring_nat.c */
	mono_t address_check_from;  /* the earliest time of the next check */
	bool is_mapping_suspect;    /* the next check renews the port mappings */
	struct relays relays;
	struct uplinks uplinks;
	struct core *core;
	struct drive *drive;
	struct path_drive *networks;
	struct invite_drive *invites;
	struct admin_drive *admins;
	struct messenger *messenger;
	struct files *files;
	struct contacts *contacts;
	struct invitations *invitations;
	struct groups *groups;
	struct bootstrap *bootstrap;
	char kad_protocol[DHT_PROTOCOL_SIZE];
	struct dht *dht;
	struct extra_bootstrap extra_bootstrap;
	struct mdns_discovery *nearby; /* NULL: discover.mdns is off */
	struct listener *listener;
	struct http *http;
	struct control_node face;
	struct metrics_http *metrics; /* NULL when no port is configured */
	struct chores chores;
	struct drain drain;
	struct wss *wss;
	struct web_cert *authorities; /* held; NULL until first needed */
	struct autotls *autotls; /* NULL: no certificate is to be asked for */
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
void node_build_messages(struct node *n);
/* Returns false if `init` has left none, or the node has had a snapshot. */
bool node_read_first_snapshot(const struct node *n, struct buf *out);
int node_open_listener(struct node *n);
/* Whether net.transports has it. */
bool node_speaks(const struct node *n, enum net_transport transport);
int node_open_control(struct node *n);
int node_open_metrics(struct node *n);
int node_open_http(struct node *n); /* before the control socket, which tells it what happens */
/* One readable line for the operator, whatever the log level is. Returns `code`. */
int node_fail(int code, const char *what, const char *why);
void node_core_opts(const struct node *n, struct core_opts *ret);

/* reload.c */
/* Reads the file again; see control_node.reload. */
int node_reload(struct node *n, struct config_report *report, struct config_change *ret_changes,
	size_t *ret_count);

/* announce.c */
/* Others are told our addresses, if they have changed: those of `announce`, else those that we
 * listen on and that this machine has. Looks by itself for those that it does not have yet. */
void node_announce(struct node *n);

/* wiring_relay.c */
void node_build_relays(struct node *n);
/* Whether this node relays for members, and whether it needs a place at others, as things are now. Also after a
 * reload. */
void node_update_relays(struct node *n);
/* A peer has said what it speaks, and how it sees us. */
void node_relays_on_identify(struct node *n, const struct identify_news *news);
void node_stop_relays(struct node *n);

/* uplinks.c */
void uplinks_init(struct node *n);
/* Applies the configuration, the membership and the presence of contacts. Call it when one of them has changed. */
void uplinks_review(struct node *n);
/* Announces this node in the public DHT soon, because its addresses have changed. */
void uplinks_announce(struct node *n);
/* Is `peer` listed in relay.via? */
bool uplinks_is_named_relay(const struct node *n, const struct peer_id *peer);
/* Admits a connection that this node dialled with DIAL_ID_UPLINK. */
bool uplinks_expects(const struct node *n, const struct swarm_conn *c, struct swarm_grant *ret_grant);
/* Turns a guest that asks for the relay into a relay client. False if relay.clients leaves no room. */
bool uplinks_admit_client(struct node *n, const struct swarm_conn *c);
void uplinks_note_up(struct node *n, const struct swarm_conn *c);
void uplinks_note_gone(struct node *n, const struct swarm_conn *c);
void uplinks_stop(struct node *n);

/* wiring_discovery.c */
/* Out of what the database remembered; then, and after a reload, node_apply_bootstrap_entries(). */
void node_load_bootstrap_entries(struct node *n);
void node_apply_bootstrap_entries(struct node *n);
/* Looks there too from now on, or does not any more. P2P_ERR_INVALID, P2P_ERR_NOT_FOUND, P2P_ERR_DENIED (the
 * configuration has it), P2P_ERR_FULL. */
int node_set_bootstrap_entry(struct node *n, struct bytes address, bool on, bool *ret_changed);
/* The configuration says whether nodes of the same segment are looked for. After node_announce(). */
void node_configure_mdns(struct node *n);

/* wiring_nat.c */
/* Makes `reach`, and takes it down. */
void node_build_nat(struct node *n);
void node_free_nat(struct node *n);
void node_measure_nat(const struct node *n);
/* Whether the router is to forward our ports, and which. */
void node_update_port_mapping(struct node *n);
/* A peer sees this node at a new public address. */
void node_note_new_address(struct node *n);

/* wiring_certs.c */
/* Opens the secure WebSocket listener, if there is a certificate. The node's listener must exist. */
void node_open_wss(struct node *n);
/* Starts AutoTLS, or restarts it with a changed configuration. */
void node_configure_autotls(struct node *n, bool is_changed);
/* Picks up changed certificate files and renews the AutoTLS certificate when due. Call it every minute. */
void node_refresh_certs(struct node *n);
/* A peer has dialed this node from outside, at a new address. */
void node_note_dialed_from_outside(struct node *n);
/* The CAs that this host trusts, loaded on first use and borrowed; NULL if there are none. `arg` is the node. */
struct web_cert *node_authorities(void *arg);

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
void wiring_mail(struct node *n, struct messenger_opts *ret);
void wiring_contacts(struct node *n, struct contacts_opts *ret);
void wiring_invitations(struct node *n, struct invitations_opts *ret);
/* Whether the node refuses this connection unless the peer is a member or a contact. */
bool node_refuses_stranger(const struct node *n, const struct swarm_conn *c);
/* Ends the backoff of contacts and participants, because this node's connectivity has changed. */
void node_retry_contacts(struct node *n);
void wiring_files(struct node *n, struct files_opts *ret);
void wiring_http(struct node *n, struct http_opts *ret);
void wiring_face(struct node *n);
/* Log lines have names while there is a core that knows them. */
void wiring_log(struct node *n);
/* After the control socket is open. */
void wiring_control(struct node *n);
bool wiring_is_reached(void *arg, const struct peer_id *peer);
void wiring_addr(void *arg, const struct peer_id *peer, const struct maddr *addr, bool from_dns);
void wiring_addr_gone(void *arg, const struct peer_id *peer, const struct maddr *addr);
void wiring_store_news(void *arg, const struct store_news *news);

/* chores.c */
void chores_start(struct node *n);
void chores_stop(struct node *n);
/* Says what in the configuration will not do what it seems to; at start and after a reload. */
void chores_review(struct node *n);
/* Writes down that this machine's clock was set. To be called before anything is dated that goes into the
 * history, so that what is dated differently stands on the right side. */
void chores_look_at_clock(struct node *n);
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

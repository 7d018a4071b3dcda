/* SPDX-License-Identifier: Apache-2.0 */
/* core_tables.h: what a core knows: the tables of peers and conns, and who owns what. Included by core_parts.h alone. */
#ifndef P2POS_CLUSTER_CORE_TABLES_H
#define P2POS_CLUSTER_CORE_TABLES_H

#include "proto/base/bucket.h"
#include "proto/base/err.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/cluster/core.h"
#include "proto/cluster/inspect.h"
#include "proto/cluster/timer.h"
#include "proto/liveness/alive.h"
#include "proto/liveness/challenges.h"
#include "proto/liveness/local_health.h"
#include "proto/liveness/reporters.h"
#include "proto/liveness/rtt.h"
#include "proto/liveness/skew.h"
#include "proto/membership/held_metadata.h"
#include "proto/membership/join_requests.h"
#include "proto/membership/members.h"
#include "proto/membership/names.h"
#include "proto/mesh/addrs.h"
#include "proto/mesh/duplicates.h"
#include "proto/mesh/failures.h"
#include "proto/mesh/sources.h"

#include <assert.h>
#include <stdlib.h>

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

/* What only a node speaks: no admin's browser, no p2posctl. */
#define CORE_SPEAKS_NODE (CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH | CORE_SPEAKS_HEARTBEAT)

struct link;

/* The suspicions about one member that were exchanged with others (rumour.c). */
struct suspicion_reports {
	struct reporters received; /* they confirm our own suspicion, and are sent the member's next heartbeats */
	struct reporters sent;
};

/* A member that is asked through others (indirect.c). */
struct indirect_probing {
	struct timer timer;
	mono_t asked_at; /* the newest question; MONO_ZERO = none yet */
	int64_t wait_ms; /* to the one after the next */
	bool has_forwarder;    /* somebody carried an answer: … */
	struct peer_id forwarder; /* … this one did last */
	struct challenges challenges;
};

struct peer {
	struct peer_id id; /* key of core.peers; padded with zeros, so hashed whole */
	bool is_member, is_self;
	bool is_contact; /* of people here (core_contact()) */
	bool online;      /* counted in k */
	bool told_online; /* what the owner was last told */
	bool target;      /* the mesh wants a conn to it */
	bool is_needed;   /* …for no other reason than core_need() */
	uint8_t dialling; /* dials under way */
	uint8_t upgrades; /* tries of QUIC beside a conn over TCP, since one over QUIC stood */
	uint8_t stalls;   /* connections in a row that stalled, up to NARROW_STALLS (narrow.h) */
	bool is_relay;    /* it is known to have relayed for members (relays.h) */
	bool was_member; /* in an earlier list of this run: is told of its removal when it knocks */
	bool beat_suspected;    /* its newest heartbeat is (flood.c) */
	bool has_long_timeout; /* …and it was given dead_after to answer */
	bool outside;    /* it has another list, without us: that it is there proves nothing here */
	uint64_t serial;     /* never used twice */
	uint64_t list_generation; /* of the last list that named it */
	size_t listed_at;         /* where that list names it first */

	struct link *link;  /* the conn that stands for it */
	struct link *rival; /* a second one, until it is settled */

	struct alive alive;
	wall_t seen_before;     /* newest evidence of an earlier run; WALL_ZERO = none */
	wall_t changed_at;      /* online or offline since */
	struct failures failures;
	struct duplicate_hints duplicate_hints;
	enum close_reason down_reason; /* why its last connection ended */
	char down_detail[64];          /* the same as text, for display only */
	wall_t beat_ts;         /* of the last heartbeat accepted (own: sent, of those that others could take); WALL_ZERO = none */
	wall_t direct_ts;       /* of the last one that came from itself; never above beat_ts */
	struct heartbeat *beat; /* owned; the newest accepted one, to be passed on; may be NULL */
	struct peer_clock clock;
	mono_t marked_at;    /* last CORE_STORE_MARK; MONO_ZERO = never */

	mono_t restart_at;       /* when it last announced a restart; MONO_ZERO = never */
	struct suspicion_reports *reports; /* owned, may be NULL */
	struct indirect_probing *indirect;   /* owned; NULL while it can be reached directly */
	mono_t wished_at;        /* when we last asked others about it */
	mono_t beat_suspected_at;       /* when `doubted` became true */
	mono_t told_wide;        /* when many were told that it does not answer */
	mono_t urged_at;         /* when we last passed a suspicion on to itself */

	struct addrs addrs;
	mono_t upgraded_at;       /* the last such try */
	mono_t needed_at;         /* the last core_need() */
	mono_t dial_from;         /* not dialled before, whatever its addresses say */
	struct place *seen_at;    /* owned; last remote address, may be NULL */
	struct place *reached_at; /* owned; last address that a dial reached, may be NULL */
	struct buf record;        /* its sealed peer record */
	uint64_t record_seq;
	struct held_metadata *metadata;   /* owned; may be NULL (metadata_gossip.c) */
	struct bucket metadata_rate;
	struct timer dial_timer, expiry;
	struct list dirty; /* in core.dirty_peers */
	struct list fresh; /* in core.fresh_beats or core.rounds */
	UT_hash_handle hh;
};

/* An address in as many bytes as it needs: there are two of every member. */
struct place {
	uint16_t len;
	uint8_t at[];
};

/* Copies into `*at`, whose old place is freed. */
void place_set(struct place **at, const struct maddr *a);
/* MADDR_NONE for NULL. */
struct maddr place_get(const struct place *p);

enum link_want { /* decisions that a conn waits for; each at most once */
	WANT_PING = 1 << 0,
	WANT_BEAT = 1 << 1,
	WANT_URGE = 1 << 2, /* send it the suspicion about itself */
	WANT_PEERS = 1 << 3,
	WANT_POKE = 1 << 4,
	WANT_STATUS = 1 << 5,
	WANT_LOST = 1 << 6, /* show it the list that was replaced unseen */
};
_Static_assert(WANT_LOST <= UINT8_MAX, "the last of them fits into link.wants");

struct link {
	uint64_t conn;     /* key of core.links */
	struct peer *peer; /* NULL once it is closing */
	enum core_class klass;
	enum conn_side side;
	unsigned speaks; /* CORE_SPEAKS_… of identify */
	unsigned lacks;  /* …that it did not take after all */
	bool closing;    /* CORE_CLOSE was said; waits for core_conn_down() */
	bool identified; /* core_protocols() was told */
	bool wins;       /* of two conns it stays, as soon as it is sure that the peer has it too */
	bool leaving;    /* its peer was removed: gets the list that says so, and is closed */
	bool is_spare;        /* dialled because the one that stood did not answer */
	bool is_quic;     /* over QUIC: no kernel says goodbye for a process that was killed */
	bool answered_as_rival; /* it answered a ping that was sent after the peer's second conn came up (identity_conflict.c) */
	bool is_clone;          /* proven; it stays open until its timer fires, so that it receives the report */
	struct list quic_links;   /* in core.untold while it is a member's and ends so */
	struct place *remote; /* owned */
	wall_t up_wall;
	mono_t up, heard;
	wall_t proven_until;   /* it has shown an admin proof that ends then; WALL_ZERO = none */

	/* liveness (probe.c) */
	bool asked;      /* a probe is unanswered */
	bool suspected;  /* …for longer than its patience */
	bool silent;     /* …for so long that a replacement is sought */
	bool one_way;    /* so long has it said that it does not hear us that one is sought */
	bool has_beaten; /* a heartbeat of its own came on it */
	bool has_instance; /* a heartbeat came on it, valid or not, so `instance` is known */
	mono_t asked_at; /* of the first unanswered one */
	mono_t told_at;  /* when we last told others */
	mono_t met;      /* when it surely heard us last: at the question of the newest pong */
	mono_t pinged;   /* the first question since that has no pong; MONO_ZERO = none */
	mono_t pinged_last; /* the newest question */
	mono_t urged_at; /* it said that it does not hear us, and no pong has come since; ZERO = no */
	mono_t urged_again_at; /* …and said so last */
	mono_t spare_from;     /* another way is sought since then; MONO_ZERO = no */
	struct timer pong_timer;
	struct rtt rtt;
	uint32_t digest_marks; /* flood_checksum() of all in its last digest together: the same need not go back to it */
	wall_t pong_at;

	/* membership (spread.c) */
	struct snapshot_stamp has;     /* if has_stamp: newest snapshot that it is known to hold */
	struct snapshot_stamp offered; /* pushed to it already */
	bool has_stamp;
	bool pull_wanted, pulling, pull_done;
	bool push_wanted, pushing;
	uint32_t says_list; /* heartbeat_list_mark() of what it holds, by its own last word; 0 = none */
	bool list_cut; /* one that was sent or asked for did not arrive whole */
	bool shuns; /* a member that tells us no list: does it take us for none? */
	bool claimed;  /* a guest that showed a list with its name: looked at once */
	struct bucket forged_rate; /* signatures that it sent and that failed */
	struct bucket read_rate;   /* KiB of lists that it sent as a guest */
	struct bucket suspect_rate, indirect_rate, sync_rate;

	mono_t lookup_at; /* when it was asked last where others are */
	mono_t synced_at; /* …and for newer heartbeats */

	/* cards (metadata_gossip.c) */
	uint64_t metadata_sent, metadata_acked; /* our own by its number: sent last, and answered */
	bool lacks_metadata;    /* its version knows none */
	bool metadata_requested; /* the last message on PROTOCOL_PEERS was about them … */
	bool metadata_differs; /* … and its sender has others than we do */

	uint8_t wants;     /* enum link_want */
	uint32_t instance; /* of the process at the other end; 0: its release has none */
	struct timer timer;
	struct list order;    /* in core.by_heard while a member, core.guests while a guest, … */
	struct list dirty;    /* in core.dirty_links */
	struct list transfer; /* in core.pulls_wanted or core.pushes_wanted */
	UT_hash_handle hh;
};

struct dial {
	uint64_t id;       /* 0 = free slot */
	struct peer *peer; /* NULL = a bootstrap address without ID */
	struct maddr seed; /* that address */
	bool reached;      /* a conn came of it */
	bool is_spare;     /* beside a conn that did not answer */
};

struct news;

enum core_timer {
	TIMER_PROBE,   /* one more member to probe, some to poke */
	TIMER_BEAT,    /* heartbeat to all */
	TIMER_REFUTE,  /* somebody doubts us */
	TIMER_SYNC,    /* pull from a few */
	TIMER_PULLS,   /* the bucket has a pull for us */
	TIMER_RESOLVE, /* ask the bootstrap entries */
	TIMER_PEERS,   /* ask once more for addresses of members */
	TIMER_SEEDS,   /* dial a bootstrap address without ID */
	TIMER_JOIN,    /* enough waited for sources */
	TIMER_APPLY,   /* the issuer may be applied again */
	TIMER_WISH,    /* ask about members out of reach */
	TIMER_ANTI_ENTROPY,    /* ask a neighbour for newer heartbeats */
	TIMER_FLUSH,   /* pass fresh ones on to those who do not ask */
	TIMER_FLOOD,  /* …and those that are doubted, and answers to that */
	TIMER_CUT_OFF, /* a neighbour was lost: were nearly all? */
	TIMER_METADATA,   /* tell of cards that changed */
	TIMER_SPREAD,  /* who has not said that it has the new list gets it */
	TIMER_REVIEW,  /* look at periods of validity and clocks */
	TIMER_DUPLICATES, /* the mark of a duplicate identity may have expired */
	TIMER_GLOBAL_COUNT,
	TIMER_LINK,   /* of one conn */
	TIMER_PONG,   /* of one whose peer does not hear us */
	TIMER_DIAL,   /* of one peer */
	TIMER_EXPIRY, /* of one peer's evidence */
	TIMER_INDIRECT,    /* of one peer that is asked through others */
};

struct core {
	/* as told */
	const struct key_pair *identity;
	struct rng *rng;
	struct peer_id self;
	uint32_t instance;
	char cluster_id[CLUSTER_ID_SIZE];
	bool has_system;
	struct key_public system;
	bool insecure;
	int64_t beat_ms, timeout_ms, dead_ms;
	unsigned full_limit, degree, guests_max, conns_max;
	struct peer_id admins[CORE_ADMINS_MAX];
	size_t admin_count;

	struct timers timers;
	struct timer global[TIMER_GLOBAL_COUNT];

	/* tables */
	struct peer *peers;
	struct link *links;
	struct peer *me; /* our own entry */
	uint64_t serials;
	size_t stranger_count; /* peers that are no members */
	size_t class_count[CORE_MEMBER + 1];
	struct list quic_links; /* members' links whose end nobody tells, longest not poked first … */
	size_t quic_count; /* … and how many they are */
	size_t accepted_open;
	struct list by_heard; /* member links, longest unheard first */
	struct list others;   /* all other links, longest unheard first */
	struct list dirty_links, dirty_peers, fresh_beats;
	struct list flood_queue; /* members whose heartbeats go to all soon … */
	mono_t flooded_at;   /* … after those that went last */
	struct sources sources;
	struct bucket loose_rate; /* CORE_LOOSE_BURST */
	struct join_requests joins;
	struct duplicates duplicates;

	/* membership */
	struct members members;
	bool configured; /* we are in the list in force */
	uint64_t list_generation;
	size_t member_peers;  /* entries of `peers` that are members */
	size_t online;        /* k, with ourselves when configured */
	size_t pulls, pushes; /* under way */
	struct list pulls_wanted, pushes_wanted;
	struct bucket pull_rate;
	uint32_t said_list; /* heartbeat_list_mark() in our newest heartbeat … */
	struct snapshot_stamp said_stamp; /* … and which list that was */
	struct buf lost_json; /* a list whose change was lost, for those who have not met it … */
	mono_t lost_at;       /* … since then */
	struct core_rejection refused; /* the last snapshot that was rejected because of its content */
	wall_t guests_full_at;     /* a guest was turned away; WALL_ZERO = never */
	struct place *mismatch_at; /* owned; where another peer answered than `mismatched` */
	struct peer_id mismatched;
	wall_t mismatched_at;

	/* mesh */
	struct dial dials[CORE_DIALS_MAX];
	size_t dial_count, target_count, target_linked, needed_count;
	mono_t cut_off_at; /* nearly all neighbours are lost since then; MONO_ZERO = no */
	uint64_t dial_ids;
	struct addrs seeds;
	bool resolved_once;
	int64_t peers_wait_ms;
	size_t reservations, reservations_wanted; /* of this node, at relays */
	size_t records_lacked; /* at the last lookup_prefetch() */

	/* cards */
	struct names names;
	uint64_t metadata_sum; /* over all that are held */
	struct bucket metadata_all_rate, metadata_broadcast_rate;

	/* liveness */
	size_t suspected;               /* member links that are */
	mono_t doubt_from, doubt_until; /* after a stall (N-09) */
	struct local_health health;
	mono_t died_at;                 /* the last time that somebody was given up for silence */
	mono_t round_at;                /* last round of probes for all */
	bool round_was_wide;            /* …and it was for all */
	struct bucket refute_rate, greet_rate, peers_rate, ask_rate, indirect_rate, spare_rate,
		wide_rate, flood_rate, flood_all_rate, starved_rate,
		catch_up_rate, send_all_rate;
	mono_t born;
	mono_t grown; /* members were added last; MONO_ZERO = never */

	/* heartbeats */
	struct buf beat_json; /* our newest, printed */
	mono_t beat_at;
	mono_t neighbour_lost_at; /* beyond a full mesh; MONO_ZERO = never */
	mono_t synced_at; /* a neighbour with our list answered a roll call; MONO_ZERO = never */
	struct skew skew;
	bool clocks_off; /* ours, or that of an online member */

	/* state */
	enum core_state state;
	char reason[CORE_REASON_SIZE];
	char trigger[CORE_REASON_SIZE]; /* what may have caused the next change */
	bool reason_is_removal, trigger_is_removal; /* the text describes the removal of this node */
	wall_t state_since;
	bool state_dirty, started;
	bool proof_expired;    /* of the list in force, when it was looked at last */
	int proof_warned_days; /* the smallest warning given: 30, 7, 1 days before (P-078) */

	/* decisions */
	struct list news; /* of struct news */
	size_t news_count;
	uint64_t news_dropped;
	struct news *told;  /* the one that the owner looks at; freed with the next */
	struct buf scratch; /* bytes of a decision that is made on the spot */
};

#endif

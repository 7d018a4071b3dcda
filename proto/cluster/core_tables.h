/* SPDX-License-Identifier: Apache-2.0 */
/* core_tables.h: the private state of the core: the tables of peers and connections, and who owns what. Only
 * core_parts.h includes it. */
#ifndef P2POS_CLUSTER_CORE_TABLES_H
#define P2POS_CLUSTER_CORE_TABLES_H

#include "proto/base/bucket.h"
#include "proto/base/err.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/cluster/core.h"
#include "proto/cluster/inspect.h"
#include "proto/cluster/restore.h"
#include "proto/cluster/timer.h"
#include "proto/liveness/challenges.h"
#include "proto/liveness/clock_trust.h"
#include "proto/liveness/detector.h"
#include "proto/liveness/rotation.h"
#include "proto/liveness/rtt.h"
#include "proto/liveness/skew.h"
#include "proto/membership/accept.h"
#include "proto/membership/former_members.h"
#include "proto/membership/join_requests.h"
#include "proto/membership/lost_change.h"
#include "proto/membership/members.h"
#include "proto/membership/metadata_gossip.h"
#include "proto/membership/spread.h"
#include "proto/membership/verify_limits.h"
#include "proto/mesh/address_book.h"
#include "proto/mesh/duplicates.h"
#include "proto/mesh/failures.h"
#include "proto/mesh/lookup_backoff.h"
#include "proto/mesh/mtu_fallback.h"
#include "proto/mesh/relay_state.h"
#include "proto/mesh/scheduler.h"
#include "proto/mesh/sources.h"
#include "proto/mesh/targets.h"
#include "proto/mesh/topology.h"
#include "proto/trust/revocation_sync.h"

#include <assert.h>
#include <stdlib.h>

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

/* The protocols that only a node supports, unlike a browser or p2posctl. */
#define CORE_SPEAKS_NODE (CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH | CORE_SPEAKS_HEARTBEAT)

struct link;

/* The indirect probes to one member (indirect.c). */
struct indirect_probing {
	bool has_forwarder;       /* a response has been forwarded */
	struct peer_id forwarder; /* the member that forwarded the last one */
	struct challenges challenges;
};

/* This node's path to one member (gaps.c). A direct connection leads back to GAP_NONE from every state. */
enum own_gap_state {
	GAP_NONE,
	GAP_MISSING,  /* there is no connection, and the voter may be down */
	GAP_SETTLING, /* it seems to run, and may be about to connect */
	GAP_REPORTED,
};

struct own_gap {
	enum own_gap_state state;
	mono_t missing_at, report_at;
};

struct peer {
	struct peer_id id; /* the key of core.peers; padded with zeros, so it is hashed whole */
	bool is_member, is_self;
	bool is_non_voting;       /* only for a member */
	bool is_contact;          /* see core_contact() */
	bool online;              /* counted in core.online */
	bool told_online;         /* the state that was last reported to the driver */
	bool is_relay;            /* it is known to have relayed for members (relays.h) */
	bool was_member;          /* it was a member during this run, so it is told of its removal when it connects */
	bool is_bootstrap;        /* a bootstrap entry has named it, or has led to it */
	bool is_announced;        /* see core_note_announcement() */
	bool is_record_unsent;    /* see records_timer() */
	bool beat_suspected;      /* its newest heartbeat was flooded as suspected (flood.c) */
	UT_hash_handle hh;        /* beside the flags, so that a walk over thousands of peers reads little memory */
	uint64_t serial;          /* never used twice */
	uint64_t list_generation; /* of the last snapshot that listed it */
	size_t listed_at;         /* its first index in that snapshot */

	struct held_metadata *const *metadata; /* its entry in core.gossip, which may hold NULL */
	struct link *link;  /* its primary connection */
	struct link *rival; /* a second connection, until one of the two is closed */

	struct detector_member liveness; /* in core.detector while it is a member other than this node */
	wall_t seen_before; /* the newest evidence from an earlier run; WALL_ZERO = none */
	wall_t changed_at;  /* when `online` last changed */
	mono_t unchanged_since; /* likewise, or when it became a member */
	struct failures failures;
	struct duplicate_hints duplicate_hints;
	enum close_reason down_reason; /* why its last connection ended */
	char down_detail[64];   /* the same as text, for display only */
	wall_t beat_ts;         /* of the last accepted heartbeat (own: the last acceptable one); WALL_ZERO = none */
	wall_t direct_ts;       /* of the last one that came directly; never above beat_ts */
	struct heartbeat *beat; /* owned; the newest accepted heartbeat, for forwarding; may be NULL */
	mono_t beat_signed_at;  /* its time on this node's clock */
	struct peer_clock clock;
	mono_t marked_at; /* last CORE_STORE_MARK; MONO_ZERO = never */

	mono_t restart_at;                 /* when it last announced a restart; MONO_ZERO = never */
	mono_t restart_until;              /* when the grace period of that restart ends */
	struct indirect_probing *indirect; /* owned; NULL while it can be reached directly */
	mono_t path_lost_at;               /* when its connection last failed (neighbours.c); MONO_ZERO = never */
	struct own_gap gap;

	/* the state that proto/mesh keeps for it */
	struct address_book book;
	struct scheduler_peer dialing;
	struct target_state target;
	struct mtu_fallback mtu;

	struct buf record; /* its sealed peer record */
	uint64_t record_seq;
	struct timer dial_timer;
	struct list dirty; /* in core.news.dirty_peers */
	struct list fresh; /* in core.fresh_beats or core.flood.queue */
};

enum link_want { /* the pending decisions for a connection; each at most once */
	WANT_PING = 1 << 0,
	WANT_BEAT = 1 << 1,
	WANT_URGE = 1 << 2, /* send it the suspicion about itself */
	WANT_PEERS = 1 << 3,
	WANT_POKE = 1 << 4,
	WANT_STATUS = 1 << 5,
	WANT_LOST = 1 << 6, /* send it the snapshot whose change was lost */
};
_Static_assert(WANT_LOST <= UINT8_MAX, "the last of them fits into link.wants");

enum catch_up_step { CATCH_UP_IDLE, CATCH_UP_COMPARE_DUE, CATCH_UP_COMPARING, CATCH_UP_PULL_DUE, CATCH_UP_PULLING };

/* catch_up.c */
struct catch_up_conn {
	enum catch_up_step state;
	uint64_t round, answered_round; /* the last one that was started, and the last one that was completed */
};

/* inventory.c. MONO_ZERO means "never". */
struct inventory_conn {
	mono_t requested_at;                       /* the last refresh */
	mono_t states_at, metadata_at, records_at; /* when this node last had everything that the voter knows */
	bool has_all_metadata;                     /* as of its last message */
	struct bucket rate;
};

struct link {
	uint64_t conn;     /* key of core.links */
	struct peer *peer; /* NULL once it is closing */
	enum conn_side side;
	unsigned speaks;        /* CORE_SPEAKS_… of identify */
	unsigned lacks;         /* those that it refused although identify lists them */
	bool closing;           /* CORE_CLOSE was issued; it waits for core_conn_down() */
	bool identified;        /* core_protocols() was called */
	bool is_quic;           /* no kernel closes a QUIC connection for a killed process */
	bool is_relayed;
	struct place *remote;   /* owned */
	wall_t up_wall;
	mono_t up, heard;

	/* liveness */
	bool is_unproven;         /* it may have been dead for long, and does not count until it answers a ping */
	bool has_beaten;          /* the peer's own heartbeat has arrived on it */
	bool has_instance;        /* a heartbeat came on it, valid or not, so `instance` is known */
	bool is_restored;         /* as its last heartbeat says */
	bool sends_rosters;       /* its last anti-entropy response was one (roster.h) */
	mono_t wants_beats_until; /* see heartbeat_push.c */
	struct rtt rtt;
	uint32_t digest_marks; /* the sum of flood_checksum() over its last digest, which is not sent back */
	wall_t pong_at;

	/* the state that proto/mesh keeps for it */
	struct admission_conn admission;
	struct choice_state choice;

	/* the state that proto/membership keeps for it */
	struct spread_conn spread;
	struct verify_conn verify;
	struct gossip_conn gossip;

	struct revocation_sync revocations;
	struct catch_up_conn catch_up;
	struct inventory_conn inventory;
	bool has_made_false_claim; /* restore.c verifies no further snapshot from it in this round */

	struct bucket suspect_rate, indirect_rate, sync_rate;

	mono_t lookup_at; /* when it was last asked for addresses */
	mono_t synced_at; /* when it was last asked for newer heartbeats */

	uint8_t wants;     /* enum link_want */
	uint32_t instance; /* of the process at the other end; 0: its release has none */
	struct timer timer, exclusion_timer;
	struct list order;    /* in core.member_links for a member */
	struct list dirty;    /* in core.news.dirty_links */
	UT_hash_handle hh;
};

struct news;

enum core_timer {
	TIMER_PROBE,        /* probe one member, and send port probes */
	TIMER_BEAT,         /* send a heartbeat to all members */
	TIMER_REFUTE,       /* refute a suspicion about this node */
	TIMER_SYNC,         /* pull the snapshot from a few members */
	TIMER_PULLS,        /* the rate limit allows the next pull */
	TIMER_RESOLVE,      /* resolve the bootstrap entries */
	TIMER_PEERS,        /* look up the addresses of lost members */
	TIMER_ISOLATED,     /* resolve the bootstrap entries early, because no member is connected */
	TIMER_SEEDS,        /* dial a bootstrap address without ID */
	TIMER_JOIN,         /* stop waiting for further sources of the first snapshot */
	TIMER_APPLY,        /* the issuer's rate limit allows the next snapshot */
	TIMER_ANTI_ENTROPY, /* ask a neighbour for newer heartbeats */
	TIMER_PUSH_BEATS,   /* forward new heartbeats to neighbours without anti-entropy */
	TIMER_FLOOD,        /* flood suspicions and refutations */
	TIMER_CUT_OFF,      /* check whether this node is isolated */
	TIMER_METADATA,     /* send changed metadata */
	TIMER_RECORDS,      /* in a star: forward new peer records, or fetch missed ones */
	TIMER_SPREAD,       /* push the new snapshot to members that lack it */
	TIMER_REVIEW,       /* check expiry dates and clocks */
	TIMER_DUPLICATES,   /* the mark of a duplicate identity may have expired */
	TIMER_GAPS,         /* review the gap report and the survey before the next TIMER_PROBE */
	TIMER_RESTORE,      /* review the search for a newer membership */
	TIMER_GLOBAL_COUNT,
	TIMER_LINK,      /* of one connection */
	TIMER_EXCLUSION, /* of one connection: the member has not shown that it lists this node */
	TIMER_DIAL,      /* of one peer */
};

/* The following structs each belong to one file. Other files may read them; exceptions are noted. */

/* beat.c */
struct beat_state {
	struct buf json; /* this node's newest heartbeat, encoded */
	mono_t signed_at;
	wall_t broadcast_ts; /* of the newest heartbeat sent to all neighbours; unused in a full mesh */
	size_t round; /* counts the regular heartbeats */
	struct bucket refute_rate;
};

/* flood.c */
struct flood_state {
	struct list queue; /* members whose heartbeats are about to be flooded */
	mono_t sent_at;    /* when the last batch was flooded */
	struct bucket rate, all_rate, star_rate;
	mono_t paused_until; /* see flood_is_paused() */
};

/* indirect.c */
struct indirect_state {
	struct bucket probe_rate, forward_rate, non_voting_rate;
};

/* gaps.c */
struct gap_state {
	struct bucket spacing, publish_rate;
};

/* survey.c */
struct survey_state {
	struct survey_pair *pairs;
	int64_t round_ms;
	struct bucket probe_rate;
};

/* clocks.c */
struct clock_state {
	struct skew skew;
	struct clock_trust trust;
	struct clock_witnesses witnesses; /* as of the last review */
	bool are_off; /* ours, or that of an online member */
};

/* neighbours.c */
struct neighbour_state {
	bool is_isolated; /* nearly all neighbours are lost */
	mono_t lost_at;   /* when one was last lost, beyond a full mesh; MONO_ZERO = never */
	mono_t met_at;    /* when a voter last connected for the first time; MONO_ZERO = never */
	mono_t stranded_since; /* see neighbours_request_fallback(); MONO_ZERO = it is not */
};

/* revocations.c */
struct revocation_state {
	struct revoked_digest applied; /* the set on which the core has acted */
	struct revoked_digest stored;  /* the set that is on disk, or is being written */
	bool is_storing;
	bool is_partial;      /* the set is from a snapshot that had no room for more; no admin is accepted meanwhile */
	bool refuses_current; /* the issuer of the current snapshot, at the last review */
};

/* catch_up.c */
struct catch_up_state {
	struct core_round newest;
	mono_t closed_at; /* when a connection to a member last ended */
};

/* restore.c */
struct restore {
	enum restore_state state;
	bool is_searching; /* a round is in progress */
	mono_t round_at, watch_until;
	struct snapshot_stamp newer; /* the newest that a peer has shown; it has no date if its system key is unknown */
	int64_t claimed_reset;       /* a non-voting member's claim of another system key; 0 = none */
	mono_t claimed_at;
	enum restore_witness witness;
	/* Digests of the voters; 0 = none. */
	uint64_t saved_voters, copied_voters; /* in the last saved backup; in the last copy of the database */
	bool has_backup_of_stored;            /* saved_voters is that of the snapshot that core_load() applies */
	char note[96];
};

/* state.c */
struct node_status {
	enum core_state state;
	wall_t since;
	mono_t entered_at; /* the same, on the monotonic clock */
	char reason[CORE_REASON_SIZE];
	char trigger[CORE_REASON_SIZE];             /* what may have caused the next change */
	bool reason_is_removal, trigger_is_removal; /* the text describes the removal of this node */
	bool is_dirty, has_started;
	size_t ahead; /* see trust_count_ahead() */
	enum core_outdated outdated;
	bool proof_expired;    /* of the current snapshot, at the last review */
	int proof_warned_days; /* the smallest warning given: 30, 7, 1 days before (P-078) */
};

/* news.c. Any file may append to the two lists of pending work. */
struct news_queue {
	struct list items; /* of struct news */
	size_t count;
	struct list dirty_links, dirty_peers;
	struct news *current; /* the decision that the driver is processing; freed with the next */
	struct buf scratch;   /* the bytes of a decision that is built on demand */
};

struct core {
	/* configuration */
	const struct key_pair *identity;
	struct rng *rng;
	struct peer_id self;
	uint32_t instance;
	char cluster_id[CLUSTER_ID_SIZE];
	bool insecure;
	int64_t beat_ms, timeout_ms, dead_ms;
	unsigned full_limit, degree;
	uint16_t listen_port;

	struct timers timers;
	struct timer global[TIMER_GLOBAL_COUNT];

	/* tables */
	struct peer *peers;
	struct link *links;
	struct peer *me; /* our own entry */
	uint64_t serials;
	size_t stranger_count;    /* peers that are not members */
	struct list member_links; /* connections to members */

	/* membership */
	struct membership_events events;
	struct members members;
	struct accept accept;
	struct spread spread;
	struct lost_change lost;
	struct verify_limits verify;
	struct gossip gossip;
	struct former_members former;
	struct revocation_state revocations;
	struct catch_up_state catch_up;
	struct restore restore;
	wall_t invited_until; /* see core_expect_invited() */
	bool needs_removed_voters; /* see core_keep_removed_voters() */
	struct join_requests joins;
	bool configured; /* the current snapshot lists this node */
	uint64_t list_generation;
	struct peer **listed; /* for each entry of the current snapshot; NULL for an invalid one */
	size_t member_peers; /* entries of `peers` that are members */
	size_t online;       /* online members, including this node if it is one */
	size_t voters_online;
	mono_t grown;        /* when members were last added; MONO_ZERO = never */

	/* mesh */
	struct admission admission;
	struct scheduler scheduler;
	struct targets targets;
	struct relay_state relays;
	struct lookup_backoff lookup;
	struct sources sources;
	struct duplicates duplicates;
	struct gap_state gaps;
	struct survey_state survey;

	/* liveness */
	struct detector detector;
	struct beat_state beat;
	struct flood_state flood;
	struct indirect_state indirect;
	struct clock_state clocks;
	struct neighbour_state neighbours;
	struct bucket announce_rate; /* rumour.c */
	struct list fresh_beats;     /* heartbeat_push.c: members with a heartbeat to forward */
	mono_t synced_at;            /* anti_entropy.c: the last response for the same snapshot; MONO_ZERO = never */

	mono_t born;
	struct node_status status;
	struct news_queue news;
};

#endif

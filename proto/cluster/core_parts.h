/* SPDX-License-Identifier: Apache-2.0 */
/* core_parts.h: what the parts of the core share: the tables of peers and conns, and who owns
 * what. Nobody outside proto/cluster includes it.
 *
 * Each part is a file with a few functions on `struct core`; core.c calls them and tells nobody
 * else. A fact changes the tables, and core_settle() at its end draws the conclusions, once. */
#ifndef P2POS_CLUSTER_CORE_PARTS_H
#define P2POS_CLUSTER_CORE_PARTS_H

#include "proto/base/err.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/cluster/addrs.h"
#include "proto/cluster/alive.h"
#include "proto/cluster/bucket.h"
#include "proto/cluster/core.h"
#include "proto/cluster/members.h"
#include "proto/cluster/names.h"
#include "proto/cluster/signs.h"
#include "proto/cluster/sources.h"
#include "proto/cluster/timer.h"

#include <assert.h>
#include <stdlib.h>

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

#define LINK_PONGS           16     /* so many answers are looked at for late ones */
#define LINK_PONGS_ENOUGH    12     /* fewer prove nothing */

/* What only a node speaks: no admin's browser, no p2posctl. */
#define CORE_SPEAKS_NODE (CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH | CORE_SPEAKS_HEARTBEAT)

#define CORE_TELLERS_MAX 16 /* who told us of one silent member; the oldest makes room */

struct link;

/* Somebody told us that a member does not answer (suspect.h). It counts as a witness while fresh,
 * and is owed news of that member for a while longer. */
struct teller {
	uint64_t serial; /* of the peer that told: one peer is one witness */
	uint64_t conn;   /* where to send news */
	mono_t at, since; /* the last time, and the first of those that came close together */
};

struct tellers {
	size_t count;
	struct teller list[CORE_TELLERS_MAX];
	size_t told_count; /* whom we told lately that it does not answer us either */
	struct teller told[CORE_TELLERS_MAX];
};

#define ASKING_OPEN_MAX 16 /* questions that may still be answered; the oldest makes room */

/* A member that is asked through others (through.c). */
struct asking {
	struct timer timer;
	mono_t asked_at; /* the newest question; MONO_ZERO = none yet */
	int64_t wait_ms; /* to the one after the next */
	bool carrier;    /* somebody carried an answer: … */
	struct peer_id by; /* … this one did last */
	size_t next;
	struct {
		uint8_t nonce[32];
		mono_t at; /* MONO_ZERO = free, or answered */
	} open[ASKING_OPEN_MAX];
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
	bool was_member; /* in an earlier list of this run: is told of its removal when it knocks */
	bool doubted;    /* its newest heartbeat is (doubts.c) */
	bool outside;    /* it has another list, without us: that it is there proves nothing here */
	bool skew_alerted;
	bool has_offset;
	bool offset_doubted; /* the last heartbeat was far slower than that, or its clock went back */
	uint64_t serial;     /* never used twice */
	uint64_t list_generation; /* of the last list that named it */
	size_t listed_at;         /* where that list names it first */

	struct link *link;  /* the conn that stands for it */
	struct link *rival; /* a second one, until it is settled */

	struct alive alive;
	wall_t seen_before;     /* newest evidence of an earlier run; WALL_ZERO = none */
	wall_t changed_at;      /* online or offline since */
	struct signs signs;     /* of how its conns and dials end, for explain */
	struct twins {      /* twins.c; of ourselves: how often we were sent away for another one */
		uint32_t first, told; /* mono_sec() */
		uint8_t count;
	} twins;
	char down_detail[64];   /* what was said when its conn ended last */
	wall_t beat_ts;         /* of the last heartbeat accepted (own: sent); WALL_ZERO = none */
	wall_t direct_ts;       /* of the last one that came from itself; never above beat_ts */
	struct heartbeat *beat; /* owned; the newest accepted one, to be passed on; may be NULL */
	int64_t offset_ns;   /* its clock minus our monotonic one, as of its quickest heartbeat */
	mono_t marked_at;    /* last CORE_STORE_MARK; MONO_ZERO = never */

	mono_t restart_at;       /* when it last announced a restart; MONO_ZERO = never */
	struct tellers *tellers; /* owned, may be NULL */
	struct asking *asking;   /* owned; NULL while it can be reached directly */
	mono_t wished_at;        /* when we last asked others about it */
	mono_t doubted_at;       /* when `doubted` became true */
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
	struct held_card *card;   /* owned; may be NULL (cards.c) */
	struct bucket card_rate;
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
	bool ends_untold;     /* over QUIC: no kernel says goodbye for a process that was killed */
	struct list untold;   /* in core.untold while it is a member's and ends so */
	struct place *remote; /* owned */
	wall_t up_wall;
	mono_t up, heard;
	wall_t proven_until;   /* it has shown an admin proof that ends then; WALL_ZERO = none */

	/* liveness (probe.c) */
	bool asked;      /* a probe is unanswered */
	bool suspected;  /* …for longer than its patience */
	bool silent;     /* …for so long that a replacement is sought */
	bool one_way;    /* so long has it said that it does not hear us that one is sought */
	bool has_rtt;
	bool has_beaten; /* a heartbeat of its own came on it */
	mono_t asked_at; /* of the first unanswered one */
	mono_t told_at;  /* when we last told others */
	mono_t met;      /* when it surely heard us last: at the question of the newest pong */
	mono_t pinged;   /* the first question since that has no pong; MONO_ZERO = none */
	mono_t urged_at; /* it said that it does not hear us, and no pong has come since; ZERO = no */
	mono_t urged_again_at; /* …and said so last */
	mono_t spare_from;     /* another way is sought since then; MONO_ZERO = no */
	struct timer pong_timer;
	int64_t srtt_ns, rttvar_ns, last_rtt_ns;
	int64_t answer_min_ns; /* from question to answer; a path without losses would show it again
				  and again */
	uint16_t late_bits; /* of the last LINK_PONGS answers, newest lowest: far later than that */
	uint8_t pongs, late; /* how many there were, and late ones among them */
	uint32_t digest_marks; /* doubts_mark() of all in its last digest together: the same need not go back to it */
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
	struct bucket suspect_rate, through_rate, roll_rate;

	mono_t sought_at; /* when it was asked last where others are */
	mono_t rolled_at; /* …and for newer heartbeats */

	/* cards (cards.c) */
	uint64_t card_told, card_known; /* our own by its number: sent last, and answered */
	bool no_cards;    /* its version knows none */
	bool cards_asked; /* the last message on PROTOCOL_PEERS was about them … */
	bool cards_differ; /* … and its sender has others than we do */

	unsigned wants; /* enum link_want */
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
	TIMER_ROLL,    /* ask a neighbour for newer heartbeats */
	TIMER_FLUSH,   /* pass fresh ones on to those who do not ask */
	TIMER_DOUBTS,  /* …and those that are doubted, and answers to that */
	TIMER_CUT_OFF, /* a neighbour was lost: were nearly all? */
	TIMER_CARDS,   /* tell of cards that changed */
	TIMER_SPREAD,  /* who has not said that it has the new list gets it */
	TIMER_REVIEW,  /* look at periods of validity and clocks */
	TIMER_GLOBAL_COUNT,
	TIMER_LINK,   /* of one conn */
	TIMER_PONG,   /* of one whose peer does not hear us */
	TIMER_DIAL,   /* of one peer */
	TIMER_EXPIRY, /* of one peer's evidence */
	TIMER_ASK,    /* of one peer that is asked through others */
};

struct core {
	/* as told */
	const struct key_pair *identity;
	struct rng *rng;
	struct peer_id self;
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
	struct list untold; /* members' links whose end nobody tells, longest not poked first … */
	size_t untold_count; /* … and how many they are */
	size_t accepted_open;
	struct list by_heard; /* member links, longest unheard first */
	struct list others;   /* all other links, longest unheard first */
	struct list dirty_links, dirty_peers, fresh_beats;
	struct list rounds; /* members whose heartbeats go to all soon … */
	mono_t rounds_at;   /* … after those that went last */
	struct sources sources;
	struct bucket loose_rate; /* CORE_LOOSE_BURST */
	struct core_knock knocks[CORE_PENDING_MAX];
	size_t knock_count;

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
	struct refused {
		enum snapshot_reason why; /* SNAPSHOT_OK: none was */
		wall_t at, issued_at, proof_from, proof_to;
		char cluster_id[CLUSTER_ID_SIZE];
	} refused;                 /* the last list that was not taken for what it says */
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
	size_t records_lacked; /* at the last seek_records() */

	/* cards */
	struct names names;
	uint64_t cards_sum; /* over all that are held */
	struct bucket cards_rate, cards_wide_rate;

	/* liveness */
	size_t suspected;               /* member links that are */
	mono_t doubt_from, doubt_until; /* after a stall (N-09) */
	mono_t stalled_at;              /* our loop stood still last, if only for half a second … */
	unsigned stalls;                /* … for so many times in a row */
	mono_t late_at;                 /* the last answer on any conn that had to be sent again */
	mono_t slow_at, rough_until;    /* …or was slow otherwise; too many were, and no conn is calm */
	mono_t died_at;                 /* the last time that somebody was given up for silence */
	mono_t round_at;                /* last round of probes for all */
	bool round_was_wide;            /* …and it was for all */
	struct bucket refute_rate, greet_rate, peers_rate, ask_rate, through_rate, spare_rate,
		wide_rate, doubt_rate, doubt_all_rate, starved_rate,
		catch_up_rate, tell_all_rate, vain_rate, slow_rate;
	mono_t wary_until; /* too many doubts were in vain (doubts.c) */
	mono_t born;
	mono_t grown; /* members were added last; MONO_ZERO = never */

	/* heartbeats */
	struct buf beat_json; /* our newest, printed */
	mono_t beat_at;
	mono_t neighbour_lost_at; /* beyond a full mesh; MONO_ZERO = never */
	mono_t rolled_at; /* a neighbour with our list answered a roll call; MONO_ZERO = never */
	bool has_skew, skew_alerted, clocks_off;
	int64_t skew_ms;

	/* state */
	enum core_state state;
	char reason[128];
	char trigger[128]; /* what may have caused the next change */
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

/* ---- peers and links (peers.c) ------------------------------------------------------------ */

struct peer *peer_find(const struct core *c, const struct peer_id *id);
/* Finds or makes; NULL when it would be a stranger too many. */
struct peer *peer_get(struct core *c, const struct peer_id *id);
/* Forgets a stranger that nothing holds on to. */
void peer_let_go(struct core *c, struct peer *p);
/* Does the configuration name it, or DNS? */
bool peer_is_told_by_us(const struct peer *p);
/* All peers from any one on, so that what has no room in one message has it in another. NULL after the last. */
const struct peer *peer_any(const struct core *c);
const struct peer *peer_after(const struct core *c, const struct peer *p, const struct peer *first);
void peer_free(struct core *c, struct peer *p);

struct link *link_find(const struct core *c, uint64_t conn); /* none that is closing */
struct link *link_new(struct core *c, uint64_t conn, struct peer *p);
/* Takes it out of the lists and counts of its class, and into those of `klass`. */
void link_set_class(struct core *c, struct link *l, enum core_class klass);
/* Forgets that it stands for its peer; it stays only to be closed. */
void link_detach(struct core *c, struct link *l);
void link_free(struct core *c, struct link *l);
void link_want(struct core *c, struct link *l, enum link_want what);
/* Bytes came: moves it to the end of its list. */
void link_heard(struct core *c, struct link *l, mono_t now);

/* A member whose conn answers for it: class member, and not given up. */
static inline bool link_is_member(const struct link *l)
{
	return l && !l->closing && l->klass == CORE_MEMBER;
}

/* Is it of a version that calls no roll, and waits for heartbeats to be passed on unasked? */
static inline bool link_takes_digests_only(const struct link *l)
{
	return (l->speaks & (CORE_SPEAKS_DIGEST | CORE_SPEAKS_ROLL)) == CORE_SPEAKS_DIGEST;
}

/* Picks up to `max` links of members that speak `speaks`, evenly, none of them of `but`. */
size_t links_pick(
	struct core *c, struct link **ret, size_t max, unsigned speaks, const struct peer *but);

/* ---- decisions (news.c) ------------------------------------------------------------------- */

struct news {
	struct list node;
	struct core_decision d;
	struct buf bytes;               /* behind d.json, d.text, d.u.state.reason */
	struct peer_id *ids, *more_ids; /* owned, behind the lists of peers */
	struct core_dial *dial;
	char *key; /* owned, behind the text of a note */
};

/* Appends one; the caller fills in the rest at once. Alerts may be dropped (NULL). */
struct news *news_add(struct core *c, enum core_decision_kind kind);
struct news *news_link(
	struct core *c, enum core_decision_kind kind, const struct link *l, const char *why);
void news_alert(struct core *c, const char *kind, const struct peer_id *peer, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
void news_free_all(struct core *c);

/* ---- gate.c ------------------------------------------------------------------------------- */

/* What a peer may do now, not looking at numbers. */
enum core_class gate_class(const struct core *c, const struct peer *p);
/* The class that there is room for; CORE_REFUSED with a reason when there is none. May close an
 * idle stranger to make room. */
enum core_class gate_room(struct core *c, enum core_class wish, enum conn_side side,
	const char **ret_why, wall_t wall, mono_t now);
/* Gives an admin session; false when there are too many. */
bool gate_admin(struct core *c, struct link *l, mono_t now);
/* A list came into force: everyone gets the class that it gives. */
void gate_review(struct core *c, wall_t wall, mono_t now);
/* Arms the clock of its class. */
void gate_arm(struct core *c, struct link *l);
void gate_timer(struct core *c, struct link *l, wall_t wall, mono_t now);

/* ---- twins.c ------------------------------------------------------------------------------ */

/* `stays` answers, and `goes` came up beside it. */
void twins_seen(struct core *c, struct peer *p, const struct link *stays, const struct link *goes, mono_t now);
/* A member says that another machine uses our key. */
void twins_told(struct core *c, const struct maddr *where, mono_t now);
/* `from` says it of another member. */
void twins_heard(struct core *c, struct peer *p, const struct peer *from, const struct maddr *where, mono_t now);
/* The last conn to it has ended: perhaps because it has another one with our peer id. */
void twins_sent_away(struct core *c, struct peer *p, mono_t now);

/* ---- conns.c ------------------------------------------------------------------------------ */

/* A guest that speaks the protocols of a node asks to join. Who only brings a list, or is an admin,
 * does not. */
void conn_knock(struct core *c, const struct link *l, wall_t wall);
/* Says CORE_CLOSE, and draws the conclusions as if it were closed already. LOSS_NONE: both ends go on counting each other. */
void conn_give_up(struct core *c, struct link *l, const char *why, enum alive_loss loss,
	mono_t lost, wall_t wall, mono_t now);
/* One of the two conns of a peer answered a ping that was sent at `asked`. */
void conn_rival_answered(struct core *c, struct link *l, mono_t asked, wall_t wall, mono_t now);
/* Something was heard on the one of two that is to stay. */
void conn_sure(struct core *c, struct link *winner, wall_t wall, mono_t now);
/* On `l` its peer says that we do not answer it. If that is a second conn, the first one is useless to it. */
void conn_complained(struct core *c, struct link *l, wall_t wall, mono_t now);
void conn_rival_timer(struct core *c, struct link *fresh, wall_t wall, mono_t now);

/* ---- probe.c ------------------------------------------------------------------------------ */

void probe_next(struct core *c, wall_t wall, mono_t now); /* TIMER_PROBE (turns.c) */
bool probe_may_ask(const struct core *c, const struct link *l); /* nothing is open there */
/* Where there are many members, each is asked by one other in a second, and poked by a few, without a word about
 * it. Whom we ask (`nth` 0) and poke, of `of` in all; NULL: nobody, or there are few. */
struct link *probe_in_turn(const struct core *c, size_t nth, size_t of, wall_t wall);
/* Has this node to wait for a processor, again and again, in a cluster of more than a few? */
bool probe_is_starved(const struct core *c, mono_t now);
bool probe_is_rough(const struct core *c, mono_t now); /* many answers were slow lately */
void probe_first(struct core *c, struct link *l); /* it counts as soon as it answers, not before */
void probe_heard(struct core *c, struct link *l);
void probe_pong(struct core *c, struct link *l, int64_t rtt_ns, wall_t wall, mono_t now);
void probe_timer(struct core *c, struct link *l, wall_t wall, mono_t now);
void probe_ask(struct core *c, struct link *l, mono_t now);
void probe_stalled(struct core *c, int64_t ms, mono_t now);
void probe_urged(struct core *c, struct link *l, mono_t now); /* it does not hear us: is it so? */
void probe_pong_missing(struct core *c, struct link *l, wall_t wall, mono_t now);
void probe_doubted(struct core *c, mono_t now);    /* somebody does not hear us: whom do we? */
void probe_forget(struct core *c, struct link *l); /* it is closed or no member any more */
/* Has it left a question open for longer than an answer takes, though it may be heard? */
bool probe_is_unanswered(const struct core *c, const struct link *l, mono_t now);
/* Has it left a question open for a while, on a line that loses packets? */
bool probe_is_late(const struct link *l, mono_t now);
/* Has it been silent, or left a question open, for as long as it may where the majority depends on it? */
bool probe_is_overdue(const struct core *c, const struct link *l, mono_t now);
/* Does the member live, and its conn not carry anything for a while? Then it is not shown as one.
 */
bool probe_is_broken(const struct core *c, const struct link *l, mono_t now);
/* NULL, or why this node accuses nobody at the moment. */
const char *probe_doubt(const struct core *c, mono_t now);
size_t probe_witnesses(const struct core *c, const struct peer *p, mono_t now);
size_t probe_witnesses_needed(const struct core *c);

/* ---- poke.c ------------------------------------------------------------------------------- */

void poke_some(struct core *c, size_t pokes, wall_t wall);

/* ---- through.c ---------------------------------------------------------------------------- */

/* Something speaks against it, or for it: if it cannot be reached directly it is asked now. */
void through_doubt(struct core *c, struct peer *p, mono_t now);
/* It is still so, and there is no news of it: it is asked as often as one that answers. */
void through_still_doubt(struct core *c, struct peer *p, mono_t now);
/* A member connected that may reach others. */
void through_met(struct core *c, const struct link *l, mono_t now);
void through_timer(struct core *c, struct peer *p, mono_t now); /* TIMER_ASK */
void through_forget(struct core *c, struct peer *p);

/* Is everybody to be connected to everybody? Beyond mesh.full_limit each has some neighbours. */
static inline bool core_is_mesh(const struct core *c)
{
	return c->members.held.member_count <= c->full_limit;
}

/* Does a cluster beyond a full mesh come together, with many handshakes and signatures for everybody, or is this node
 * starved? What can wait does so then. */
bool core_is_gathering(const struct core *c, mono_t now);

/* ---- rumour.c: suspicions and relayed heartbeats ------------------------------------------- */

/* `is_sure`: silence is rare there, so many are told. */
void rumour_ask(struct core *c, struct peer *about, bool is_sure, mono_t now);
void rumour_complain(struct core *c, const struct link *to); /* …that it does not answer on its other conn */
/* It is gone for us, and no kernel told the others: they should ask it now. */
void rumour_end(struct core *c, struct peer *about, mono_t now); /* tell up to three, and itself */
void rumour_wishes(struct core *c, mono_t now);                  /* TIMER_WISH */
void rumour_beat_to(struct core *c, const struct peer *about, const struct link *to); /* the newest that is known of it */
void rumour_beat(struct core *c, struct peer *about, const struct link *from, mono_t now); /* a newer one of it came */
void rumour_flush(struct core *c, mono_t now);                 /* TIMER_FLUSH */
void rumour_greet(struct core *c, struct link *l, mono_t now); /* ask a new one what it knows */

/* ---- rolls.c: heartbeats of members that are no neighbours ---------------------------------- */

void rolls_timer(struct core *c, wall_t wall, mono_t now); /* TIMER_ROLL */
void rolls_soon(struct core *c, mono_t now);  /* they may be wanted from now on, or there is a first one to ask */
bool rolls_are_answered(const struct core *c, mono_t now);

/* ---- doubts.c: who is missed where not everybody is connected to everybody ------------------- */

void doubts_begin(struct core *c, struct peer *about, mono_t now); /* it does not answer us */
/* alive_lose(); but where its heartbeats count, a conn that fails is only a reason to doubt the newest one. */
void doubts_lose(struct core *c, struct peer *p, enum alive_loss loss, mono_t lost, mono_t ended, mono_t now);
uint32_t doubts_mark(const struct heartbeat *h, bool doubted);
void doubts_timer(struct core *c, mono_t now); /* TIMER_DOUBTS */
/* A newcomer that lacks many asks this neighbour for all signatures that it has … */
void doubts_catch_up(struct core *c, const struct link *l, mono_t now);
/* …and is told. */
void doubts_tell_all(struct core *c, const struct link *to, mono_t now);
/* It does not answer somebody, who knows nothing newer of it than what it signed at `ts`. What we have gets into `answer`,
 * which doubts_answer() sends. */
void doubts_heard(struct core *c, struct peer *about, wall_t ts, struct link *from, struct buf *answer, wall_t wall, mono_t now);
void doubts_answer(struct core *c, const struct link *to, struct buf *take_answer);
/* Asks for what did not come round: a few neighbours, and again in a third of the interval. */
void doubts_refresh(struct core *c, mono_t now);
/* A newer heartbeat came than the one that was doubted. */
void doubts_answered(struct core *c, struct peer *about, mono_t now);

/* ---- beat.c ------------------------------------------------------------------------------- */

void beat_to_all(struct core *c, wall_t wall, mono_t now); /* TIMER_BEAT, TIMER_REFUTE */
void beat_to(struct core *c, struct link *l, wall_t wall, mono_t now);
/* `from` passes on a heartbeat of the member `p`. An error: it is forged. */
int beat_passed_on(struct core *c, struct peer *p, const struct heartbeat *h, struct link *from, wall_t wall, mono_t now);
/* Somebody who is linked by `to` doubts us: shows that we live, not too often. */
void beat_refute(struct core *c, struct link *to, wall_t wall, mono_t now);

/* ---- clocks.c ----------------------------------------------------------------------------- */

/* The time that our next heartbeat bears. */
wall_t clocks_next_ts(const struct core *c, wall_t wall, mono_t now);
/* Learns from a heartbeat that came straight from `p` how far its clock is from ours. */
void clocks_learn(struct peer *p, wall_t ts, mono_t now);
/* When it signed that, on our clock; never later than now. */
mono_t clocks_instant(const struct peer *p, wall_t ts, wall_t wall, mono_t now);
/* Tells of clocks that are wrong. */
void clocks_review(struct core *c, wall_t wall, mono_t now);

/* ---- neighbours.c ------------------------------------------------------------------------- */

void neighbours_choose(struct core *c); /* a list came into force */
bool neighbours_are_overdue(const struct core *c, mono_t now); /* half of them: as may be half of all members */
void neighbours_review(struct core *c, wall_t wall, mono_t now); /* TIMER_CUT_OFF */

/* ---- mesh.c ------------------------------------------------------------------------------- */

void mesh_plan(struct core *c, struct peer *p, mono_t now);
void mesh_plan_all(struct core *c, mono_t now);
void mesh_lost(struct core *c, struct peer *p, mono_t now); /* quick redial */
/* Its conn does not answer: perhaps another way to it does. */
void mesh_spare(struct core *c, struct peer *p, mono_t now);
void mesh_dial_timer(struct core *c, struct peer *p, mono_t now);
void mesh_seeds(struct core *c, mono_t now);
void mesh_resolve(struct core *c, mono_t now);   /* TIMER_RESOLVE */
bool mesh_needs(const struct core *c);
void mesh_reached(struct core *c, uint64_t dial, struct link *l, wall_t wall);
void mesh_reached_self(struct core *c, uint64_t dial, wall_t wall, mono_t now);

/* ---- seek.c: who knows where missing members are? ------------------------------------------ */

void seek_soon(struct core *c, mono_t now);                /* one was lost */
void seek_by(struct core *c, struct link *l, mono_t now); /* this one can be asked from now on */
void seek_records(struct core *c, struct link *l, mono_t now); /* of members that are no neighbours, before they are needed */
void seek_again(struct core *c, mono_t now);               /* TIMER_PEERS */

/* ---- addresses.c -------------------------------------------------------------------------- */

/* Takes one address of it, if it is plausible from that source. */
void address_learn(struct peer *p, const struct maddr *given, enum core_addr_from from,
	enum maddr_reach teller, mono_t now);
/* core_record(); `store`: it is news, not memory. */
/* `teller`: where the one is who passed it on; NONE = the peer itself. */
int record_learn(
	struct core *c, struct bytes sealed, bool store, enum maddr_reach teller, mono_t now);

/* Whose key an envelope begins with; not verified. */
bool sealed_author(struct bytes sealed, struct peer_id *ret);

/* ---- cards.c ------------------------------------------------------------------------------ */

struct peers;
void cards_load(
	struct core *c, const struct core_note *notes, size_t count, wall_t wall, mono_t now);
/* The cards of a message that came from `l`. */
void cards_in(struct core *c, struct link *l, const struct peers *m, wall_t wall, mono_t now);
void cards_compare(struct core *c, struct link *l);       /* do we have the same as it? */
wall_t card_drained_at(const struct peer *p);             /* WALL_ZERO: it is not drained */
void cards_flush(struct core *c, mono_t now);             /* TIMER_CARDS */
void cards_review(struct core *c, wall_t wall);           /* names may be free by now */
/* For a sentence: the name, or the id where there is none to rely on. `to` has PEER_ID_TEXT_SIZE bytes. */
const char *card_called(const struct core *c, const struct peer_id *id, char *to);
void card_forget(struct core *c, struct peer *p, wall_t wall); /* it is a member no more */

/* ---- spread.c ----------------------------------------------------------------------------- */

void spread_sync(struct core *c, mono_t now);                /* TIMER_SYNC */
/* The mark of the list in force, for a heartbeat that is sent to all now; 0 = none. */
uint32_t spread_say(struct core *c);
/* A heartbeat of its own said that it holds that one (0: nothing). */
void spread_said(struct core *c, struct link *l, uint32_t list, mono_t now);
void spread_pulls(struct core *c, mono_t now);               /* TIMER_PULLS */
void spread_met(struct core *c, struct link *l, mono_t now); /* a conn is identified */
void spread_all(struct core *c, wall_t wall, mono_t now);    /* a new list is in force */
void spread_to_members(struct core *c);                      /* TIMER_SPREAD */
void spread_forget(struct core *c, struct link *l);
void spread_knows(struct core *c, struct link *l, const struct snapshot_stamp *s, mono_t now);
void spread_pull_from(struct core *c, struct link *l, mono_t now);
/* It treats us as a member after all. */
void spread_welcomed(struct core *c, struct link *l, wall_t wall, mono_t now);
/* It holds a list that cannot be taken here, as when our clock is wrong: if we are not in it, it takes us
 * for no member. */
void spread_left_out(struct core *c, struct link *l, const struct snapshot *s, wall_t wall, mono_t now);
/* A guest showed an old list: was it a member? Then it is owed the one in force. */
void spread_claim(struct core *c, struct link *l, const struct snapshot *s, wall_t wall);
void spread_ask(struct core *c, struct link *l, mono_t now); /* the same, when its turn comes */

/* ---- accept.c: judging snapshots ----------------------------------------------------------- */

/* Tells that what a peer gave when it was asked is no snapshot that may be taken. */
void accept_pull_refused(struct core *c, const struct link *from, enum snapshot_reason reason);
/* Who signs and who passes on may not know of resets: puts the one in force beside a list that comes
 * without, where it cannot be one of those that were ahead. Its issuer would not hand in an old one;
 * from others it must be dated later than all that the reset is about. */
void accept_reset(const struct core *c, struct snapshot *s, enum snapshot_source source,
	const struct link *from);
void accept_offer(struct core *c, struct snapshot *take_s, enum snapshot_source source,
	struct link *from, uint64_t token, wall_t wall, mono_t now);
void accept_review(struct core *c, bool time_is_up, wall_t wall, mono_t now);
void accept_next(struct core *c, mono_t now); /* TIMER_APPLY */
void accept_verdict(struct core *c, uint64_t token, enum snapshot_reason reason, bool unchanged,
	const char *error);

/* ---- chains.c: who started from which list -------------------------------------------------- */

/* `s` may be the list in force with the chain that ours came without. From members, or ourselves (NULL). */
void chains_learn(struct core *c, struct snapshot *s, const struct link *from, mono_t now);
/* Does the one in force seem to leave out what `s` changed, and was that not told yet? To be verified. */
bool chains_is_lost(const struct core *c, const struct snapshot *s);
/* Both are verified: says so if it is so, once. */
void chains_tell(struct core *c, const struct snapshot *s, const struct snapshot *lost);
/* `s` takes the place of `old`, which was in force here or about to be. */
void chains_replaced(struct core *c, const struct snapshot *s, const struct snapshot *old, mono_t now);
/* A member is identified: it is shown what was lost lately. */
void chains_met(struct core *c, struct link *l, mono_t now);

/* ---- apply.c: a list comes into force ------------------------------------------------------ */

/* The list in members.held is new; `old` is the one before (empty: none). */
void apply_held(struct core *c, const struct snapshot *old, wall_t wall, mono_t now);

/* ---- core.c ------------------------------------------------------------------------------- */

/* For how long what proves that a member lives. */
struct alive_terms core_terms(const struct core *c);
/* Would the majority go with everybody who is overdue? No node may be healthy for much longer
 * than net.dead_after without one. So a member on a bad line gets more time than that, but only while it
 * does not matter, and whoever got it is looked at each CORE_CLOSE_LOOK_MS. */
bool core_is_close(const struct core *c, mono_t now);
#define CORE_FEW_MEMBERS   16 /* each is asked by all others within seconds */
#define CORE_CLOSE_LOOK_MS 250
/* Evidence changed: counts it anew. Call after every change of p->alive. */
void core_recount(struct core *c, struct peer *p, wall_t wall, mono_t now);
void core_settle(struct core *c, wall_t wall, mono_t now);

static inline void core_arm(struct core *c, enum core_timer t, mono_t at)
{
	timer_arm(&c->timers, &c->global[t], at);
}

/* Arms it unless it would ring earlier anyway. */
static inline void core_arm_by(struct core *c, enum core_timer t, mono_t at)
{
	if (!timer_is_armed(&c->global[t]) || mono_before(at, c->global[t].at))
		timer_arm(&c->timers, &c->global[t], at);
}

#endif

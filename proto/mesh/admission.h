/* SPDX-License-Identifier: Apache-2.0 */
/* admission.h: which connections may stay, in which class, and for how long (p2pos.md section 4; R-25).
 *
 *     Class     Limit                        When it is full                                     Time limit
 *     member    none                         -                                                   none
 *     admin     CORE_ADMINS_MAX              the peer is treated as a guest                      CORE_ADMIN_MS
 *     contact   CORE_CONTACTS_MAX            the oldest is evicted after CORE_CONTACT_MS         three missed pings
 *     guest     guests_max                   the quietest is evicted after CORE_GUEST_YIELD_MS   CORE_GUEST_MS
 *     open      CORE_OPEN_MAX, if accepted   as for guests                                       none
 *
 * If none can be evicted, the new connection is refused. All classes but members also share `connections_max`.
 *
 * A guest can present an invitation only after it has connected. While an invitation is open, a guest that finds no
 * room is therefore put on probation. Guests on probation and invited guests do not count against `guests_max`.
 *
 *     on probation --valid invitation--> invited <--valid invitation-- regular
 *     on probation --CORE_PROBATION_MS--> regular if there is room, and otherwise closed
 *
 * The module closes nothing itself. The owner carries out its decisions, keeps one timer for each connection, and sets
 * the class to CORE_REFUSED when a connection ends. */
#ifndef P2POS_MESH_ADMISSION_H
#define P2POS_MESH_ADMISSION_H

#include "proto/base/bucket.h"
#include "proto/base/list.h"
#include "proto/conn/conn.h"
#include "proto/mesh/close_reason.h"
#include "proto/multi/peer_id.h"

#define CORE_ADMINS_MAX      8      /* admin sessions; also the number of configured admins that are used */
#define CORE_OPEN_MAX        64     /* accepted connections of a node that is not a member */
#define CORE_GUEST_MS        60000  /* */
#define CORE_GUEST_YIELD_MS  10000  /* */
#define CORE_ADMIN_MS        600000 /* P-066 */
#define CORE_CONTACTS_MAX    100
#define CORE_CONTACT_MS      600000
#define CORE_CONTACT_PING_MS 10000

#define CORE_INVITED_MAX        256  /* further invited guests are treated like the others */
#define CORE_PROBATION_MAX      64   /* */
#define CORE_PROBATION_MS       5000 /* */
#define CORE_PROBATION_YIELD_MS 1000 /* after it, the oldest guest on probation is evicted for a new one */

enum guest_kind { GUEST_REGULAR, GUEST_ON_PROBATION, GUEST_INVITED, GUEST_KIND_COUNT };

enum core_class {
	CORE_REFUSED, /* close it */
	CORE_GUEST,   /* may use identify, ping, membership-push, admin and invite */
	CORE_ADMIN,   /* as a guest, and membership (pull) and status */
	CORE_OPEN,    /* any peer, while this node is not a member: as an admin session */
	CORE_CONTACT, /* as a guest, and messages; it is never evidence of life (core_contact()) */
	CORE_MEMBER,  /* everything */
};
const char *core_class_name(enum core_class k); /* "refused", "guest", "admin", "open", "contact", "member" */

/* The state of one connection. The owner provides the storage. */
struct admission_conn {
	/* Other modules may read these. */
	enum core_class klass;
	bool is_leaving;      /* its peer was removed; it is closed after the new snapshot is sent */
	wall_t proven_until;  /* the expiry of the admin proof that it has shown; WALL_ZERO = none */
	struct list in_order; /* in admission.non_members */

	/* Private. */
	bool is_accepted;
	enum guest_kind guest_kind; /* GUEST_REGULAR in other classes */
	mono_t since, heard;
	struct bucket request_rate;
};

struct admission_config {
	unsigned guests_max, connections_max;
	const struct peer_id *admins; /* they need no proof (P-066); copied */
	size_t admin_count;
};

/* It must not be moved after admission_init(). */
struct admission {
	/* Other modules may read these. */
	unsigned guests_max, connections_max;
	size_t count[CORE_MEMBER + 1]; /* of each class but CORE_REFUSED */
	size_t guest_count[GUEST_KIND_COUNT];
	struct list non_members;       /* their connections, the quietest first */
	wall_t guests_full_at;         /* when a guest was last refused; WALL_ZERO = never */

	/* Private. */
	struct peer_id admins[CORE_ADMINS_MAX];
	size_t admin_count;
	size_t accepted_open_count;
};

/* What the owner knows about a peer. */
struct admission_facts {
	bool is_self_member;
	bool is_self_standalone; /* this node is in no cluster, and cannot join one */
	const struct peer_id *id;
	bool is_member, was_member, is_contact;
	bool is_issuer;  /* it signed the current snapshot, as a full admin */
	bool is_revoked; /* as an admin */
};

void admission_init(struct admission *a);
/* A lower limit applies to new connections only. */
void admission_configure(struct admission *a, const struct admission_config *config);

/* ---- new connections ---- */

/* Whether the peer is an admin without showing a proof. */
bool admission_is_known_admin(const struct admission *a, const struct admission_facts *f);
/* The class to which the peer is entitled, regardless of the limits. */
enum core_class admission_classify(const struct admission *a, const struct admission_facts *f);
/* The reason to refuse a new connection before any room is made, or CLOSE_NONE. `conn_count` includes the connections
 * that are still closing. */
enum close_reason admission_screen(
	const struct admission *a, enum core_class wanted, enum conn_side side, size_t conn_count);

struct admission_room {
	enum core_class klass;        /* it may be lower than the wanted one */
	enum close_reason refusal;    /* set for CORE_REFUSED, otherwise CLOSE_NONE */
	struct admission_conn *evict; /* close this one first, with CLOSE_MADE_ROOM; may be NULL */
};
struct admission_room admission_find_room(
	const struct admission *a, enum core_class wanted, enum conn_side side, mono_t now);
/* For a guest that admission_find_room() has refused while an invitation is open. */
struct admission_room admission_find_probation_room(const struct admission *a, mono_t now);
/* A new connection was refused for this reason. */
void admission_note_refusal(struct admission *a, enum close_reason reason, wall_t wall);

/* It starts as CORE_REFUSED. */
void admission_conn_init(struct admission_conn *conn, enum conn_side side, mono_t now);
/* A guest beyond `guests_max` is put on probation. */
void admission_set_class(struct admission *a, struct admission_conn *conn, enum core_class klass);

/* ---- open connections ---- */

void admission_note_data(struct admission *a, struct admission_conn *conn, mono_t now);

/* Whether the peer may send another join request. Each connection has its own rate, so no peer can use up another's. */
bool admission_take_request(struct admission_conn *conn, mono_t now);
/* The peer has presented a valid invitation. It has no effect on other classes than guests. */
void admission_note_invited(struct admission *a, struct admission_conn *conn);

/* The first deadline for its class, or MONO_NEVER. */
mono_t admission_deadline(const struct admission_conn *conn);
/* The timer has fired. Returns true if the guest has passed its probation; the owner then sets the timer to
 * admission_deadline() again. */
bool admission_extend_stay(struct admission *a, struct admission_conn *conn, mono_t now);
/* Otherwise, this returns the reason to close the connection, or CLOSE_NONE: then the owner pings it, and calls
 * again after CORE_CONTACT_PING_MS. */
enum close_reason admission_note_timeout(const struct admission_conn *conn, mono_t now);

enum admin_session { SESSION_NOT_NEEDED, SESSION_GRANTED, SESSION_REFUSED };
/* The peer has shown that it is an admin. For SESSION_GRANTED, the owner sets the class and the timer. */
enum admin_session admission_request_session(const struct admission *a, const struct admission_conn *conn);
void admission_note_proof(struct admission_conn *conn, wall_t valid_to);

enum admission_review {
	REVIEW_KEEP,
	REVIEW_DISMISS,    /* make it a guest, and let its timer fire after ADMISSION_LEAVE_MS */
	REVIEW_RECONNECT,  /* close it with CLOSE_REPLACED */
	REVIEW_RECLASSIFY, /* find room in the class of admission_classify(), as for a new connection */
};
#define ADMISSION_LEAVE_MS 800 /* for the snapshot that removes a member to reach it */
/* The facts about the peer may have changed. */
enum admission_review admission_review(
	const struct admission *a, struct admission_conn *conn, const struct admission_facts *f);
/* After REVIEW_RECLASSIFY: restarts the connection's age if `klass` has a time limit, and returns whether it has. */
bool admission_restart_age(struct admission_conn *conn, enum core_class klass, mono_t now);
int64_t admission_age_ms(const struct admission_conn *conn, mono_t now);

#endif

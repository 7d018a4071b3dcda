/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/admission.h"

#include <assert.h>

#define CONTACT_SILENCE_MS (3 * (int64_t)CORE_CONTACT_PING_MS)
#define REQUEST_BURST      4 /* join requests on one connection; further ones are refused */
#define REQUEST_EACH_MS    1000

const char *core_class_name(enum core_class k)
{
	switch (k) {
	case CORE_REFUSED: return "refused";
	case CORE_GUEST: return "guest";
	case CORE_ADMIN: return "admin";
	case CORE_OPEN: return "open";
	case CORE_CONTACT: return "contact";
	case CORE_MEMBER: return "member";
	}
	return "refused";
}

void admission_init(struct admission *a)
{
	*a = (struct admission){.guests_full_at = WALL_ZERO};
	list_init(&a->non_members);
}

void admission_configure(struct admission *a, const struct admission_config *config)
{
	a->guests_max = config->guests_max;
	a->connections_max = config->connections_max;
	a->admin_count = 0;
	for (size_t i = 0; i < config->admin_count && i < CORE_ADMINS_MAX; i++)
		a->admins[a->admin_count++] = config->admins[i];
}

/* ---- new connections ---- */

bool admission_is_known_admin(const struct admission *a, const struct admission_facts *f)
{
	if (f->is_revoked)
		return false;
	for (size_t i = 0; i < a->admin_count; i++)
		if (peer_id_eq(f->id, &a->admins[i]))
			return true;
	return f->is_issuer;
}

enum core_class admission_classify(const struct admission *a, const struct admission_facts *f)
{
	if (!f->is_self_member) /* a node that waits to join may need its contact's snapshot */
		return f->is_contact && f->is_self_standalone ? CORE_CONTACT : CORE_OPEN;
	if (f->is_member)
		return CORE_MEMBER;
	if (admission_is_known_admin(a, f))
		return CORE_ADMIN;
	return f->is_contact ? CORE_CONTACT : CORE_GUEST;
}

enum close_reason admission_screen(
	const struct admission *a, enum core_class wanted, enum conn_side side, size_t conn_count)
{
	if (wanted == CORE_GUEST && side == CONN_DIALER)
		return CLOSE_NOT_A_MEMBER;
	if (wanted != CORE_MEMBER && conn_count >= a->connections_max)
		return CLOSE_CONNECTIONS_FULL;
	return CLOSE_NONE;
}

/* Only an accepted connection counts against CORE_OPEN_MAX, so evicting a dialled one would make no room. */
static struct admission_conn *find_quietest(const struct admission *a, enum core_class klass, mono_t now)
{
	list_each (node, &a->non_members) {
		struct admission_conn *conn = list_entry(node, struct admission_conn, in_order);

		if (mono_since_ms(now, conn->heard) < CORE_GUEST_YIELD_MS)
			break; /* the following ones were heard or reclassified even later */
		if (conn->guest_kind != GUEST_REGULAR)
			continue;
		if (conn->klass == klass && (klass != CORE_OPEN || conn->is_accepted))
			return conn;
	}
	return NULL;
}

/* A contact stores its messages and sends them again, so it loses nothing by an eviction. */
static struct admission_conn *find_oldest_contact(const struct admission *a, mono_t now)
{
	struct admission_conn *oldest = NULL;

	list_each (node, &a->non_members) {
		struct admission_conn *conn = list_entry(node, struct admission_conn, in_order);

		if (conn->klass == CORE_CONTACT && (!oldest || mono_before(conn->since, oldest->since)))
			oldest = conn;
	}
	return oldest && mono_since_ms(now, oldest->since) >= CORE_CONTACT_MS ? oldest : NULL;
}

static struct admission_room evict_or_refuse(
	enum core_class klass, struct admission_conn *evict, enum close_reason refusal)
{
	if (evict)
		return (struct admission_room){.klass = klass, .evict = evict};
	return (struct admission_room){.klass = CORE_REFUSED, .refusal = refusal};
}

static bool has_guest_room(const struct admission *a)
{
	return a->guest_count[GUEST_REGULAR] < a->guests_max;
}

static struct admission_room find_guest_room(const struct admission *a, enum close_reason refusal, mono_t now)
{
	if (has_guest_room(a))
		return (struct admission_room){.klass = CORE_GUEST};
	return evict_or_refuse(CORE_GUEST, find_quietest(a, CORE_GUEST, now), refusal);
}

struct admission_room admission_find_room(
	const struct admission *a, enum core_class wanted, enum conn_side side, mono_t now)
{
	assert(wanted != CORE_REFUSED);
	switch (wanted) {
	case CORE_GUEST: return find_guest_room(a, CLOSE_GUESTS_FULL, now);
	case CORE_ADMIN:
		if (a->count[CORE_ADMIN] >= CORE_ADMINS_MAX)
			return find_guest_room(a, CLOSE_ADMINS_FULL, now);
		break;
	case CORE_OPEN:
		if (side == CONN_LISTENER && a->accepted_open_count >= CORE_OPEN_MAX)
			return evict_or_refuse(CORE_OPEN, find_quietest(a, CORE_OPEN, now), CLOSE_GUESTS_FULL);
		break;
	case CORE_CONTACT:
		if (a->count[CORE_CONTACT] >= CORE_CONTACTS_MAX)
			return evict_or_refuse(CORE_CONTACT, find_oldest_contact(a, now), CLOSE_CONTACTS_FULL);
		break;
	case CORE_MEMBER:
	case CORE_REFUSED: break;
	}
	return (struct admission_room){.klass = wanted};
}

/* Eviction goes by age and not by silence, so that a peer cannot keep its place by sending data. */
struct admission_room admission_find_probation_room(const struct admission *a, mono_t now)
{
	struct admission_conn *oldest = NULL;

	if (a->guests_max == 0) /* the operator wants no guests at all */
		return evict_or_refuse(CORE_GUEST, NULL, CLOSE_GUESTS_FULL);
	if (a->guest_count[GUEST_ON_PROBATION] < CORE_PROBATION_MAX)
		return (struct admission_room){.klass = CORE_GUEST};
	list_each (node, &a->non_members) {
		struct admission_conn *conn = list_entry(node, struct admission_conn, in_order);

		if (conn->guest_kind != GUEST_ON_PROBATION)
			continue;
		if (mono_since_ms(now, conn->since) < CORE_PROBATION_YIELD_MS)
			continue;
		if (!oldest || mono_before(conn->since, oldest->since))
			oldest = conn;
	}
	return evict_or_refuse(CORE_GUEST, oldest, CLOSE_GUESTS_FULL);
}

void admission_note_refusal(struct admission *a, enum close_reason reason, wall_t wall)
{
	if (reason == CLOSE_GUESTS_FULL)
		a->guests_full_at = wall;
}

void admission_conn_init(struct admission_conn *conn, enum conn_side side, mono_t now)
{
	*conn = (struct admission_conn){.klass = CORE_REFUSED,
		.proven_until = WALL_ZERO,
		.is_accepted = side == CONN_LISTENER,
		.since = now,
		.heard = now};
}

void admission_set_class(struct admission *a, struct admission_conn *conn, enum core_class klass)
{
	if (conn->klass == klass)
		return;
	if (conn->klass != CORE_REFUSED) {
		assert(a->count[conn->klass] > 0);
		a->count[conn->klass]--;
	}
	if (conn->klass == CORE_GUEST)
		a->guest_count[conn->guest_kind]--;
	conn->guest_kind = GUEST_REGULAR;
	a->accepted_open_count -= conn->klass == CORE_OPEN && conn->is_accepted;
	list_remove(&conn->in_order);
	conn->klass = klass;
	if (klass == CORE_REFUSED)
		return;
	a->count[klass]++;
	if (klass == CORE_GUEST) {
		if (!has_guest_room(a) && !conn->is_leaving)
			conn->guest_kind = GUEST_ON_PROBATION;
		a->guest_count[conn->guest_kind]++;
	}
	a->accepted_open_count += klass == CORE_OPEN && conn->is_accepted;
	if (klass != CORE_MEMBER)
		list_append(&a->non_members, &conn->in_order);
}

/* ---- open connections ---- */

void admission_note_data(struct admission *a, struct admission_conn *conn, mono_t now)
{
	conn->heard = now;
	if (!list_is_linked(&conn->in_order))
		return;
	list_remove(&conn->in_order);
	list_append(&a->non_members, &conn->in_order);
}

bool admission_take_request(struct admission_conn *conn, mono_t now)
{
	return bucket_take(&conn->request_rate, REQUEST_BURST, REQUEST_EACH_MS, now);
}

static void set_guest_kind(struct admission *a, struct admission_conn *conn, enum guest_kind kind)
{
	assert(conn->klass == CORE_GUEST && a->guest_count[conn->guest_kind] > 0);
	a->guest_count[conn->guest_kind]--;
	a->guest_count[kind]++;
	conn->guest_kind = kind;
}

void admission_note_invited(struct admission *a, struct admission_conn *conn)
{
	if (conn->klass == CORE_GUEST && a->guest_count[GUEST_INVITED] < CORE_INVITED_MAX)
		set_guest_kind(a, conn, GUEST_INVITED);
}

bool admission_extend_stay(struct admission *a, struct admission_conn *conn, mono_t now)
{
	if (conn->klass != CORE_GUEST || conn->is_leaving)
		return false;
	if (conn->guest_kind == GUEST_ON_PROBATION && has_guest_room(a))
		set_guest_kind(a, conn, GUEST_REGULAR);
	return mono_before(now, admission_deadline(conn));
}

mono_t admission_deadline(const struct admission_conn *conn)
{
	if (conn->guest_kind == GUEST_ON_PROBATION)
		return mono_add_ms(conn->since, CORE_PROBATION_MS);
	switch (conn->klass) {
	case CORE_GUEST: return mono_add_ms(conn->since, CORE_GUEST_MS);
	case CORE_ADMIN: return mono_add_ms(conn->since, CORE_ADMIN_MS);
	case CORE_CONTACT: return mono_add_ms(conn->since, CORE_CONTACT_PING_MS);
	case CORE_REFUSED:
	case CORE_OPEN:
	case CORE_MEMBER: break;
	}
	return MONO_NEVER;
}

enum close_reason admission_note_timeout(const struct admission_conn *conn, mono_t now)
{
	if (conn->klass == CORE_CONTACT)
		return mono_since_ms(now, conn->heard) < CONTACT_SILENCE_MS ? CLOSE_NONE : CLOSE_SILENCE;
	if (conn->is_leaving)
		return CLOSE_REMOVED;
	if (conn->guest_kind == GUEST_ON_PROBATION)
		return CLOSE_GUESTS_FULL;
	return conn->klass == CORE_ADMIN ? CLOSE_ADMIN_TIME_OVER : CLOSE_GUEST_TIME_OVER;
}

static bool is_below_admin(enum core_class klass)
{
	return klass == CORE_GUEST || klass == CORE_CONTACT;
}

enum admin_session admission_request_session(const struct admission *a, const struct admission_conn *conn)
{
	if (!is_below_admin(conn->klass))
		return SESSION_NOT_NEEDED;
	return a->count[CORE_ADMIN] < CORE_ADMINS_MAX ? SESSION_GRANTED : SESSION_REFUSED;
}

void admission_note_proof(struct admission_conn *conn, wall_t valid_to)
{
	conn->proven_until = valid_to;
}

enum admission_review admission_review(
	const struct admission *a, struct admission_conn *conn, const struct admission_facts *f)
{
	enum core_class wanted = admission_classify(a, f);

	assert(conn->klass != CORE_REFUSED);
	/* A proof stays valid whichever admin has signed the new snapshot. */
	if (is_below_admin(wanted) && conn->klass == CORE_ADMIN && !wall_is_zero(conn->proven_until) && !f->is_revoked)
		return REVIEW_KEEP;
	if (wanted == CORE_MEMBER)
		conn->is_leaving = false; /* it was added again before it had left */
	if (wanted == conn->klass || conn->is_leaving)
		return REVIEW_KEEP;
	/* A removed member is disconnected even if it may reconnect in another class. If the snapshot does not reach it,
	 * nothing else tells it to stop counting this node. */
	if ((conn->klass == CORE_MEMBER && !f->is_member) || (wanted == CORE_GUEST && f->was_member)) {
		conn->is_leaving = true;
		return REVIEW_DISMISS;
	}
	/* Two contacts announce fewer protocols to each other than members need. */
	return wanted == CORE_MEMBER && conn->klass == CORE_CONTACT ? REVIEW_RECONNECT : REVIEW_RECLASSIFY;
}

int64_t admission_age_ms(const struct admission_conn *conn, mono_t now)
{
	return mono_since_ms(now, conn->since);
}

bool admission_restart_age(struct admission_conn *conn, enum core_class klass, mono_t now)
{
	if (klass == CORE_MEMBER || klass == CORE_OPEN)
		return false;
	conn->since = now;
	return true;
}

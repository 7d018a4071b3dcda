/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/network/reach.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/number.h"

#define KEPT_MAX 2 /* hosts that stay in the holder's list because they have answered */

static const char *const kind_names[] = {
	[REACH_SAYS_SILENT] = "silent",
	[REACH_SAYS_HEARS] = "hears",
	[REACH_SAYS_WORKS] = "works",
	[REACH_SAYS_LOST] = "lost",
};

struct host_list {
	struct reach_host at[REACH_HOSTS_MAX];
	size_t count;
};

/* ---- hosts ---- */

/* Returns `count` if the address is not there. */
static size_t find_host(const struct reach_host *hosts, size_t count, const char *address)
{
	size_t i = 0;

	while (i < count && strcmp(hosts[i].address, address) != 0)
		i++;
	return i;
}

static void add_host(struct host_list *list, const struct reach_host *h)
{
	if (list->count < REACH_HOSTS_MAX && find_host(list->at, list->count, h->address) == list->count)
		list->at[list->count++] = *h;
}

/* What is known about a host stays. */
static void replace_hosts(struct reach *r, struct host_list list)
{
	for (struct reach_host *h = list.at; h < list.at + list.count; h++) {
		size_t i = find_host(r->hosts, r->count, h->address);
		bool is_gateway = h->is_gateway;

		if (i < r->count)
			*h = r->hosts[i];
		h->is_gateway = is_gateway;
	}
	memcpy(r->hosts, list.at, sizeof(r->hosts));
	r->count = list.count;
}

static void forget_rounds(struct reach_host *h)
{
	h->is_probed = h->has_answer = h->is_reached = false;
	h->is_overdue = h->is_excused = false;
	h->misses = 0;
}

static void forget_evidence(struct reach *r)
{
	forget_rounds(&r->vip);
	for (size_t i = 0; i < r->count; i++)
		forget_rounds(&r->hosts[i]);
	r->knows_holder = false;
	r->confirmations = 0;
	r->first_probe = 0;
	r->is_in_round = false;
}

static void count_answer(const struct reach *r, struct reach_host *h)
{
	if (h->is_overdue)
		h->is_excused = true;
	else if (!r->is_repeated)
		h->is_excused = false;
	h->is_overdue = false;
	h->misses = 0;
	h->is_reached = h->was_reached = true;
}

static void count_silence(struct reach_host *h)
{
	h->is_overdue = true;
	if (h->is_excused) {
		h->is_excused = false;
		return;
	}
	if (h->misses < REACH_CONFIRM)
		h->misses++;
	if (h->misses >= REACH_LOST)
		h->is_reached = false;
}

static void count_round(const struct reach *r, struct reach_host *h)
{
	if (!h->is_probed)
		return;
	if (h->has_answer)
		count_answer(r, h);
	else
		count_silence(h);
}

static bool is_settled(const struct reach_host *h)
{
	return h->misses == REACH_CONFIRM || (h->misses == 0 && h->is_reached);
}

static bool has_gateway(const struct reach *r)
{
	return r->count > 0 && r->hosts[0].is_gateway;
}

static bool has_lost_all(const struct reach *r)
{
	for (size_t i = 0; i < r->count; i++)
		if (r->hosts[i].misses < REACH_LOST)
			return false;
	return r->count > 0;
}

/* How many hosts, from the first on, the holder reports as lost. A neighbor that answers may be a guest of this server,
 * so it does not outweigh the gateway. It does outweigh other neighbors, which may be guests of the standby. */
static size_t count_lost(const struct reach *r)
{
	return has_lost_all(r) ? r->count : has_gateway(r) && r->hosts[0].misses >= REACH_LOST;
}

/* ---- messages ---- */

static enum reach_kind parse_message(const char *text, uint64_t token, struct host_list *ret)
{
	enum reach_kind kind = REACH_NONE;
	size_t len = strcspn(text, " ");
	const char *end = text + len;

	for (enum reach_kind k = REACH_SAYS_SILENT; k <= REACH_SAYS_LOST; k++)
		if (strlen(kind_names[k]) == len && strncmp(text, kind_names[k], len) == 0)
			kind = k;
	if (number_next_unsigned(&end, 10) != token)
		return REACH_NONE;
	for (text = end; *text == ' '; text += len) {
		struct reach_host h = {.is_gateway = text[1] == '*'};

		text += 1 + h.is_gateway;
		len = strspn(text, "0123456789abcdef.:");
		if (len == 0 || len >= REACH_HOST_SIZE)
			return REACH_NONE;
		memcpy(h.address, text, len);
		add_host(ret, &h);
	}
	return *text ? REACH_NONE : kind;
}

/* Lists the hosts among the first `count` that are reached, or those that are not. */
static void write_message(struct reach *r, enum reach_kind kind, size_t count, bool are_reached)
{
	size_t len = (size_t)snprintf(r->message, sizeof(r->message), "%s %" PRIu64, kind_names[kind], r->token);

	for (const struct reach_host *h = r->hosts; h < r->hosts + count; h++)
		if (h->is_reached == are_reached && len + strlen(h->address) + 2 < sizeof(r->message))
			len += (size_t)snprintf(
				r->message + len, sizeof(r->message) - len, " %s%s", h->is_gateway ? "*" : "", h->address);
}

static void update_holder_message(struct reach *r)
{
	size_t deciding = has_gateway(r) ? 1 : r->count;

	for (size_t i = 0; i < deciding; i++)
		if (r->hosts[i].is_reached) {
			write_message(r, REACH_SAYS_WORKS, deciding, true);
			return;
		}
	if (count_lost(r) > 0)
		write_message(r, REACH_SAYS_LOST, count_lost(r), false);
}

/* Derives the message and the hosts of the next round. */
static void publish(struct reach *r)
{
	r->message[0] = '\0';
	r->asked_count = 0;
	if (r->role == REACH_HOLDER && r->is_asked) {
		r->asked_count = has_gateway(r) && r->hosts[0].is_reached && r->hosts[0].misses == 0 ? 1 : r->count;
		update_holder_message(r);
	} else if (r->role == REACH_STANDBY) {
		bool may_claim = r->holder_says == REACH_SAYS_LOST && !r->is_cut_off;

		r->asked_count = r->holder_says != REACH_NONE || r->is_cut_off ? r->count : 0;
		if (r->vip.misses >= REACH_SILENT)
			write_message(r, REACH_SAYS_SILENT, may_claim ? r->count : 0, true);
		else if (r->vip.is_reached && r->holder_says == REACH_SAYS_LOST)
			write_message(r, REACH_SAYS_HEARS, 0, true);
	}
	for (size_t i = r->asked_count; i < r->count; i++)
		forget_rounds(&r->hosts[i]);
}

/* ---- decisions ---- */

static bool is_outreached(const struct reach *r)
{
	for (size_t i = 0; i < count_lost(r); i++)
		if (r->hosts[i].is_claimed && (r->hosts[i].is_gateway || !r->is_heard))
			return true;
	return false;
}

static bool has_probed_lost_host(const struct reach *r)
{
	for (size_t i = 0; i < count_lost(r); i++)
		if (r->hosts[i].is_probed)
			return true;
	return false;
}

/* The last confirmation needs a new probe, because the network may have returned since the one before. */
static void decide_as_holder(struct reach *r)
{
	if (!is_outreached(r))
		r->confirmations = 0;
	else if (r->confirmations < REACH_CONFIRM - 1)
		r->confirmations++;
	else if (has_probed_lost_host(r))
		r->confirmations = REACH_CONFIRM;
	r->is_cut_off = r->confirmations == REACH_CONFIRM;
}

static void decide_as_standby(struct reach *r)
{
	bool has_returned = r->vip.is_reached && r->holder_says != REACH_SAYS_LOST;

	for (const struct reach_host *h = r->hosts; h < r->hosts + r->asked_count; h++)
		has_returned |= h->is_reached && (h->is_gateway || r->list_kind == REACH_SAYS_WORKS);
	if (has_returned)
		r->is_cut_off = false;
	else if (r->holder_says == REACH_SAYS_LOST) /* the holder is about to hand over, and must not choose this node */
		r->is_cut_off |= has_gateway(r) && r->hosts[0].is_claimed && r->hosts[0].misses >= REACH_LOST;
	else if (r->holder_says == REACH_SAYS_WORKS) /* servers that have never heard each other may share no segment */
		r->is_cut_off |= has_gateway(r) && r->hosts[0].misses == REACH_CONFIRM && r->vip.was_reached &&
				 r->vip.misses == REACH_CONFIRM;
}

/* ---- facts ---- */

static void change_role(struct reach *r, const struct reach_view *v, mono_t now)
{
	if (r->role == REACH_HOLDER && r->is_cut_off) { /* an answer from any host that it has lost ends the state */
		r->count = count_lost(r);
		r->list_kind = REACH_SAYS_WORKS;
	}
	if (v->role == REACH_HOLDER)
		r->is_cut_off = false;
	r->role = v->role;
	r->token = v->token;
	r->is_asked = false;
	r->round_at = now;
	forget_evidence(r);
}

static void read_messages(struct reach *r, const struct reach_view *v)
{
	struct host_list lists[POLICY_PEERS_MAX] = {0};
	enum reach_kind kinds[POLICY_PEERS_MAX];

	r->holder_says = REACH_NONE;
	r->is_asked = r->is_heard = false;
	for (size_t i = 0; i < v->count; i++) {
		kinds[i] = parse_message(v->messages[i], r->token, &lists[i]);
		r->is_asked |= kinds[i] == REACH_SAYS_SILENT;
		r->is_heard |= kinds[i] == REACH_SAYS_HEARS;
		if (r->role == REACH_STANDBY && (kinds[i] == REACH_SAYS_WORKS || kinds[i] == REACH_SAYS_LOST)) {
			r->holder_says = r->list_kind = kinds[i];
			replace_hosts(r, lists[i]);
		}
	}
	for (struct reach_host *h = r->hosts; h < r->hosts + r->count; h++) {
		h->is_claimed = false;
		for (size_t i = 0; i < v->count; i++)
			h->is_claimed |= kinds[i] == REACH_SAYS_SILENT &&
					 find_host(lists[i].at, lists[i].count, h->address) < lists[i].count;
	}
}

static bool is_undecided(const struct reach *r)
{
	for (size_t i = 0; i < r->asked_count; i++)
		if (!is_settled(&r->hosts[i]))
			return true;
	if (r->role == REACH_STANDBY)
		return !is_settled(&r->vip);
	return r->role == REACH_HOLDER && is_outreached(r) != r->is_cut_off;
}

void reach_set_view(struct reach *r, const struct reach_view *v, mono_t now)
{
	bool was_asked;

	r->vacant_since = v->is_held || v->role != REACH_IDLE ? MONO_NEVER : mono_min(r->vacant_since, now);
	if (v->role != r->role || v->token != r->token)
		change_role(r, v, now);
	if (r->role != REACH_IDLE) {
		was_asked = r->is_asked;
		read_messages(r, v);
		if (r->role == REACH_HOLDER && r->is_asked != was_asked) {
			forget_evidence(r);
			r->is_cut_off = false;
			r->round_at = r->refresh_at = now;
		}
	}
	publish(r);
	if (!r->is_in_round && is_undecided(r))
		r->round_at = now;
}

bool reach_needs_neighbors(const struct reach *r, mono_t now)
{
	return r->role == REACH_HOLDER && r->is_asked && !r->is_in_round && mono_reached(r->refresh_at, now);
}

void reach_set_neighbors(struct reach *r, const struct reach_host *hosts, size_t count, mono_t now)
{
	struct host_list list = {0};
	size_t kept = 0;

	if (count > 0 && hosts[0].is_gateway)
		add_host(&list, &hosts[0]);
	/* The kernel of a new holder does not know the hosts that it reached as a standby. */
	for (size_t i = 0; i < r->count && kept < KEPT_MAX; i++)
		if (r->hosts[i].was_reached && !r->hosts[i].is_gateway) {
			add_host(&list, &r->hosts[i]);
			kept++;
		}
	for (size_t i = 0; i < count; i++)
		add_host(&list, &hosts[i]);
	replace_hosts(r, list);
	r->refresh_at = mono_add_ms(now, REACH_REFRESH_MS);
	publish(r);
}

void reach_note_answer(struct reach *r, const char *address)
{
	struct reach_host *h = &r->vip;

	if (address) {
		size_t i = find_host(r->hosts, r->count, address);

		if (i == r->count)
			return;
		h = &r->hosts[i];
	}
	if (r->is_in_round && h->is_probed)
		h->has_answer = true;
	else if (h->is_overdue)
		count_answer(r, h);
}

/* ---- rounds ---- */

static void finish_round(struct reach *r)
{
	r->is_in_round = false;
	for (size_t i = 0; i < r->asked_count; i++)
		count_round(r, &r->hosts[i]);
	if (r->role == REACH_STANDBY) {
		count_round(r, &r->vip);
		r->knows_holder |= r->vip.is_reached;
		decide_as_standby(r);
	} else {
		decide_as_holder(r);
	}
	publish(r);
}

bool reach_step(struct reach *r, mono_t now)
{
	if (!mono_reached(reach_deadline(r), now))
		return false;
	if (r->role == REACH_IDLE) {
		r->is_cut_off = false;
		return false;
	}
	if (r->is_in_round) {
		finish_round(r);
		r->round_at = mono_next_period(now, REACH_PERIOD_MS);
		if (!is_undecided(r))
			return false;
	}
	for (size_t i = 0; i < r->count; i++)
		r->hosts[i].is_probed = false;
	r->vip.is_probed = false;
	r->is_in_round = true;
	r->is_repeated = mono_since_ms(now, r->began_at) < REACH_PERIOD_MS / 2;
	r->began_at = now;
	r->round_at = mono_add_ms(now, REACH_ANSWER_MS);
	return true;
}

void reach_send_round(struct reach *r, bool (*probe)(void *arg, const char *address), void *arg)
{
	size_t count = r->asked_count + (r->role == REACH_STANDBY), first = r->first_probe;
	bool is_complete = true;

	r->first_probe = 0;
	for (size_t n = 0; n < count; n++) {
		size_t i = (first + n) % count;
		struct reach_host *h = i < r->asked_count ? &r->hosts[i] : &r->vip;

		h->has_answer = false;
		h->is_probed = probe(arg, h == &r->vip ? NULL : h->address);
		if (is_complete && !h->is_probed)
			r->first_probe = i;
		is_complete &= h->is_probed;
	}
}

mono_t reach_deadline(const struct reach *r)
{
	if (r->role == REACH_IDLE)
		return r->is_cut_off ? mono_add_ms(r->vacant_since, REACH_VACANT_MS) : MONO_NEVER;
	return r->role == REACH_STANDBY || r->is_asked ? r->round_at : MONO_NEVER;
}

void reach_cancel_round(struct reach *r, mono_t now)
{
	forget_evidence(r);
	r->is_cut_off = false;
	r->round_at = mono_add_ms(now, REACH_PERIOD_MS);
	publish(r);
}

bool reach_is_answered(const struct reach *r)
{
	return r->role == REACH_STANDBY && r->asked_count == 0 && r->vip.is_reached && r->vip.misses == 0;
}

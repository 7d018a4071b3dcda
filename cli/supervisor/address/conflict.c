/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/conflict.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/address/argument.h"
#include "cli/supervisor/address/neighbor.h"

#define PAUSE_ROUNDS 5    /* after an answer */
#define CLAIMS_MAX   1024 /* read per round and family */

static bool is_summary_cut(const char *summary)
{
	size_t length = strlen(summary);

	return length >= 3 && strcmp(summary + length - 3, "...") == 0;
}

static struct conflict *find_conflict(const struct conflict_check *c, const struct vip *ip, unsigned index)
{
	for (size_t i = 0; i < c->count; i++)
		if (c->ips[i].size == ip->size && memcmp(c->ips[i].bytes, ip->bytes, ip->size) == 0 &&
			(!index || c->links[i].index == index))
			return &c->conflicts[i];
	return NULL;
}

/* The summary reads "address 192.0.2.10/24, unit nginx.service". An address that is cut short does not parse. */
static void mark_listed(struct conflict_check *c, const char *summary)
{
	static const char word[] = "address ";

	for (size_t i = 0; i < c->count; i++)
		c->conflicts[i].is_listed = false;
	for (const char *at = summary; (at = strstr(at, word));) {
		struct address_argument listed = {0};
		struct conflict *found = NULL;
		char text[INET6_ADDRSTRLEN];

		at += strlen(word);
		snprintf(text, sizeof(text), "%.*s", (int)strcspn(at, ",/@"), at);
		if (address_parse(text, &listed, &(struct resource_error){0}))
			found = find_conflict(c, &listed.ip, 0);
		if (found)
			found->is_listed = true;
	}
}

static void read_claims(struct conflict_check *c, int listener, int family)
{
	struct neighbor_claim claim;

	for (int i = 0; i < CLAIMS_MAX && listener >= 0 && neighbor_read_claim(listener, family, &claim); i++) {
		struct conflict *found = claim.index ? find_conflict(c, &claim.ip, claim.index) : NULL;

		if (found && !found->is_unused) {
			found->is_answered = true;
			found->answers += found->answers < 2;
			memcpy(found->answerer, claim.mac, ETH_ALEN);
		}
	}
}

/* For a summary that is cut. */
static bool may_be_holder(const struct conflict_check *c, size_t i)
{
	bool has_other_mac = false;

	for (size_t k = 0; k < c->count; k++) {
		const struct conflict *listed = &c->conflicts[k];

		if (!listed->is_listed || !listed->answers || c->links[k].index != c->links[i].index)
			continue;
		if (memcmp(listed->answerer, c->conflicts[i].answerer, ETH_ALEN) == 0)
			return true;
		has_other_mac = true;
	}
	return !has_other_mac;
}

static void count_answer(struct conflict_check *c, size_t i, bool is_cut)
{
	struct conflict *x = &c->conflicts[i];

	x->is_answered = false;
	x->probes_sent = 0;
	if (is_cut && may_be_holder(c, i)) {
		x->is_unused = x->answers == 2; /* by the second round, the listed addresses have been answered */
		x->foreign_answers = 0;
	} else {
		x->foreign_answers += x->foreign_answers < 2;
		x->pause_rounds = PAUSE_ROUNDS;
	}
}

static void probe_address(struct conflict_check *c, size_t i)
{
	struct conflict *x = &c->conflicts[i];
	int family = c->ips[i].family, *listener = &c->listeners[family == AF_INET6];

	if (x->pause_rounds > 0) {
		x->pause_rounds--;
		return;
	}
	if (*listener < 0)
		*listener = neighbor_open_listener(family, c->ips, c->count);
	if (x->probes_sent == CONFLICT_PROBES)
		x->is_unused = true;
	else if (*listener >= 0)
		x->probes_sent += neighbor_probe(c->sender, &c->ips[i], &c->links[i]);
}

bool conflict_probe_all(struct conflict_check *c)
{
	const char *summary = c->context->runs_elsewhere ? c->context->holder_summary : "";
	bool has_all = c->context->runs_elsewhere && !summary[0], is_cut = is_summary_cut(summary), is_probing = false;

	mark_listed(c, summary);
	read_claims(c, c->listeners[0], AF_INET);
	read_claims(c, c->listeners[1], AF_INET6);
	for (size_t i = 0; i < c->count; i++) {
		const struct link_state *link = &c->links[i];
		struct conflict *x = &c->conflicts[i];

		if (has_all || (x->is_listed && !is_cut) || (link->has_carrier && !link->has_neighbors))
			x->is_unused = true;
		if (!x->is_unused && x->is_answered)
			count_answer(c, i, is_cut);
		if (!link->has_carrier)
			x->probes_sent = 0;
		else if (!x->is_unused)
			probe_address(c, i);
		is_probing |= link->has_carrier && !x->is_unused;
	}
	if (!is_probing)
		conflict_close_listeners(c);
	return is_probing;
}

void conflict_close_listeners(struct conflict_check *c)
{
	for (size_t i = 0; i < 2; i++) {
		if (c->listeners[i] >= 0)
			close(c->listeners[i]);
		c->listeners[i] = -1;
	}
}

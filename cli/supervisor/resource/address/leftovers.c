/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/leftovers.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/supervisor/resource/address/address_lock.h"
#include "cli/supervisor/resource/address/conntrack.h"
#include "cli/supervisor/resource/address/copies.h"
#include "cli/supervisor/resource/address/nat.h"
#include "cli/supervisor/resource/address/packet.h"
#include "cli/supervisor/resource/address/retired.h"
#include "proto/base/mem.h"

/* Of a sweep that other transactions interrupt, and of one whose packets are lost. It then fails, and the addresses
 * stay blocked until the next one. */
#define RESTARTS_MAX 200
#define LOSSES_MAX   20
#define POLLS_MAX    (CONTROL_TICKET_MS / CONTROL_POLL_MS)
#define FAMILIES     3

/* As large as the kernel's sets, which have at most 65535 elements each. */
struct address_list {
	struct vip *ips;
	size_t count;
};

struct sweep {
	struct control *control;
	const struct vip *unwanted; /* these need this fence no longer, even if a dummy interface has them */
	size_t unwanted_count;
	bool retires;                 /* see retired.h */
	struct address_list searched; /* for sockets */
	struct address_list disconnected;
	struct copies copies[FAMILIES];
	uint32_t generation; /* the fields below hold while the ruleset has it */
	struct address_list abandoned;
	bool is_in_use, has_owner;
};

/* The count if the list does not have the address. */
static size_t find_address(const struct address_list *list, const void *address, size_t size)
{
	for (size_t i = 0; i < list->count; i++)
		if (list->ips[i].size == size && memcmp(list->ips[i].bytes, address, size) == 0)
			return i;
	return list->count;
}

static void include_address(const void *address, size_t size, void *arg)
{
	struct address_list *list = arg;
	struct vip ip = {
		.family = size == 4 ? AF_INET : AF_INET6, .size = (unsigned)size, .prefix = 8 * (unsigned)size};

	if (size != 4 && size != 16)
		return;
	if (find_address(list, address, size) < list->count)
		return;
	memcpy(ip.bytes, address, size);
	list->ips = xrealloc(list->ips, (list->count + 1) * sizeof(ip));
	list->ips[list->count++] = ip;
}

static void exclude_address(const void *address, size_t size, void *arg)
{
	struct address_list *list = arg;
	size_t i = find_address(list, address, size);

	if (i < list->count)
		list->ips[i] = list->ips[--list->count];
}

/* Abandoned addresses */

static int include_guarded(struct sweep *s, struct copies *copies)
{
	struct mnl_socket *nft = s->control->queries;
	int error = copies_survey(nft, copies);

	for (enum ruleset_copy copy = 0; copy < RULESET_COPIES && !error; copy++) {
		const struct nft_table t = copies_name_table(copies, copy);

		s->has_owner |= t.is_owned && copies->exists[copy];
		error = ruleset_list_guarded(nft, &t, include_address, &s->abandoned);
	}
	return error;
}

static bool is_unwanted(const struct sweep *s, const void *address, size_t size)
{
	for (size_t i = 0; i < s->unwanted_count; i++)
		if (s->unwanted[i].size == size && memcmp(s->unwanted[i].bytes, address, size) == 0)
			return true;
	return false;
}

static void exclude_claimed(const void *address, size_t size, void *arg)
{
	struct sweep *s = arg;

	if (find_address(&s->abandoned, address, size) == s->abandoned.count)
		return;
	exclude_address(address, size, &s->abandoned);
	s->is_in_use = true;
}

/* A supervisor claims an address before it guards it, so the claims are read last. The tables are in use if they guard
 * a claimed address, or have an owner while there is any claim. A supervisor that has yet to guard its addresses
 * restores missing tables first. */
static int find_abandoned(struct sweep *s)
{
	struct mnl_socket *nft = s->control->queries;
	struct nft_table *tables = NULL;
	size_t count = 0;
	int error = nft_read_generation(nft, &s->generation);

	s->abandoned.count = 0;
	s->is_in_use = s->has_owner = false;
	for (size_t i = 0; i < FAMILIES && !error; i++)
		error = include_guarded(s, &s->copies[i]);
	if (!error)
		error = nft_list_tables(nft, RULESET_PREFIX, &tables, &count);
	for (size_t i = 0; i < count && !error; i++) {
		if (!tables[i].is_owned)
			continue;
		s->is_in_use |= s->has_owner && strstr(tables[i].name, CLAIM_SUFFIX);
		error = claim_list_addresses(nft, &tables[i], exclude_claimed, s);
	}
	free(tables);
	return error;
}

static int check_generation(const struct sweep *s)
{
	uint32_t generation = 0;
	int error = nft_read_generation(s->control->queries, &generation);

	if (error)
		return error;
	return generation == s->generation ? 0 : ERESTART;
}

static int await_ticket(const struct sweep *s, const struct nft_table *t)
{
	for (int i = 0; i < POLLS_MAX; i++) {
		if (control_has_ticket(s->control, t))
			return 0;
		cli_pause_ms(CONTROL_POLL_MS);
	}
	return ETIMEDOUT;
}

static bool are_released(const struct sweep *s, const struct copies *copies, const struct vip *ips, size_t count)
{
	for (enum ruleset_copy copy = 0; copy < RULESET_COPIES; copy++) {
		const struct nft_table t = copies_name_table(copies, copy);

		if (!control_are_released(s->control, &t, ips, count))
			return false;
	}
	return true;
}

/* The generation is checked after the ticket has been seen. A later claim thus outlasts the release by waiting for
 * LEFTOVERS_SETTLE_MS. */
static int release_addresses(const struct sweep *s, const struct copies *copies, const struct vip *ips, size_t count)
{
	struct nft_table last;
	int error;

	if (!copies_find_last(copies, &last))
		return 0;
	control_change_ticket(s->control);
	error = control_send_ticket(s->control, copies->family);
	if (!error)
		error = await_ticket(s, &last);
	if (!error)
		error = check_generation(s);
	if (!error)
		error = control_send(s->control, copies->family, CONTROL_RELEASE, ips, count);
	if (error)
		return error;
	for (int i = 0; i < POLLS_MAX; i++) {
		if (are_released(s, copies, ips, count))
			return 0;
		cli_pause_ms(CONTROL_POLL_MS);
	}
	return ETIMEDOUT;
}

static int remove_ordinary_tables(const struct sweep *s)
{
	struct nft_batch *b = nft_batch_new_at(s->generation);
	bool has_tables = false;
	int error = 0;

	for (size_t i = 0; i < FAMILIES; i++) {
		const struct nft_table ordinary = copies_name_table(&s->copies[i], RULESET_ORDINARY);
		const struct nft_table loaded = ruleset_name_loaded_table(s->copies[i].family);

		if (!s->copies[i].exists[RULESET_ORDINARY])
			continue;
		nft_put_table_removal(b, &ordinary);
		nft_put_table_removal(b, &loaded);
		has_tables = true;
	}
	if (has_tables)
		error = nft_commit_batch(s->control->queries, b);
	free(b);
	return error;
}

static bool is_served_from_dummy(const struct sweep *s, struct mnl_socket *requests, const struct vip *ip)
{
	struct address_survey survey;

	if (is_unwanted(s, ip->bytes, ip->size))
		return false;
	return link_survey_addresses(requests, ip, 0, &survey) != 0 || survey.dummy_index;
}

/* A flush removes the table of retired addresses, and incoming connections must not resume then. Keeping the outgoing
 * ones adds no risk, because their NAT rule names the address and would translate new ones too. */
static enum conntrack_scope choose_scope(const struct sweep *s)
{
	if (!s->retires)
		return CONNTRACK_ALL;
	return conntrack_should_keep(s->control->queries) ? CONNTRACK_INCOMING : CONNTRACK_ALL;
}

/* The deletion can be slow, so it is not repeated when a transaction makes the sweep begin again. */
static bool delete_connections(struct sweep *s, size_t count)
{
	static const atomic_bool is_wanted = true;
	const struct vip *ips = s->abandoned.ips;
	const size_t before = s->disconnected.count;

	for (size_t i = 0; i < count; i++)
		include_address(ips[i].bytes, ips[i].size, &s->disconnected);
	if (s->disconnected.count == before)
		return true;
	if (conntrack_delete_translated(
		    s->disconnected.ips + before, s->disconnected.count - before, choose_scope(s), &is_wanted))
		return true;
	s->disconnected.count = before;
	return false;
}

/* An address that could still serve clients stays in the fence, and leaves the list. */
static int remove_abandoned(struct sweep *s, struct mnl_socket *requests, bool *ret_is_stuck)
{
	struct address_list *list = &s->abandoned;
	size_t removed = 0;

	for (size_t i = 0; i < list->count; i++) {
		int error = check_generation(s);

		if (error)
			return error;
		if (link_remove_leftover(requests, &list->ips[i]) != 0)
			continue;
		if (!is_served_from_dummy(s, requests, &list->ips[i]))
			list->ips[removed++] = list->ips[i];
	}
	if (!delete_connections(s, removed))
		removed = 0;
	*ret_is_stuck = removed < list->count;
	list->count = removed;
	return 0;
}

/* The search can be slow, so it is not repeated when a transaction makes the sweep begin again. */
static void search_sockets(struct sweep *s)
{
	const size_t before = s->searched.count;

	for (size_t i = 0; i < s->abandoned.count; i++)
		include_address(s->abandoned.ips[i].bytes, s->abandoned.ips[i].size, &s->searched);
	if (s->searched.count > before)
		s->retires = retired_has_sockets(s->searched.ips + before, s->searched.count - before);
}

/* This comes before the release, so that no packet passes in between. A change is a transaction, after which the sweep
 * must begin again. */
static int update_retired(const struct sweep *s)
{
	struct address_list retired = {0};
	int error = retired_list(s->control->queries, include_address, &retired);
	const size_t before = retired.count;
	size_t kept;

	for (size_t i = 0; i < s->unwanted_count; i++)
		exclude_address(s->unwanted[i].bytes, s->unwanted[i].size, &retired);
	kept = retired.count;
	for (size_t i = 0; i < s->abandoned.count && s->retires; i++) {
		const struct vip *ip = &s->abandoned.ips[i];

		if (!is_unwanted(s, ip->bytes, ip->size))
			include_address(ip->bytes, ip->size, &retired);
	}
	if (!error && (kept < before || kept < retired.count)) {
		error = retired_replace(s->control->queries, s->generation, retired.ips, retired.count);
		if (!error)
			error = ERESTART;
	}
	free(retired.ips);
	return error;
}

static int sweep_once(struct sweep *s, struct mnl_socket *requests)
{
	const struct address_list *list = &s->abandoned;
	bool is_stuck = false;
	int error = find_abandoned(s);

	if (!error)
		error = remove_abandoned(s, requests, &is_stuck);
	if (!error && !s->retires)
		search_sockets(s);
	if (!error)
		error = update_retired(s);
	if (error)
		return error;
	/* An owned copy can outlast the last supervisor, because systemd may still have its socket. */
	if (!s->is_in_use && !is_stuck && !s->has_owner)
		return remove_ordinary_tables(s);
	for (size_t at = 0; at < list->count && !error; at += CONTROL_BATCH_MAX) {
		size_t count = list->count - at < CONTROL_BATCH_MAX ? list->count - at : CONTROL_BATCH_MAX;

		for (size_t i = 0; i < FAMILIES && !error; i++)
			error = release_addresses(s, &s->copies[i], list->ips + at, count);
	}
	if (!error && !s->is_in_use && !is_stuck)
		error = remove_ordinary_tables(s);
	return error;
}

static int run_sweep(struct sweep s, struct mnl_socket *requests)
{
	static const uint16_t families[FAMILIES] = {NFPROTO_INET, NFPROTO_ARP, NFPROTO_NETDEV};
	int error, restarts = 0, losses = 0;

	for (size_t i = 0; i < FAMILIES; i++)
		s.copies[i] = copies_make(families[i], NULL);
	s.retires = nat_detect(s.control->queries) != NAT_ABSENT;
	do {
		error = sweep_once(&s, requests);
		restarts += error == ERESTART;
		losses += error == ETIMEDOUT;
	} while ((error == ERESTART && restarts < RESTARTS_MAX) || (error == ETIMEDOUT && losses < LOSSES_MAX));
	free(s.abandoned.ips);
	free(s.searched.ips);
	free(s.disconnected.ips);
	return error;
}

int leftovers_sweep(struct control *c, struct mnl_socket *requests)
{
	return run_sweep((struct sweep){.control = c}, requests);
}

int leftovers_reinstate(struct control *c, const struct vip *ips, size_t count)
{
	struct sweep s = {.control = c, .unwanted = ips, .unwanted_count = count};
	int error = ERESTART;

	for (int i = 0; i < RESTARTS_MAX && error == ERESTART; i++) {
		error = nft_read_generation(c->queries, &s.generation);
		if (!error)
			error = update_retired(&s);
	}
	return error;
}

int leftovers_remove(const struct vip *ip)
{
	static const atomic_bool is_wanted = true;
	struct mnl_socket *nft = nft_open(), *requests = nft ? link_open() : NULL;
	int error = requests ? claim_check(nft, ip, 1, &(size_t){0}) : errno;
	int packets = packet_open(); /* a failure shows if it is used */
	struct control control;

	if (!error)
		error = link_remove_leftover(requests, ip);
	if (!error) /* they may have been kept, and no rule will cover them from now on */
		error = conntrack_delete_translated(ip, 1, CONNTRACK_ALL, &is_wanted) ? 0 : EBUSY;
	if (!error)
		error = control_init(&control, packets, nft);
	if (!error)
		error = run_sweep((struct sweep){.control = &control, .unwanted = ip, .unwanted_count = 1}, requests);
	if (packets >= 0)
		close(packets);
	if (requests)
		mnl_socket_close(requests);
	if (nft)
		mnl_socket_close(nft);
	return error;
}

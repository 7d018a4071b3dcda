/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/flowtables.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <libnftnl/common.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DEVICES_MAX  255  /* the kernel's limit for a chain; further devices are a gap */
#define TRIES_MAX    1000 /* if other transactions always come first, that is a gap until the next call */
#define REQUEST_SIZE 256

#define GAP_HARDWARE "a flowtable with hardware offload bypasses the fence"
#define GAP_DEVICES  "flowtables with a wildcard or more than 255 devices bypass the fence"
#define GAP_KERNEL   "a flowtable bypasses the fence, which needs the egress hook of Linux 5.16 for it"

struct devices {
	char names[DEVICES_MAX][IF_NAMESIZE];
	size_t count;
	const char *gap;
};

static bool has_device(const struct devices *d, const char *name)
{
	for (size_t i = 0; i < d->count; i++)
		if (strcmp(d->names[i], name) == 0)
			return true;
	return false;
}

static bool are_same(const struct devices *a, const struct devices *b)
{
	for (size_t i = 0; i < a->count; i++)
		if (!has_device(b, a->names[i]))
			return false;
	return a->count == b->count;
}

static void add_device(struct devices *d, const char *name)
{
	if (has_device(d, name))
		return;
	if (d->count == DEVICES_MAX)
		d->gap = GAP_DEVICES;
	else
		(void)snprintf(d->names[d->count++], IF_NAMESIZE, "%s", name);
}

static void add_devices(struct devices *d, const struct nlattr *list)
{
	const struct nlattr *a;

	if (!list)
		return;
	mnl_attr_for_each_nested(a, list) {
		if (mnl_attr_get_type(a) == NFTA_DEVICE_NAME)
			add_device(d, mnl_attr_get_str(a));
		else
			d->gap = GAP_DEVICES;
	}
}

static int parse_flowtable(const struct nlmsghdr *h, void *arg)
{
	const struct nlattr *flags = nft_find_attribute(h, NFTA_FLOWTABLE_FLAGS);
	struct devices *d = arg;

	add_devices(d, nft_find_nested(nft_find_attribute(h, NFTA_FLOWTABLE_HOOK), NFTA_FLOWTABLE_HOOK_DEVS));
	if (flags && (ntohl(mnl_attr_get_u32(flags)) & NFT_FLOWTABLE_HW_OFFLOAD))
		d->gap = GAP_HARDWARE;
	return MNL_CB_OK;
}

static int read_flowtables(struct mnl_socket *s, struct devices *d)
{
	_Alignas(struct nlmsghdr) char bytes[REQUEST_SIZE] = {0};
	const struct nlmsghdr *h = nftnl_nlmsg_build_hdr(bytes, NFT_MSG_GETFLOWTABLE, NFPROTO_UNSPEC, NLM_F_DUMP, 0);
	int error = EINTR;

	for (int i = 0; i < TRIES_MAX && error == EINTR; i++) {
		*d = (struct devices){0};
		error = nft_request(s, h, parse_flowtable, d);
	}
	return error;
}

bool flowtables_are_absent(struct mnl_socket *s)
{
	struct devices d;

	if (read_flowtables(s, &d) != 0)
		return false;
	return d.count == 0 && !d.gap;
}

static int parse_chain(const struct nlmsghdr *h, void *arg)
{
	const struct nlattr *hook = nft_find_attribute(h, NFTA_CHAIN_HOOK);

	add_devices(arg, nft_find_nested(hook, NFTA_HOOK_DEVS));
	return MNL_CB_OK;
}

/* Fails with ENOENT if the table has no such hooks. */
static int read_hooks(struct mnl_socket *s, const struct nft_table *t, struct devices *d)
{
	_Alignas(struct nlmsghdr) char bytes[REQUEST_SIZE] = {0};
	struct nlmsghdr *h = nftnl_nlmsg_build_hdr(bytes, NFT_MSG_GETCHAIN, t->family, 0, 0);

	mnl_attr_put_strz(h, NFTA_CHAIN_TABLE, t->name);
	mnl_attr_put_strz(h, NFTA_CHAIN_NAME, RULESET_EGRESS);
	return nft_request(s, h, parse_chain, d);
}

static void put_hooks(struct nft_batch *b, const struct nft_table *t, enum ruleset_copy copy, const struct devices *d)
{
	const char *names[DEVICES_MAX + 1] = {0};

	for (size_t i = 0; i < d->count; i++)
		names[i] = d->names[i];
	if (d->count > 0)
		ruleset_put_device_hooks(b, t, copy, names);
}

/* The chains are replaced in one transaction, because Linux 6.1 cannot change their devices. */
static int attach_copy(struct mnl_socket *s, const struct copies *c, enum ruleset_copy copy)
{
	const struct nft_table t = copies_name_table(c, copy);
	struct devices wanted, found = {0};
	struct nft_batch *b;
	uint32_t generation = 0;
	bool has_hooks;
	int error = nft_read_generation(s, &generation);

	if (!error)
		error = read_flowtables(s, &wanted);
	if (error)
		return error;
	has_hooks = read_hooks(s, &t, &found) != ENOENT;
	if (are_same(&wanted, &found))
		return 0;
	b = nft_batch_new_at(generation);
	if (has_hooks)
		ruleset_put_device_hooks_removal(b, &t);
	put_hooks(b, &t, copy, &wanted);
	error = nft_commit_shared(c->owner, s, b);
	free(b);
	return error;
}

const char *flowtables_cover(struct mnl_socket *s, struct copies *c)
{
	struct devices d;
	int error = ERESTART;

	(void)read_flowtables(s, &d);
	(void)copies_survey(s, c);
	/* A copy that exists may guard the caller's addresses, so it needs their renewals even without a flowtable. */
	if (d.count == 0 && !copies_find_last(c, &(struct nft_table){0}))
		return d.gap;
	for (int i = 0; i < TRIES_MAX && error == ERESTART; i++) {
		error = copies_create(s, c);
		if (!error)
			error = attach_copy(s, c, RULESET_ORDINARY);
		if (!error)
			error = attach_copy(s, c, c->own);
	}
	return error ? GAP_KERNEL : d.gap;
}

static int try_hooks(struct mnl_socket *s, const struct devices *d)
{
	const struct nft_table trial = {.family = NFPROTO_NETDEV, .is_owned = true, .name = RULESET_PREFIX "check"};
	struct nft_batch *b = nft_batch_new();
	int error;

	ruleset_put(b, &trial, RULESET_OWNED_A);
	put_hooks(b, &trial, RULESET_OWNED_A, d);
	error = nft_try_batch(s, b);
	free(b);
	return error;
}

const char *flowtables_find_gap(void)
{
	struct mnl_socket *s = nft_open();
	struct devices d;

	if (!s)
		return NULL;
	(void)read_flowtables(s, &d);
	if (d.count > 0 && try_hooks(s, &d) != 0)
		d.gap = GAP_KERNEL;
	mnl_socket_close(s);
	return d.gap;
}

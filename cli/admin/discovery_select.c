/* SPDX-License-Identifier: Apache-2.0 */
/* Selects the cluster to join from those that responded on the local network. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/admin/discovery.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/messages/contact.h"

static const char *format_fingerprint(const struct discovered_cluster *n, char groups[CONTACT_GROUPS_SIZE])
{
	char words[CONTACT_WORDS_SIZE];
	struct peer_id id;

	key_peer_id(&n->note.system, &id);
	contact_fingerprint(&id, groups, words);
	return groups;
}

/* `key` is the fingerprint, with or without its spaces, or the full public key. */
static bool matches_key(const struct discovered_cluster *n, const char *key)
{
	char groups[CONTACT_GROUPS_SIZE], text[KEY_TEXT_SIZE];
	const char *a = format_fingerprint(n, groups);

	if (strcmp(key, key_public_text(&n->note.system, text)) == 0)
		return true;
	for (;; a++, key++) {
		while (*a == ' ')
			a++;
		while (*key == ' ')
			key++;
		if (*a != *key || !*a)
			return *a == *key;
	}
}

static json_t *serialize_clusters(const struct discovered_clusters *all)
{
	json_t *list = json_array();

	for (size_t i = 0; i < all->count; i++) {
		char groups[CONTACT_GROUPS_SIZE], key[KEY_TEXT_SIZE], text[MADDR_TEXT_MAX + 1];
		const struct discovered_cluster *n = &all->at[i];
		json_t *at = json_array();

		for (size_t k = 0; k < n->count; k++)
			json_array_append_new(at, json_string(maddr_text(&n->at[k], text)));
		json_array_append_new(list,
			json_pack("{s:s,s:s,s:s,s:o}", "cluster_id", n->note.cluster_id, "fingerprint", format_fingerprint(n, groups),
				"system_pubkey", key_public_text(&n->note.system, key), "addresses", at));
	}
	return json_pack("{s:o,s:b}", "clusters", list, "complete", !all->is_truncated);
}

static void print_clusters(struct cli *c, const struct discovered_clusters *all)
{
	static const char *const headings[] = {"CLUSTER", "FINGERPRINT OF ITS KEY", "A MEMBER'S ADDRESS|ADDRESS", NULL};
	struct out_table *t;

	if (c->json)
		return;
	t = out_table_new(c, headings);
	for (size_t i = 0; i < all->count; i++) {
		char groups[CONTACT_GROUPS_SIZE], text[MADDR_TEXT_MAX + 1];
		struct maddr bare = all->at[i].at[0];

		(void)maddr_split_peer(&bare, NULL);
		out_table_row(t, (const char *const[]){all->at[i].note.cluster_id,
					 format_fingerprint(&all->at[i], groups), maddr_text(&bare, text)});
	}
	out_table_print(t);
	if (all->is_truncated)
		out_note(c, "more than %d clusters responded; the rest are not shown", DISCOVERY_CLUSTERS_MAX);
}

static int make_join_token(const struct discovered_cluster *n, struct join_token *ret)
{
	char text[MADDR_TEXT_MAX + 1];

	*ret = (struct join_token){.system = n->note.system};
	(void)snprintf(ret->cluster_id, sizeof(ret->cluster_id), "%s", n->note.cluster_id);
	for (size_t i = 0; i < n->count; i++)
		(void)join_token_add_bootstrap(ret, bytes_str(maddr_text(&n->at[i], text))); /* as many as fit */
	return 0;
}

static int choose_cluster(struct cli *c, const struct discovered_clusters *all, struct join_token *ret)
{
	static const char advice[] =
		"compare the fingerprint with the output of \"p2posctl node id\" on a member, then "
		"run: p2posctl join --local --yes --key FINGERPRINT";
	const char *key = cli_value(c, "key");
	const struct discovered_cluster *chosen = all->count == 1 ? &all->at[0] : NULL;
	bool asked = false;

	for (size_t i = 0; key && i < all->count; i++)
		if (matches_key(&all->at[i], key))
			chosen = &all->at[i];
	if (key && (!chosen || !matches_key(chosen, key)))
		return out_fail_reason(c, CLI_DATAERR, 0, "other_key", advice, serialize_clusters(all),
			"no cluster on the local network has the key %s", key);
	if (key && c->yes)
		return make_join_token(chosen, ret);
	print_clusters(c, all);
	/* --yes without --key is refused, because it would trust any host that responds. */
	if (chosen && !c->yes &&
		out_confirm(c,
		"Join this cluster? Confirm only if a member shows the same fingerprint (p2posctl node id). [y/N]",
		&asked))
		return make_join_token(chosen, ret);
	if (asked)
		return out_fail(c, CLI_FAILED, NULL, "nothing was changed");
	return out_fail_reason(c, CLI_USAGE, 0, "not_compared", advice, serialize_clusters(all),
		chosen || c->yes ? "the cluster's fingerprint has not been verified"
		: "several clusters were found: choose one with --key");
}

int discovery_select_cluster(struct cli *c, struct join_token *ret)
{
	struct discovered_clusters *all = xcalloc(1, sizeof(*all));
	int err, code;

	out_note(c, "looking for clusters on the local network ...");
	err = discovery_query(all);
	if (err)
		code = out_fail(c, CLI_UNAVAILABLE,
			"use a join string instead; print it on any member: p2posctl node join-string",
			"cannot send an mDNS query on any network interface: %s", strerror(err));
	else if (!all->count)
		code = out_fail(c, CLI_UNAVAILABLE,
			"enable mDNS discovery on a member: p2posctl config set discover.mdns on",
			"no cluster responded on the local network");
	else
		code = choose_cluster(c, all, ret);
	free(all);
	return code;
}

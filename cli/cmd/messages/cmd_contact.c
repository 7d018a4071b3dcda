/* SPDX-License-Identifier: Apache-2.0 */
/* contact: manages peers outside the cluster, and the fingerprints that verify their keys. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/commands.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"

#define WORDS_PER_LINE 8
#define PAGE_ROWS      500

void msg_print_key(const json_t *o)
{
	const char *word = out_text(o, "words");
	size_t len;

	printf("Fingerprint  %s\nWords        ", out_text(o, "fingerprint"));
	for (int i = 0; *word; i++, word += len) {
		len = strcspn(word, " ");
		if (i)
			printf("%s", i % WORDS_PER_LINE ? " " : "\n             ");
		printf("%.*s", (int)len, word);
		len += word[len] == ' ';
	}
	putchar('\n');
}

const char *msg_explain_only_here(const char *code)
{
	if (strcmp(code, "relay_unreachable") == 0)
		return "No relay in relay.via is connected. Check the relay's address and that it is running.";
	if (strcmp(code, "relay_refused") == 0)
		return "No relay in relay.via has granted a reservation. A p2pos relay needs room in relay.clients.";
	if (strcmp(code, "relay_private") == 0)
		return "The relay in relay.via has a private address. Name a relay with a public one.";
	if (strcmp(code, "hidden") == 0)
		return "This node hides its addresses. Name a relay in relay.via.";
	if (strcmp(code, "port_blocked") == 0)
		return "A firewall blocks this node's port. Open the port, or name a relay in relay.via.";
	return "This node has no public address. Name a relay in relay.via, or set port_mapping to on.";
}

static const char *describe_state(const json_t *o)
{
	return json_is_true(json_object_get(o, "blocked")) ? "blocked" : out_text(o, "status");
}

static void print_contact(struct cli *c, json_t *r)
{
	const json_t *o = json_object_get(r, "contact"), *notes = json_object_get(o, "notes");
	const json_t *learned = json_object_get(o, "learned_addresses");
	struct buf text = BUF_INIT;
	char time[32];

	printf("Contact      %s\nPeer ID      %s\nAddress      %s\n",
		out_text(o, "name"), out_text(o, "peer_id"), out_text(o, "address"));
	for (size_t i = 0; i < json_array_size(learned); i++)
		printf("%-13s%s\n", i ? "" : "Learned", json_string_value(json_array_get(learned, i)));
	printf("State        %s", describe_state(o));
	if (json_is_true(json_object_get(o, "block_only")))
		printf(", not a contact");
	if (json_is_string(json_object_get(o, "transport")))
		printf(" via %s", out_text(o, "transport"));
	if (json_is_string(json_object_get(o, "error")))
		printf(", unreachable: %s", out_text(o, "error"));
	printf("\nLast seen    %s\n", out_time(c, json_string_value(json_object_get(o, "last_seen_at")), time));
	printf("Key          known since %s, %s\n", out_time(c, out_text(o, "added_at"), time),
		json_is_true(json_object_get(o, "verified")) ? "verified" : "not verified yet");
	msg_print_key(o);
	if (json_is_string(notes)) {
		escape_text(&text, bytes_of(json_string_value(notes), json_string_length(notes)), true);
		printf("\n%s\n", buf_cstr(&text));
	}
	buf_deinit(&text);
}

static void print_list(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"CONTACT|NODE", "STATE", "?SEEN", "KEY", "?ADDRESS", OUT_LAST, NULL};
	const json_t *list = json_object_get(r, "contacts"), *o;
	struct out_table *t;
	size_t i;

	if (!json_array_size(list)) {
		printf("no contacts\n");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(list, i, o) {
		char who[OUT_WHO_SIZE], last[OUT_WHO_SIZE], age[32];

		out_table_row(t, (const char *const[]){out_first(c, o, "peer_id", who), describe_state(o),
					 out_age(json_string_value(json_object_get(o, "last_seen_at")), age),
					 json_is_true(json_object_get(o, "verified")) ? "compared" : "new", out_text(o, "address"),
					 out_last(c, o, "peer_id", last)});
	}
	out_table_print(t);
}

/* Fetches all pages and prints them as one list. */
static int list_contacts(struct cli *c, const char *method, const char *text)
{
	json_t *all = NULL, *r;
	long long from = 0;
	int code;

	do {
		code = rpc_call(c, method,
			json_pack("{s:I, s:i, s:s*}", "from", (json_int_t)from, "limit", PAGE_ROWS, "text", text), 0,
			&r);
		if (code) {
			json_decref(all);
			return code;
		}
		from = out_number(r, "next");
		if (all) {
			json_array_extend(json_object_get(all, "contacts"), json_object_get(r, "contacts"));
			json_decref(r);
		} else {
			all = r;
		}
	} while (from > 0);
	json_object_del(all, "next");
	return out_result(c, all, CLI_OK, print_list);
}

int cmd_contact_list(struct cli *c)
{
	return list_contacts(c, "contact.list", NULL);
}

int cmd_contact_find(struct cli *c)
{
	return list_contacts(c, "contact.find", c->argv[0]);
}

int cmd_contact_show(struct cli *c)
{
	return reply_print(c, "contact.show", json_pack("{s:s}", "contact", c->argv[0]), print_contact);
}

static void print_added(struct cli *c, json_t *r)
{
	const char *own_name = cli_value(c, "as"); /* the daemon has validated it */
	char who[OUT_WHO_SIZE];

	printf("%s is a contact%s\n", out_who(c, json_object_get(r, "contact"), "peer_id", who),
		json_is_true(json_object_get(json_object_get(r, "contact"), "blocked")) ? ", but stays blocked" : "");
	if (json_is_string(json_object_get(r, "self")))
		printf("Run this on the contact's node so that it accepts messages from this one:\n"
			"  p2posctl contact add %s%s%s\n", out_text(r, "self"), own_name ? " --name " : "",
			own_name ? own_name : "");
}

int cmd_contact_add(struct cli *c)
{
	return reply_print(c, "contact.add",
		json_pack("{s:s, s:s*, s:s*, s:s*}", "address", c->argv[0], "name", cli_value(c, "name"), "notes",
			cli_value(c, "notes"), "own_name", cli_value(c, "as")),
		print_added);
}

static void print_changed(struct cli *c, json_t *r)
{
	(void)c;
	puts(json_is_true(json_object_get(r, "changed")) ? "done" : "nothing to change");
}

static void print_block_changed(struct cli *c, json_t *r)
{
	const json_t *o = json_object_get(r, "contact");
	char who[OUT_WHO_SIZE];

	print_changed(c, r);
	if (json_is_true(json_object_get(o, "block_only")) && json_is_false(json_object_get(o, "blocked")))
		out_note(c, "%s is not blocked, and is not a contact", out_who(c, o, "peer_id", who));
}

int cmd_contact_block(struct cli *c)
{
	return reply_print(c, c->command->method, json_pack("{s:s}", "contact", c->argv[0]), print_block_changed);
}

int cmd_contact_rename(struct cli *c)
{
	return reply_print(
		c, "contact.rename", json_pack("{s:s, s:s}", "contact", c->argv[0], "name", c->argv[1]), print_changed);
}

int cmd_contact_verify(struct cli *c)
{
	return reply_print(c, "contact.verify",
		json_pack("{s:s, s:s*}", "contact", c->argv[0], "address", c->argc > 1 ? c->argv[1] : NULL),
		print_changed);
}

int cmd_contact_remove(struct cli *c)
{
	return reply_print(c, "contact.remove",
		json_pack("{s:s, s:b}", "contact", c->argv[0], "purge", cli_given(c, "purge")), print_changed);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* contact invite, accept and requests: two people become contacts by exchanging one string. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "proto/messages/contact_invite.h"
#include "proto/view/peer.h"

#define WAIT_MS 15000 /* for a relay or an answer, unless --timeout is given */
#define POLL_MS 100

static int set_relay(struct cli *c, const char *address)
{
	json_t *list = json_pack("[s]", address);
	char *value = list ? json_dumps(list, JSON_COMPACT) : NULL;
	int code = value ? config_set_silently(c, "relay.via", value, NULL)
			 : out_fail(c, CLI_USAGE, NULL, "the relay's address is not valid UTF-8");

	free(value);
	json_decref(list);
	return code;
}

/* ---- contact invite ---- */

/* Waits until the address leads through the relay. An invitation that is created earlier would lack it. */
static int wait_for_relay(struct cli *c)
{
	const int64_t deadline_ms = rpc_get_deadline_ms(c, WAIT_MS);
	const char *relay = cli_value(c, "relay");

	for (;;) {
		json_t *r;
		int code = rpc_call(c, "node.id", json_pack("{s:b}", "share", 1), 0, &r);
		struct view_identity self;
		bool is_down, is_over;

		if (code)
			return code;
		self = view_read_identity(r);
		is_down = view_is_same(self.only_here, "relay_unreachable") ||
			  view_is_same(self.only_here, "relay_refused");
		is_over = cli_clock_ms() >= deadline_ms ||
			  (!is_down && (!relay || (self.address && strstr(self.address, "/p2p-circuit/"))));
		if (is_over && is_down)
			code = out_fail(c, CLI_UNAVAILABLE, NULL, "no invitation was created. %s",
				msg_explain_only_here(self.only_here));
		json_decref(r);
		if (is_over)
			return code;
		cli_pause_ms(POLL_MS);
	}
}

static void print_invitation(struct cli *c, json_t *r)
{
	const char *only_here = json_string_value(json_object_get(r, "only_here"));
	char time[32];

	printf("Invitation from %s, for one person, valid until %s.\n", out_text(r, "own_name"),
		out_time(c, out_text(r, "expires_at"), time));
	printf("Send it over a private channel. The other person runs, with their own name:\n"
	       "  p2posctl contact accept --as NAME %s\n", out_text(r, "invitation"));
	if (only_here)
		printf("\nThe invitation does not work from outside this network.\n%s\n",
			msg_explain_only_here(only_here));
}

static void print_revoked(struct cli *c, json_t *r)
{
	(void)c;
	puts(json_is_true(json_object_get(r, "changed")) ? "revoked; this node takes no more contact requests"
							 : "nothing to change");
}

int cmd_contact_invite(struct cli *c)
{
	const char *valid = cli_value(c, "ttl"), *relay = cli_value(c, "relay");
	int64_t valid_ms = 0;
	json_t *r;
	int code;

	if (cli_given(c, "revoke")) {
		if (valid || relay || cli_given(c, "as"))
			return out_fail(c, CLI_USAGE, NULL, "--revoke cannot be combined with --as, --relay or --ttl");
		code = rpc_call(c, "contact.revoke", NULL, 0, &r);
		return code ? code : out_result(c, r, CLI_OK, print_revoked);
	}
	if (valid && (cli_duration_ms(valid, &valid_ms) || valid_ms < CONTACT_INVITE_MS_MIN ||
			     valid_ms > CONTACT_INVITE_MS_MAX))
		return out_fail(c, CLI_USAGE, NULL, "--ttl must be a duration between 1s and 30d");
	if (cli_given(c, "as") && !contact_claim_is_valid(bytes_str(cli_value(c, "as"))))
		return out_fail(c, CLI_USAGE, NULL, "--as " CONTACT_CLAIM_RULE);
	code = relay ? set_relay(c, relay) : 0;
	if (!code)
		code = wait_for_relay(c);
	if (!code)
		code = rpc_call(c, "contact.invite", json_pack("{s:s*, s:o*}", "own_name", cli_value(c, "as"),
			"valid_ms", valid ? json_integer(valid_ms) : NULL), 0, &r);
	return code ? code : out_result(c, r, CLI_OK, print_invitation);
}

/* ---- contact accept ---- */

static const char *get_answer(const json_t *r)
{
	return view_read_contact(r).answer;
}

/* Updates the contact in `r` until the inviter has answered or the time is over. */
static int wait_for_answer(struct cli *c, json_t *r)
{
	const int64_t deadline_ms = rpc_get_deadline_ms(c, WAIT_MS);

	while (!get_answer(r) && cli_clock_ms() < deadline_ms) {
		json_t *shown;
		int code;

		cli_pause_ms(POLL_MS);
		code = rpc_call(c, "contact.show",
			json_pack("{s:s}", "contact", view_read_contact(r).peer_id), 0, &shown);
		if (code)
			return code;
		json_object_set(r, "contact", (json_t *)view_read_contact(shown).json);
		json_decref(shown);
	}
	return 0;
}

static bool has_answer(const json_t *r, enum contact_answer answer)
{
	return get_answer(r) && strcmp(get_answer(r), contact_answer_name(answer)) == 0;
}

static bool is_mutual(const json_t *r)
{
	return !view_read_contact(r).needs_answer || has_answer(r, CONTACT_ANSWER_ACCEPTED);
}

static void print_accepted(struct cli *c, json_t *r)
{
	char who[OUT_WHO_SIZE];

	(void)out_who(c, json_object_get(r, "contact"), "peer_id", who);
	if (json_is_string(json_object_get(r, "relay")))
		printf("relay.via is now %s\n", out_text(r, "relay"));
	if (is_mutual(r))
		printf("%s is a contact\n", who);
	else if (has_answer(r, CONTACT_ANSWER_WAITING))
		printf("%s was added, but the invitation is no longer valid.\n"
		       "Your request waits for that person to accept it.\n", who);
	else if (!get_answer(r))
		printf("%s was added, but has not answered.\nThis node keeps trying. That node is offline, or has "
		       "revoked the invitation.\n", who);
	else
		printf("%s was added, but has refused the request.\nAsk that person for a new invitation.\n", who);
}

int cmd_contact_accept(struct cli *c)
{
	struct contact_invite invite;
	json_t *r;
	int code;

	if (strstr(c->argv[0], "://") && contact_invite_parse(bytes_str(c->argv[0]), &invite))
		return out_fail(c, CLI_DATAERR, NULL, CONTACT_INVITE_INVALID);
	code = rpc_call(c, "contact.accept", json_pack("{s:s, s:s*, s:s*}", "from", c->argv[0], "name",
		cli_value(c, "name"), "own_name", cli_value(c, "as")), 0, &r);
	if (code)
		return code;
	if (view_read_contact(r).needs_answer)
		code = wait_for_answer(c, r);
	if (cli_given(c, "no-relay") || !(is_mutual(r) || has_answer(r, CONTACT_ANSWER_WAITING) || !get_answer(r)))
		json_object_set_new(r, "relay", json_null());
	if (!code && view_read_contact(r).relay)
		code = set_relay(c, view_read_contact(r).relay);
	if (code) {
		json_decref(r);
		return code;
	}
	return out_result(c, r, is_mutual(r) ? CLI_OK : get_answer(r) ? CLI_FAILED : CLI_TEMPFAIL, print_accepted);
}

/* ---- contact requests ---- */

static void print_requests(struct cli *c, json_t *r)
{
	const json_t *list = json_object_get(r, "requests"), *o;
	char time[32];
	size_t i;

	json_array_foreach(list, i, o) {
		printf("Peer ID      %s\nClaims to be %s\nReceived     %s\n", out_text(o, "peer_id"),
			out_text(o, "claimed_name"), out_time(c, out_text(o, "received_at"), time));
		msg_print_key(o);
		putchar('\n');
	}
	if (!json_is_string(json_object_get(r, "open_until"))) {
		printf("This node takes no contact requests, because it has no current invitation.\n");
		return;
	}
	printf("Requests: %zu. Unused invitations: %lld. Open until %s.\n", json_array_size(list),
		out_number(r, "unused_invitations"), out_time(c, out_text(r, "open_until"), time));
	if (json_array_size(list))
		hint_printf("To accept one: p2posctl contact accept ID\nTo refuse one: p2posctl contact block ID\n");
}

int cmd_contact_requests(struct cli *c)
{
	return reply_print(c, "contact.requests", NULL, print_requests);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of the command table for messages, contacts, groups and files. */
#include "cli/cmd.h"
#include "cli/commands_sections.h"

#define OPTS_MSG_SEND                                                                                                  \
	{"topic", "NAME", "set the topic, for receivers that run msg watch --topic NAME", 0, false},                   \
	{"wait", "WHAT", "wait for delivered, read or reply", 0, false},                       \
	{"ttl", "TIME", "give up if it is not delivered within this time (default 7d)", 0, false},                 \
	{"reply", "ID", "send it as a reply to this message", 0, false},                                               \
	{"type", "TYPE", "set the media type (default text/plain)", 0, false},                                         \
	{"receipt", NULL, "request a read receipt", 0, false},                                                         \
	{"lazy", NULL, "do not wait for the disk: faster, but a crash can lose the last second", 0, false},            \
	{"file", "PATH", "send this file or directory for the handler, instead of a text", 0, false},                  \
	{"name", "FILENAME", "set the name of --file at the receiver", 0, false},                                      \
	{"batch", "N", "run the command on N nodes at a time, and stop at the first failure", 0, false}

#define OPTS_MSG_WATCH                                                                                                 \
	{"topic", "NAME", "receive this topic (default: messages without a topic)", 0, false},                         \
	{"exec", "CMD", "run CMD for each message, with the body as input; its output is the reply", 0, false},        \
	{"from", "WHO", "accept only these senders ('admins': admin-signed), and reject the rest", 0, true},           \
	{"once", NULL, "exit after the first message", 0, false},                                                      \
	{"attempts", "N", "give up on a message after CMD has failed N times (default 5)", 0, false},             \
	{"exec-timeout", "TIME", "stop CMD after this time and count a failed attempt (default: no limit)", 0, false}, \
	{"late", "ACTION", "after a newer command: run, reject or by-name (default: reject)",                           \
		0, false},                                                                                             \
	{"without-quorum", NULL, "run signed commands without quorum, although a revocation may be missing", 0, false},\
	{"result-file", "PATH", "keep the result of CMD in this file until p2posd has stored it", 0, false}

#define OPTS_FILE_SEND                                                                                                 \
	{"name", "FILENAME", "set the file name at the receiver (default: the local name)", 0, false},                 \
	{"code", NULL, "print a code instead of naming receivers; any member can fetch the file with it", 0, false},   \
	{"ttl", "TIME", "give up if it is not fetched within this time (default 7d; 1d with --code)", 0, false},   \
	{"no-wait", NULL, "return without waiting for the transfer", 0, false},                                        \
	{"to", "NODE", "name a receiver; all arguments are then paths", 0, true}

static const struct cli_command messages[] = {
	{"msg send", "TO... [TEXT|-|@FILE]", 1, MANY, "msg.send", "Send a message; offline nodes receive it when they return",
		{"p2posctl msg send web2 \"the disk is full\"",
			"p2posctl msg send role=web @release.txt --topic deploy --wait reply --admin-key @admin.key"},
		"p2posctl msg list",
		{OPTS_MSG_SEND, OPT_ADMIN_KEY, OPT_ADMIN_PROOF},
		.run = cmd_msg_send, .remote = REMOTE_RPC, .offer = OFFER_RECEIVERS,
		.timeout = "limit --wait (default: 60s without progress of --file)"},
	{"msg list", "", 0, 0, "msg.list", "List sent and received messages, newest first",
		{"p2posctl msg list --with web2", "p2posctl msg list --text disk --since 1d"}, "p2posctl msg show NO",
		{{"with", "NODE", "show only those exchanged with this node", 0, false}, {"group", "NAME", "show only those sent to this group", 0, false}, {"topic", "NAME", "show only those with this topic", 0, false},
			{"text", "TEXT", "show only those whose body contains TEXT", 0, false},
			{"since", "TIME", "show only those since this time (a timestamp, or 1h, 2d)", 0, false},
			{"before", "NO", "show only those older than this message", 0, false}, {"limit", "N", "show at most N messages (default 50)", 0, false}},
		.run = cmd_msg_list, .remote = REMOTE_RPC},
	{"msg show", "NO|ID", 1, 1, "msg.get", "Show a message, its delivery state and a command's output",
		{"p2posctl msg show 12", "p2posctl msg show 12 --field message.body"},
		"p2posctl msg read NO", {{0}}, .run = cmd_msg_show, .remote = REMOTE_RPC},
	{"msg read", "NO|ID...", 1, MANY, "msg.read", "Mark messages as read",
		{"p2posctl msg read 12", "p2posctl msg read 12 13 14"}, "p2posctl msg queue", {{0}},
		.run = cmd_msg_read, .remote = REMOTE_RPC},
	{"msg delete", "NODE|%GROUP", 1, 1, "msg.delete", "Delete a conversation from this node",
		{"p2posctl msg delete web2", "p2posctl msg delete %ops --until 90d --yes"}, "p2posctl msg list",
		{{"until", "TIME", "delete only the messages before this time (a timestamp, or 90d)", 0, false},
			{"unread", NULL, "also delete unread messages", 0, false}},
		.run = cmd_msg_delete, .remote = REMOTE_RPC},
	{"msg cancel", "NO|ID", 1, 1, "msg.cancel", "Withdraw a queued message, or stop a command",
		{"p2posctl msg cancel 12", "p2posctl msg cancel 12 --stop --all"}, "p2posctl msg queue",
		{{"stop", NULL, "also end a command that has started, with all its processes", 0, false},
			{"all", NULL, "cancel it for all recipients to which it was sent", 0, false}},
		.run = cmd_msg_cancel, .remote = REMOTE_RPC},
	{"msg watch", "", 0, 0, "msg.take", "Receive messages as they arrive; each goes to only one watcher",
		{"p2posctl msg watch", "p2posctl msg watch --topic deploy --exec ./deploy.sh"}, "p2posctl msg queue",
		{OPTS_MSG_WATCH}, .run = cmd_msg_watch},
	{"msg chat", "NODE|%GROUP", 1, 1, "msg.list", "Chat interactively with a node or a group",
		{"p2posctl msg chat web2", "p2posctl msg chat %ops"}, "p2posctl msg list --with NODE", {{0}},
		.run = cmd_msg_chat, .offer = OFFER_RECEIVERS},
	{"msg queue", "", 0, 0, "msg.queue", "Show undelivered and unread message counts for each node",
		{"p2posctl msg queue", "p2posctl --json msg queue"}, "p2posctl msg dead", {{0}},
		.run = cmd_msg_queue, .remote = REMOTE_RPC},
	{"msg dead", "[list | retry NO... | drop [NO...] | export]", 0, MANY, "msg.list", "List, retry, drop or export undelivered messages and failed commands",
		{"p2posctl msg dead retry 12 13", "p2posctl msg dead export >dead.jsonl"}, "p2posctl msg queue",
		{{"all", NULL, "with drop: drop every dead letter of this node", 0, false}},
		.run = cmd_msg_dead, .remote = REMOTE_RPC},

	{"contact invite", "", 0, 0, "contact.invite", "Create an invitation with which one person becomes a contact",
		{"p2posctl contact invite --as alice", "p2posctl contact invite --revoke"}, "p2posctl contact list",
		{{"as", "NAME", "set the name that the other person sees (default: the node name)", 0, false},
			{"relay", "ADDR", "set relay.via to this relay first, for a node behind a router", 0, false},
			{"ttl", "TIME", "set how long the invitation is valid (default 1d, at most 30d)", 0, false},
			{"revoke", NULL, "revoke all invitations and stop taking contact requests", 0, false}},
		.run = cmd_contact_invite, .timeout = "limit the wait (default 15s)"},
	{"contact accept", "INVITATION|ID", 1, 1, "contact.accept", "Accept an invitation or a contact request",
		{"p2posctl contact accept --as bob p2pos-contact://...", "p2posctl contact accept 12D3KooW... --name carol"},
		"p2posctl msg chat NAME",
		{{"as", "NAME", "set the name that the inviter sees (default: the node name)", 0, false},
			{"name", "NAME", "use this name for the contact instead of the one that it proposes", 0, false},
			{"no-relay", NULL, "do not set relay.via to the relay in the invitation", 0, false}},
		.run = cmd_contact_accept, .offer = OFFER_REQUESTS, .timeout = "limit the wait (default 15s)"},
	{"contact requests", "", 0, 0, "contact.requests", "List the nodes that ask to become contacts",
		{"p2posctl contact requests", "p2posctl --json contact requests"}, "p2posctl contact accept ID", {{0}},
		.run = cmd_contact_requests, .remote = REMOTE_RPC},
	{"contact add", "ADDR", 1, 1, "contact.add", "Add a node outside the cluster by address or peer ID",
		{"p2posctl contact add /dns4/bob.example/tcp/4100/p2p/12D3KooW... --name bob", "p2posctl contact add 12D3KooW...@/ip4/192.0.2.7/tcp/4100"},
		"p2posctl msg send NAME TEXT",
		{{"name", "NAME", "set the name used to address it and shown in tables", 0, false}, {"notes", "TEXT", "attach a local note", 0, false},
			{"as", "NAME", "set the name that the contact sees (default: the node name)", 0, false}},
		.run = cmd_contact_add, .remote = REMOTE_RPC},
	{"contact list", "", 0, 0, "contact.list", "List contacts by name", {"p2posctl contact list", "p2posctl --json contact list"},
		"p2posctl contact show NAME", {{0}}, .run = cmd_contact_list, .remote = REMOTE_RPC},
	{"contact find", "TEXT", 1, 1, "contact.find", "Search contacts by name, address, peer ID or notes",
		{"p2posctl contact find bob", "p2posctl contact find 192.0.2."}, "p2posctl contact show NAME", {{0}},
		.run = cmd_contact_find, .remote = REMOTE_RPC},
	{"contact show", "NAME", 1, 1, "contact.show", "Show a contact and its key fingerprint",
		{"p2posctl contact show bob", "p2posctl contact show bob --field contact.words"}, "p2posctl contact verify NAME", {{0}},
		.run = cmd_contact_show, .remote = REMOTE_RPC, .offer = OFFER_CONTACTS},
	{"contact block", "NAME", 1, 1, "contact.block", "Block all connections and messages from and to a contact",
		{"p2posctl contact block bob", "p2posctl contact block 12D3KooWEyop"}, "p2posctl contact unblock NAME", {{0}},
		.run = cmd_contact_block, .remote = REMOTE_RPC, .offer = OFFER_CONTACTS},
	{"contact unblock", "NAME", 1, 1, "contact.unblock", "Unblock a contact",
		{"p2posctl contact unblock bob", "p2posctl contact unblock 12D3KooWEyop"}, "p2posctl contact show NAME", {{0}},
		.run = cmd_contact_block, .remote = REMOTE_RPC, .offer = OFFER_CONTACTS},
	{"contact rename", "NAME NEW", 2, 2, "contact.rename", "Change the name of a contact on this node",
		{"p2posctl contact rename bob robert", "p2posctl contact rename 12D3KooWEyop bob"},
		"p2posctl contact list", {{0}}, .run = cmd_contact_rename, .remote = REMOTE_RPC,
		.offer = OFFER_CONTACTS},
	{"contact verify", "NAME [ADDR]", 1, 2, "contact.verify",
		"Mark a contact's fingerprint as verified; with ADDR, replace its key",
		{"p2posctl contact verify bob", "p2posctl contact verify bob /dns4/bob.example/tcp/4100/p2p/12D3KooW..."},
		"p2posctl contact show NAME", {{0}},
		.run = cmd_contact_verify, .remote = REMOTE_RPC, .offer = OFFER_CONTACTS},
	{"contact remove", "NAME", 1, 1, "contact.remove", "Remove a contact; its name stays reserved for its key",
		{"p2posctl contact remove bob", "p2posctl contact remove bob --purge"}, "p2posctl contact list",
		{{"purge", NULL, "also release the name", 0, false}},
		.run = cmd_contact_remove, .remote = REMOTE_RPC, .offer = OFFER_CONTACTS},

	{"group create", "NAME TO...", 2, MANY, "group.create", "Create a group of nodes that can be addressed as %NAME",
		{"p2posctl group create ops web1 web2 db1", "p2posctl group create web role=web"}, "p2posctl msg send %NAME TEXT", {{0}},
		.run = cmd_group_create, .remote = REMOTE_RPC},
	{"group list", "", 0, 0, "group.list", "List the groups that this node belongs to",
		{"p2posctl group list", "p2posctl --json group list"}, "p2posctl msg chat %NAME", {{0}},
		.run = cmd_group_list, .remote = REMOTE_RPC},
	{"group add", "NAME TO...", 2, MANY, "group.add", "Add nodes to a group that this node created",
		{"p2posctl group add ops db2", "p2posctl group add web role=web"}, "p2posctl group list", {{0}},
		.run = cmd_group_add, .remote = REMOTE_RPC},
	{"group remove", "NAME TO...", 2, MANY, "group.remove", "Remove nodes from a group that this node created",
		{"p2posctl group remove ops db2", "p2posctl group remove web web3"}, "p2posctl group list", {{0}},
		.run = cmd_group_remove, .remote = REMOTE_RPC},
	{"group leave", "NAME", 1, 1, "group.leave", "Leave a group; if this node created it, dissolve it",
		{"p2posctl group leave ops", "p2posctl --json group leave ops"}, "p2posctl group list", {{0}},
		.run = cmd_group_leave, .remote = REMOTE_RPC},

	{"file send", "PATH TO...", 1, MANY, "file.send", "Send files or directories; offline nodes receive them when they return",
		{"p2posctl file send release.tar.gz role=web", "p2posctl file send report.pdf --code"}, "p2posctl file list",
		{OPTS_FILE_SEND}, .run = cmd_file_send, .timeout = "limit the wait (default: 60s without progress)"},
	{"file list", "", 0, 0, "file.list", "List sent and received files, newest first", {"p2posctl file list", "p2posctl file list --with web2"},
		"p2posctl file send PATH NODE", {{"with", "NODE", "show only those exchanged with this node", 0, false}},
		.run = cmd_file_list, .remote = REMOTE_RPC},
	{"file get", "CODE [DIR]", 1, 2, "file.get", "Download a file using its code",
		{"p2posctl file get a3c5h-r4rbv-67yr2-1haqs-nf2w0", "p2posctl file get a3c5h-r4rbv-67yr2-1haqs-nf2w0 /tmp"},
		"p2posctl file send PATH --code", {{0}}, .run = cmd_file_get,
		.timeout = "limit the wait (default: 60s without progress)"},
	{"file accept", "NO|ID [DIR]", 1, 2, "file.accept", "Accept an offered file, if file.accept requires confirmation",
		{"p2posctl file accept 12", "p2posctl file accept 12 /srv/releases"}, "p2posctl file list", {{0}},
		.run = cmd_file_accept, .timeout = "limit the wait (default: 60s without progress)"},
	{"file cancel", "NO|ID|CODE...", 1, MANY, "file.cancel",
		"Cancel the unfinished transfers of a sent file, or decline an offered file",
		{"p2posctl file cancel 12", "p2posctl --json file cancel 12 13"}, "p2posctl file list", {{0}},
		.run = cmd_file_cancel, .remote = REMOTE_RPC},
};

const struct cli_section cli_message_commands = CLI_SECTION(messages);

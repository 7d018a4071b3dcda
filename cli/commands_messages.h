/* SPDX-License-Identifier: Apache-2.0 */
/* commands_messages.h: the options of `msg send`, `msg watch` and `file send`, for the table in commands.c. */
#ifndef P2POS_CLI_COMMANDS_MESSAGES_H
#define P2POS_CLI_COMMANDS_MESSAGES_H

#define OPTS_MSG_SEND                                                                                                  \
	{"topic", "NAME", "set the topic, for receivers that run msg watch --topic NAME", 0, false},                   \
	{"wait", "WHAT", "wait for delivered, read or reply (default --timeout 60s)", 0, false},                       \
	{"expires", "TIME", "give up if it is not delivered within this time (default 7d)", 0, false},                 \
	{"reply", "ID", "send it as a reply to this message", 0, false},                                               \
	{"type", "TYPE", "set the media type (default text/plain)", 0, false},                                         \
	{"receipt", NULL, "request a read receipt", 0, false},                                                         \
	{"lazy", NULL, "do not wait for the disk: faster, but a crash can lose the last second", 0, false},            \
	{"file", "PATH", "send this file or directory for the handler, instead of a text", 0, false},                  \
	{"name", "NAME", "set the name of --file at the receiver", 0, false},                                          \
	{"batch", "N", "run the command on N nodes at a time, and stop at the first failure", 0, false}

#define OPTS_MSG_WATCH                                                                                                 \
	{"topic", "NAME", "receive this topic (default: messages without a topic)", 0, false},                         \
	{"exec", "CMD", "run CMD for each message, with the body as input; its output is the reply", 0, false},        \
	{"from", "WHO", "accept only these senders ('admins': admin-signed); log and discard the rest", 0, true},      \
	{"once", NULL, "exit after the first message", 0, false},                                                      \
	{"attempts", "N", "give up on a message after CMD has failed N times (default 5)", 0, false},             \
	{"exec-timeout", "TIME", "stop CMD after this time and count a failed attempt (default: no limit)", 0, false}

#define OPTS_FILE_SEND                                                                                                 \
	{"name", "NAME", "set the file name at the receiver (default: the local name)", 0, false},                     \
	{"code", NULL, "print a code instead of naming receivers; any member can fetch the file with it", 0, false},   \
	{"expires", "TIME", "give up if it is not fetched within this time (default 7d; 1d with --code)", 0, false},   \
	{"no-wait", NULL, "return without waiting for the transfer", 0, false},                                        \
	{"to", "NODE", "name a receiver; all arguments are then paths", 0, true}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* commands.h: the one table of commands. Help, completion, the reference in the docs and the
 * parser come from it; a command that is not in it does not exist. */
#ifndef P2POS_CLI_COMMANDS_H
#define P2POS_CLI_COMMANDS_H

#include <stdbool.h>

#include "cli/cli.h"

#define CLI_EXAMPLES 2

struct cli_option {
	const char *name;  /* without the dashes; NULL ends a list */
	const char *value; /* NULL: none; "DIR": needed; "=60s": may follow after '=' */
	const char *about;
	char letter;       /* 0: none */
	bool repeats;
};

/* What a command does with --host. */
enum cli_remote {
	REMOTE_REFUSED,
	REMOTE_RPC,     /* uses only the control socket, and passes no file descriptors over it */
	REMOTE_SERVER,  /* needs only the server's own files, so it runs there */
	REMOTE_OFFLINE, /* needs no node, but the next steps that it prints do */
};

/* The names that shell completion offers for the arguments. */
enum cli_offer {
	OFFER_NOTHING,
	OFFER_MEMBERS,
	OFFER_PENDING,
	OFFER_PEERS,
	OFFER_SERVICES,
	OFFER_INVITES,
	OFFER_CONTACTS,
	OFFER_REQUESTS,
	OFFER_RECEIVERS,
};

struct cli_command {
	const char *words;       /* "member approve" */
	const char *args;        /* as help shows them: "ID...", "" for none */
	int args_min, args_max;
	const char *method;      /* the RPC method behind it; NULL: needs no daemon */
	const char *about;       /* one sentence, without its full stop */
	const char *examples[CLI_EXAMPLES];
	const char *next;        /* what people mostly do after it; placeholders in capitals */
	struct cli_option options[CLI_OPTIONS_MAX];
	int (*run)(struct cli *c); /* returns the exit code */

	/* A row names those of these that it needs. Zero is the safe value of each. */
	enum cli_remote remote;
	bool args_are_files; /* with arguments, it reads them instead of querying the node */
	bool is_about_node;  /* it acts on the local node, so a surplus argument may name another server */
	enum cli_offer offer;
	const char *choices; /* words to complete; with `offer`, for the first argument only */
	const char *timeout;  /* what --timeout does, if it limits more than one request */
	const char *exits;    /* its own exit codes, if they say more than success or failure */
};

#define OPT_ADMIN_KEY   {"admin-key", "@FILE", "sign with this key or bundle; an SSH public key uses ssh-agent", 0, false}
#define OPT_ADMIN_PROOF {"admin-proof", "@FILE", "use this admin proof (default: the one next to the key)", 0, false}

/* Consecutive rows of the table. */
struct cli_section {
	const struct cli_command *rows;
	unsigned count;
};
#define CLI_SECTION(array) {(array), sizeof(array) / sizeof((array)[0])}

extern const struct cli_option cli_global_options[];

/* The commands in the order of help; NULL past the end. */
const struct cli_command *cli_command_at(unsigned index);

/* By one or two words (`second` may be NULL or an argument). NULL when there is none. */
const struct cli_command *cli_command_find(const char *first, const char *second);

/* True when `noun` begins some command of two words. */
bool cli_is_noun(const char *noun);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* definition.h: the settings of one service, from a service file or from command-line options.
 *
 * Both are the same JSON object: the option --check-interval is the field "check_interval", and the resources form an
 * ordered list. This module checks types, ranges and combinations, and fills in the defaults. The argument of a
 * resource or check is validated by its constructor in cli/supervisor. definition_options.h has the table of the
 * options, and service-definitions.md describes the format. */
#ifndef P2POS_SERVICE_DEFINITION_H
#define P2POS_SERVICE_DEFINITION_H

#include <jansson.h>

#include "proto/base/buf.h"
#include "proto/service/definition/definition_kinds.h"
#include "proto/service/definition/definition_options.h"
#include "proto/service/definition/settings.h"

/* A definition that exceeds one of these limits is refused. */
#define DEFINITION_BYTES_MAX     65536
#define DEFINITION_ADDRESSES_MAX 256
#define DEFINITION_OTHERS_MAX    16 /* resources that are not addresses */
#define DEFINITION_RESOURCES_MAX (DEFINITION_ADDRESSES_MAX + DEFINITION_OTHERS_MAX)
#define DEFINITION_TEXTS_MAX     8    /* of an option that may be repeated, such as "check" */
#define DEFINITION_WORDS_MAX     256  /* of a command */
#define DEFINITION_TEXT_MAX      4096 /* bytes of one string */

#define DEFINITION_HASH_SIZE    17
#define DEFINITION_KEY_SIZE     33
#define DEFINITION_SUMMARY_SIZE 160 /* a longer summary is cut */
#define DEFINITION_ERROR_SIZE   256

struct definition_resource {
	enum definition_kind kind;
	const char *argument; /* of a command: its first word */
	const json_t *words;  /* of a command: an array of strings */
};

struct definition_texts {
	const char *at[DEFINITION_TEXTS_MAX];
	size_t count;
};

#define DEFINITION_MEMBER_TEXTS    struct definition_texts
#define DEFINITION_MEMBER_TEXT     const char *
#define DEFINITION_MEMBER_BOOL     bool
#define DEFINITION_MEMBER_NUMBER   int64_t
#define DEFINITION_MEMBER_DURATION int64_t
#define DEFINITION_MEMBER_SIZE     int64_t

/* The pointers are borrowed from `json`. A text that was not given is NULL. */
struct definition {
	json_t *json; /* owned; what was given, without the defaults */
	int64_t planned_stop_ms; /* of a command that has not failed; `stop_timeout_ms` if that was given */
	struct definition_resource resources[DEFINITION_RESOURCES_MAX];
	size_t resource_count;
#define X(flag, key, member, type, ...) DEFINITION_MEMBER_##type member;
	DEFINITION_OPTIONS(X)
#undef X
};

/* One sentence that names the option or the field. */
struct definition_error {
	char text[DEFINITION_ERROR_SIZE];
};

/* An option as it was typed. */
struct definition_option {
	const char *name;  /* without the dashes */
	const char *value; /* "" if it has none */
};

/* Options and a command that change a definition (settings.h). The option "unset" names one to remove. */
struct definition_edit {
	const struct definition_option *options;
	size_t count;
	char *const *command;
	size_t word_count;
};

/* Why a service cannot have this name, as a phrase; NULL if it can. */
const char *definition_check_name(const char *name);

/* Each returns 0, or P2P_ERR_INVALID with `ret_error`. The options are in the order of the command line. */
int definition_apply(const struct definition *base, const struct definition_edit *e, struct definition *ret,
	struct definition_error *ret_error); /* `base` may be NULL */
int definition_parse(struct bytes text, struct definition *ret, struct definition_error *ret_error);
void definition_deinit(struct definition *d);

/* Appends the text of the service file. */
int definition_print(struct buf *out, const struct definition *d);

size_t definition_count(const struct definition *d, enum definition_kind kind);
bool definition_has_virtual_ip(const struct definition *d, const char *ip);
/* Does the kernel fence every resource? Routes count as a part of the addresses that they follow. */
bool definition_has_only_addresses(const struct definition *d);

/* Identifies the settings that must be equal on all nodes: the options according to their scope, and the resources
 * without the names of interfaces and the path of the data directory. A default counts as if it had been given. */
void definition_hash(const struct definition *d, char ret[DEFINITION_HASH_SIZE]);
/* Identifies the settings that a running supervisor cannot change, together with `context`. It consists of two hashes,
 * of which the second leaves out the settings of SETTINGS_AFTER_MOVE. */
void definition_make_reload_key(const struct definition *d, const char *context, char ret[DEFINITION_KEY_SIZE]);
/* What it takes to bring `d` to a supervisor that reports this key. */
enum settings_effect definition_find_effect(const struct definition *d, const char *context, const char *reload_key);
/* The resources as one line of printable ASCII: "address 192.0.2.10/24, unit nginx.service". A command's arguments and
 * an agent's parameters are left out, because every member can read the summary. */
void definition_summarize(const struct definition *d, char ret[DEFINITION_SUMMARY_SIZE]);
/* Appends the summary without cutting it. */
void definition_put_summary(struct buf *out, const struct definition *d);
/* Appends the argument of --route for hashing: word by word, without the name of the interface. */
void definition_put_route(struct buf *b, const char *text);

#endif

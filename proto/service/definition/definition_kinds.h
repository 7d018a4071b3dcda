/* SPDX-License-Identifier: Apache-2.0 */
/* definition_kinds.h: the kinds of resources, and one row of properties for each.
 *
 * A rule that applies to several kinds reads a property, and does not list the kinds. Zero is the safe value of every
 * property, so a new kind gets the strictest rules until its row says otherwise. */
#ifndef P2POS_SERVICE_DEFINITION_KINDS_H
#define P2POS_SERVICE_DEFINITION_KINDS_H

#include <stdbool.h>

#include "proto/service/definition/definition_options.h"

enum definition_kind {
#define X(id, flag, argument, repeats, help) DEFINITION_##id,
	DEFINITION_RESOURCE_OPTIONS(X)
#undef X
	DEFINITION_COMMAND,
	DEFINITION_KINDS,
};

/* The part of an argument that may differ between servers. The hashes leave it out, so it is fixed once released. */
enum definition_local_part {
	DEFINITION_LOCAL_NOTHING,
	DEFINITION_LOCAL_INTERFACE, /* "@IFACE" at the end */
	DEFINITION_LOCAL_DEVICE,    /* the word after "dev" or "oif" */
	DEFINITION_LOCAL_ALL,
};

struct definition_properties {
	bool is_fenced_by_kernel;      /* it needs neither a fencing token nor time to stop */
	bool stops_without_supervisor; /* when that is frozen or killed; otherwise it needs --watchdog */
	bool runs_beside_command;      /* otherwise it is the one command that a supervisor can run */
	bool has_public_argument;      /* otherwise the summary shows it only up to the first comma */
	enum definition_local_part local_part;
	const char *implied_suffix; /* an argument means the same with and without it; may be NULL */
};

/* The name of the field and of the option. */
const char *definition_kind_name(enum definition_kind kind);
const struct definition_properties *definition_kind_properties(enum definition_kind kind);

#endif

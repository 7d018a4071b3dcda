/* SPDX-License-Identifier: Apache-2.0 */
/* resource_summary.h: splits the text of definition_summarize() into its entries.
 *
 * The summary is display text, but most reports carry nothing else about their resources.
 * This is its only parser. The registry uses it through resource_list.h, and clients through proto/view/resources.h. */
#ifndef P2POS_SERVICE_RESOURCE_SUMMARY_H
#define P2POS_SERVICE_RESOURCE_SUMMARY_H

#include "proto/base/bytes.h"
#include "proto/service/definition/definition_kinds.h"

/* The bytes are borrowed from the summary. */
struct resource_summary_entry {
	/* DEFINITION_KINDS for a kind of a later release, and for the rest of an argument that contains ", ". */
	enum definition_kind kind;
	struct bytes text;     /* "unit nginx.service" */
	struct bytes argument; /* "nginx.service"; empty without a kind */
	bool is_cut;           /* it ends with the summary's "..." */
};

bool resource_summary_is_cut(const char *summary);
/* Advances `*at` over one entry, and sets it to NULL after the last. Returns false if it is NULL. */
bool resource_summary_read_entry(const char **at, struct resource_summary_entry *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* plan_source.h: reads the definition that a command refers to, from its options, a file or standard input. */
#ifndef P2POS_SUPERVISOR_PLAN_SOURCE_H
#define P2POS_SUPERVISOR_PLAN_SOURCE_H

#include "cli/cli.h"
#include "proto/service/definition/definition.h"

/* For an error in a definition. */
extern const char plan_hint[];

/* The service file of the command's first argument. Returns 0 with a path that the caller frees, or the exit code of
 * an error that has been printed. */
int plan_find_file(struct cli *c, char **ret_path);

/* Returns 0, or the exit code of an error that has been printed. */
int plan_read_file(struct cli *c, const char *path, struct definition *ret);

enum plan_source {
	PLAN_RUN, /* the options, or without any the service file */
	PLAN_ADD, /* the options, on top of @FILE or standard input if that is given */
	PLAN_SET, /* the options, on top of the service file */
};

enum plan_origin {
	PLAN_FROM_OPTIONS,
	PLAN_FROM_FILE,   /* the service file without any option, so it can be read again */
	PLAN_FROM_IMPORT, /* @FILE or standard input */
};

/* `path` is that of the service file. Returns 0, or the exit code of an error that has been printed. */
int plan_read_definition(
	struct cli *c, enum plan_source source, const char *path, struct definition *ret, enum plan_origin *ret_origin);

#endif

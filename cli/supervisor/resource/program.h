/* SPDX-License-Identifier: Apache-2.0 */
/* program.h: could this command line start? It is answered from the file system, and nothing is run.
 *
 * What cannot be known counts as present, because a false finding makes a sound standby the last choice. */
#ifndef P2POS_SUPERVISOR_RESOURCE_PROGRAM_H
#define P2POS_SUPERVISOR_RESOURCE_PROGRAM_H

#include "cli/supervisor/resource/resource.h"

#define PROGRAM_WORDS_MAX 8 /* of a line that is split here; further words are ignored */
#define PROGRAM_NEEDS     "%.80s needs %.130s, which is missing or not executable"

/* Where the command would run. */
struct program_scope {
	const char *path;     /* its PATH; NULL if that is unknown */
	const char *dir;      /* its working directory; NULL if that is unknown */
	bool may_be_supplied; /* something runs before it, and could mount or create a missing or empty directory */
};

/* Is the file unusable for access(2) with `mode`? */
bool program_lacks_file(const char *name, int mode, const struct program_scope *s);

/* Looks for the program, the interpreter in its first line, the program behind env(1), and the script that a known
 * interpreter is given. `argv` ends with NULL. Returns true and the name if one is missing. */
bool program_find_missing(const char *const *argv, const struct program_scope *s, char ret[RESOURCE_TEXT_SIZE]);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* container.h: recognizes command lines that start a container, and tells in which cgroup it runs.
 *
 * A container engine normally puts a container into a cgroup of its own, where it survives the kill of the command
 * that started it. This is a heuristic for the usual command lines: it reads no script and expands no variable. */
#ifndef P2POS_SUPERVISOR_PROCESS_CONTAINER_H
#define P2POS_SUPERVISOR_PROCESS_CONTAINER_H

#include <stdbool.h>

#define CONTAINER_SLICE_SIZE 256 /* a longer name counts as CONTAINER_OUTSIDE */

/* From the safest to the least safe. */
enum container_place {
	CONTAINER_NONE,
	CONTAINER_INSIDE, /* the cgroup of the command */
	CONTAINER_IN_SLICE,
	CONTAINER_OUTSIDE,
};

/* The least safe container of some commands. Zeroed is none. */
struct container {
	enum container_place place;
	bool is_podman;
	bool opens_session; /* one of the commands has `sudo su`, which also leaves the cgroup */
	char slice[CONTAINER_SLICE_SIZE];
};

/* Adds the containers that a command starts. `line` has its words, separated by blanks. */
void container_scan(struct container *c, const char *line);

/* Returns why the work of a command could not be stopped with it, as static text, or NULL. `argv` ends with NULL.
 * Services, `lease run` and `once` refuse such a command without --no-fencing. */
const char *container_find_escape(char *const *argv);

/* Is the program of this command Podman itself? */
bool container_is_podman_command(const char *line);
/* Is it a shell, or another program that runs its arguments? */
bool container_is_wrapper_command(const char *line);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* settings.h: changes single settings in the JSON object of a service file. definition.c validates the result. */
#ifndef P2POS_SERVICE_SETTINGS_H
#define P2POS_SERVICE_SETTINGS_H

#include <jansson.h>

/* Removes a field, or all resources of a kind. */
void settings_remove(json_t *settings, const char *key);

/* Each field of `take_changes` replaces that of `settings`. Its resources replace those of their kind one by one, so
 * that the start order stays. Further ones follow the last of their kind, and a new kind goes to the end. */
void settings_merge(json_t *settings, json_t *take_changes);

/* How a running supervisor takes a change, from the least to the most disruptive. */
enum settings_effect {
	SETTINGS_AT_ONCE,
	SETTINGS_AFTER_MOVE, /* the fences of a holder were armed with the old value, so it keeps that while it holds */
	SETTINGS_RESTART,
};

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* recent.h: keeps the maximum value of each short interval over the last few minutes, for small plots. */
#ifndef P2POS_BASE_RECENT_H
#define P2POS_BASE_RECENT_H

#include <stdint.h>

#define RECENT_SLOTS   60
#define RECENT_SLOT_MS 5000 /* all slots together cover five minutes */

/* A zeroed struct is empty. A slot number is the monotonic time in milliseconds divided by RECENT_SLOT_MS. */
struct recent {
	int64_t newest;              /* the latest slot that was written */
	uint32_t high[RECENT_SLOTS]; /* indexed by slot modulo RECENT_SLOTS; 0 means no value */
};

/* Records a value; 0 means no value. A value for a slot before the newest one is ignored. */
void recent_put(struct recent *r, int64_t slot, uint32_t value);

/* Returns the maximum of a slot, or 0 if the slot has no value or is outside the window. */
uint32_t recent_at(const struct recent *r, int64_t slot);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* protection.h: keeps the lease path on time on a busy server. Shared by p2posd and the supervisor.
 *
 * The shipped units set a nice value and an OOM score, because systemd can do that for a process without capabilities,
 * and goes on where the kernel refuses. They also set PROTECTION_VARIABLE. A process that finds it locks its memory, and
 * takes the nice value and the OOM score away from its children. Any other process is left as it was started.
 *
 * No real-time policy is used: p2posd also works for unauthenticated peers, and a kernel with real-time group
 * scheduling refuses such a policy in a unit that has a CPU weight. */
#ifndef P2POS_CONFIG_PROTECTION_H
#define P2POS_CONFIG_PROTECTION_H

#define PROTECTION_VARIABLE "P2POS_PROTECTED" /* "1" */

/* The values of the shipped units, for the units that p2pos creates itself. */
#define PROTECTION_NICE       (-7)
#define PROTECTION_CPU_WEIGHT 500
#define PROTECTION_OOM_SCORE  (-900)

/* Reads the variable, removes it from the environment, and locks the memory. Call it before any thread starts. */
void protection_init(void);

/* Keeps every page in memory from its first use on. It does nothing without protection, or if the amount of locked
 * memory is limited, because an allocation would then fail at that limit. fork() does not pass the lock on. */
void protection_lock_memory(void);
/* Locked pages cannot be returned with madvise(), so this must precede malloc_trim(). */
void protection_unlock_memory(void);

/* For a child that runs other work: resets a negative nice value and OOM score to 0. It needs no capability. */
void protection_drop(void);

#endif

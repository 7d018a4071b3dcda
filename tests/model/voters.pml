/* SPDX-License-Identifier: Apache-2.0 */
/* Definitions that the models share. Nodes A, B, C and D are numbered 0 to 3. A set of nodes is a bit mask. */

#ifndef CHANGES
#define CHANGES 1 /* The number of membership changes, which is also the last epoch. */
#endif
#ifndef WIPES
#define WIPES 0 /* 0 or 1 */
#endif
#ifndef WIPEABLE
#define WIPEABLE 15 /* The nodes that may lose their disk. */
#endif
#if CHANGES > 0
#define NODES 4
#else
#define NODES 3
#endif

#define ABC 7
#define ABD 11
#define ACD 13
#define BCD 14

#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* Every voter set has three members, so both a quorum and n - quorum + 1 are two. Bit s of the constant says
 * whether set s has at least two members. */
#define TWO_OF(set) HAS(65256, (set) & 15)

inline choose_node(n) {
	if
	:: n = 0
	:: n = 1
	:: n = 2
	:: NODES > 3 -> n = 3
	fi
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Non-voting members: the first voter set, a change of roles, and nodes of an earlier release. In the first snapshot only
 * A votes. The second has any other voters. chain.pml checks the change that is one step here; see README.md. */
#include "voters.pml"

#define ALL 15
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3))
#define IS_QUORUM(part, set) (2 * SIZE((part) & (set)) > SIZE(set))

byte second; /* The voting members of the second snapshot, once it is signed. */
byte decided; /* The last epoch. Epoch 1 has the voters of the first snapshot, and epoch 2 those of the second. */
#define VOTING(snapshot) ((snapshot) -> second : 1)

/* Sets of nodes. */
byte updated; /* They hold the second snapshot. */
byte earlier; /* They run an earlier release. */
byte legacy; /* They vote by the legacy rules. */
byte in_epoch[3]; /* By the newest link that they know. */

byte p;
hidden byte electorates, one_electorate, unreached;

#define HOLDERS(snapshot) ((snapshot) -> updated : ALL & ~updated)
#ifdef NO_SIGNED_ROLES /* An earlier release accepts the members without their roles. */
#define MY_VOTING (HAS(earlier, me) -> ALL : VOTING(HAS(updated, me)))
#define STRIPPED_QUORUM IS_QUORUM(legacy & earlier & HOLDERS(0), ALL)
#else
#define MY_VOTING VOTING(HAS(updated, me))
#define STRIPPED_QUORUM 0
#endif
#ifdef NO_READABLE_ROLES /* An earlier release rejects a snapshot with roles. */
#define CAN_UPDATE (second && !HAS(earlier, me))
#else
#define CAN_UPDATE second
#endif
#ifdef NO_VOTING_FOUNDERS
#define MAY_ASSUME_LEGACY true
#else
#define MAY_ASSUME_LEGACY HAS(MY_VOTING, me)
#endif
#define MY_EPOCH (HAS(in_epoch[2], me) -> 2 : HAS(in_epoch[1], me))

inline adopt(nodes, e) {
	printf("nodes %d adopt epoch %d\n", nodes, e);
	legacy = legacy & ~(nodes); in_epoch[1] = in_epoch[1] & ~(nodes); in_epoch[2] = in_epoch[2] & ~(nodes);
	in_epoch[e] = in_epoch[e] | (nodes)
}

/* The node returns to the first snapshot and epoch. It reaches the cluster during its wait, and recovers from the voting
 * members of the snapshot that it then holds. */
inline restore() {
	printf("node %d is restored with an earlier release\n", me);
	earlier = earlier | BIT(me);
	if
	:: CAN_UPDATE -> updated = updated | BIT(me); p = decided
	:: else -> updated = updated & ~BIT(me); p = 1
	fi;
	adopt(BIT(me), p)
}

proctype node(byte me) {
	do
	:: atomic {
		if
		:: CAN_UPDATE -> updated = updated | BIT(me)
		:: earlier = earlier ^ BIT(me)
		/* A node concludes that there is no voter set: from the first snapshot, or from a voting member. */
		:: MY_EPOCH == 0 && MAY_ASSUME_LEGACY && (!HAS(updated, me) || (legacy & MY_VOTING)) ->
			printf("node %d assumes the legacy rules\n", me);
			legacy = legacy | BIT(me)
		:: me == 0 && HAS(legacy, 0) && decided == 0 -> decided = 1; adopt(1, 1)
		:: me == 0 && decided == 1 && !second -> select(second : 1 .. 15)
		:: me == 0 && decided == 1 && IS_QUORUM(updated, second) -> decided = 2; adopt(1, 2)
		:: MY_EPOCH < decided -> p = MY_EPOCH + 1; adopt(BIT(me), p)
		:: decided > 0 -> restore()
		fi;
		d_step {
			electorates = IS_QUORUM(legacy & HOLDERS(0), 1) + IS_QUORUM(legacy & HOLDERS(1), second) +
				STRIPPED_QUORUM + IS_QUORUM(in_epoch[1], 1) + IS_QUORUM(in_epoch[2], second);
			one_electorate = electorates <= 1;
			assert(one_electorate);
			p = 0
		}
	}
	od
}

/* Goals for -DGOAL=NAME. */
#define ROLES_ARE_SWAPPED (second == BCD && in_epoch[2] == ALL)

init {
	atomic { run node(0); run node(1); run node(2); run node(3) }
#ifdef GOAL
	d_step { GOAL -> unreached = false; assert(unreached) }
#endif
}

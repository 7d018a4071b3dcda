/* SPDX-License-Identifier: Apache-2.0 */
/* The chain of voter sets: competing changes, Paxos, import rounds, restarts and recovery from a wiped disk.
 * There are no leases here. The properties are the ones that lease.pml relies on; see README.md. */
#include "voters.pml"

#ifndef BALLOTS
#define BALLOTS 2
#endif

/* The proposers compete for the last epoch. With CHANGES=2, A and B have just decided that D replaces C. */
#define CONTESTED (CHANGES - 1) /* The epoch whose voters are the acceptors. */
#if CHANGES == 1
#define VOTERS(e) ((e) == 0 -> ABC : chosen)
#define PROPOSER(b) ((b) - 1)
#define SNAPSHOT(b) ((b) == 1 -> ABD : ((b) == 2 -> BCD : ACD))
#else
#define VOTERS(e) ((e) == 0 -> ABC : ((e) == 1 -> ABD : chosen))
#define PROPOSER(b) ((b) == 1 -> 0 : ((b) == 2 -> 3 : 1))
#define SNAPSHOT(b) ((b) == 1 -> ABC : ((b) == 2 -> BCD : ACD))
#endif

byte chosen; /* The voters of the last epoch, once a proposer has decided them. */
#define DECIDED (chosen -> CHANGES : CONTESTED)

/* On disk. Ballots and values belong to the node's current epoch. */
byte epoch[NODES];
byte imported[NODES]; /* 1 + the last epoch whose import has finished, or 0. */
byte promised[NODES], accepted[NODES], value[NODES];

/* In memory. */
byte sources[NODES]; /* The previous voters that have answered in the current import round. */

#define OVER 0
#define PREPARING 1
#define ACCEPTING 2
typedef Round {
	byte phase;
	byte answers; /* The acceptors that have said yes in this phase. */
	byte best; /* The highest accepted ballot among the answers. */
	byte proposal;
	bit prepare_sent;
	byte accept_sent /* The value in the accept requests, which can arrive after the round is over. */
}
Round round[BALLOTS + 1];

/* The one wiped node, while it recovers. It collects the answers in its own epoch, promised, accepted and value. */
#define NO_NODE 255
byte wiped = NO_NODE;
byte wipes;
bit timed_out; /* Every round in which it took part before the wipe has timed out. */
byte polled; /* The nodes that have answered the current poll. */
bit poll_is_late; /* The poll began after timed_out. */

byte active_epoch; /* The newest epoch for which any import has finished. */

/* The parameters of the current step, which are reset after it. */
byte b, e, p;

/* Scratch variables of a single d_step. */
hidden byte i, voting, one_successor, old_epoch_sealed, unreached;

#define IS_READY(v, e) (v != wiped && epoch[v] == (e) && imported[v] == (e) + 1)
#ifdef NO_WIPED_ACCEPTOR_WAIT
#define IS_ACCEPTOR (HAS(VOTERS(CONTESTED), me) && (me == wiped || IS_READY(me, CONTESTED)))
#else
#define IS_ACCEPTOR IS_READY(me, CONTESTED)
#endif

inline forget_ballots(v) {
	promised[v] = 0; accepted[v] = 0; value[v] = 0
}

inline end_round(n) {
	round[n].phase = OVER; round[n].answers = 0; round[n].best = 0; round[n].proposal = 0
}

inline adopt(v, newer) {
	if
	:: epoch[v] < newer -> epoch[v] = newer; sources[v] = 0; forget_ballots(v)
	:: else
	fi
}

/* Ends every step. Once a voter of some epoch can vote, no earlier epoch may have a quorum that still votes. */
inline settle() {
	for (e : 0 .. CHANGES - 1) {
		voting = 0;
		for (i : 0 .. NODES - 1) {
			voting = voting + IS_READY(i, e)
		}
		old_epoch_sealed = e >= active_epoch || voting < 2;
		assert(old_epoch_sealed)
	}
	b = 0; e = 0; p = 0
}

/* ---- Paxos ---- */

#ifdef NO_PREPARE_QUORUM
#define IS_PREPARED (round[b].answers != 0)
#else
#define IS_PREPARED TWO_OF(round[b].answers)
#endif
#ifdef NO_ACCEPT_QUORUM
#define IS_ACCEPTED true
#else
#define IS_ACCEPTED TWO_OF(round[b].answers)
#endif
#ifdef NO_BALLOT_ORDER
#define RESPECTS_PROMISE(n) true
#else
#define RESPECTS_PROMISE(n) (n >= promised[me])
#endif

#define PROPOSES(n) (n <= BALLOTS && PROPOSER(n) == me && round[n].phase == OVER && n > promised[me])
#define PREPARES(n) (n <= BALLOTS && round[n].prepare_sent && n > promised[me])
#define ACCEPTS(n) (n <= BALLOTS && round[n].accept_sent && RESPECTS_PROMISE(n))

inline prepare() {
	printf("node %d promises ballot %d\n", me, b);
	promised[me] = b;
	if
	:: round[b].phase == PREPARING ->
		round[b].answers = round[b].answers | BIT(me);
#ifndef NO_ADOPT_VALUE
		if
		:: accepted[me] > round[b].best -> round[b].best = accepted[me]; round[b].proposal = value[me]
		:: else
		fi;
#endif
		if
		:: IS_PREPARED ->
			round[b].accept_sent = round[b].proposal;
			end_round(b);
			round[b].phase = ACCEPTING
		:: else
		fi
	:: else
	fi
}

inline propose() {
	printf("node %d proposes with ballot %d\n", me, b);
	round[b].phase = PREPARING; round[b].proposal = SNAPSHOT(b); round[b].prepare_sent = true;
#ifndef NO_OWN_PROMISE_FIRST
	prepare()
#endif
}

inline accept() {
	printf("node %d accepts voter set %d with ballot %d\n", me, round[b].accept_sent, b);
	promised[me] = MAX(promised[me], b); accepted[me] = b; value[me] = round[b].accept_sent;
	if
	:: round[b].phase == ACCEPTING ->
		round[b].answers = round[b].answers | BIT(me);
		if
		:: IS_ACCEPTED ->
			printf("voter set %d is decided\n", value[me]);
			one_successor = chosen == 0 || chosen == value[me];
			assert(one_successor);
			chosen = value[me];
			end_round(b)
		:: else
		fi
	:: else
	fi
}

/* ---- import ---- */

#ifdef UNTIL_DECISION /* No node imports for the last epoch. */
#define LAST_IMPORT CONTESTED
#else
#define LAST_IMPORT DECIDED
#endif
#define NEEDS_IMPORT(n) (n <= LAST_IMPORT && n >= epoch[me] && imported[me] <= n && HAS(VOTERS(n), me))

inline import() {
	if
	:: p != wiped && (imported[p] > e || (e > 0 && HAS(VOTERS(e - 1), p))) ->
		printf("node %d imports from %d for epoch %d\n", me, p, e);
		adopt(me, e);
#ifndef NO_SEALED_EXPORT
		adopt(p, e);
#endif
		sources[me] = sources[me] | BIT(p);
		if
		:: imported[p] > e || TWO_OF(sources[me]) ->
			imported[me] = e + 1; sources[me] = 0; active_epoch = MAX(active_epoch, e)
		:: else
		fi
	:: else
	fi
}

/* ---- faults ---- */

inline restart() {
	printf("node %d restarts\n", me);
	sources[me] = 0;
	for (i : 1 .. BALLOTS) {
		if
		:: PROPOSER(i) == me -> end_round(i)
		:: else
		fi
	}
#ifdef NO_BALLOTS_ON_DISK
	forget_ballots(me);
#endif
	if
	:: me == wiped -> epoch[me] = 0; forget_ballots(me); polled = 0; poll_is_late = timed_out
	:: else
	fi
}

inline wipe() {
	printf("node %d loses its disk\n", me);
	wipes++; wiped = me; imported[me] = 0;
	restart()
}

inline time_out_rounds() {
	printf("the rounds of node %d time out\n", me);
	timed_out = true;
	for (i : 1 .. BALLOTS) {
		if
		:: HAS(round[i].answers, me) -> end_round(i)
		:: else
		fi
	}
#ifndef NO_IMPORT_TIMEOUT
	for (i : 0 .. NODES - 1) {
		sources[i] = (HAS(sources[i], me) -> 0 : sources[i])
	}
#endif
}

inline poll() {
	printf("node %d polls %d\n", me, p);
	polled = polled | BIT(p);
	adopt(me, epoch[p]);
	if
	:: epoch[p] == epoch[me] ->
		promised[me] = MAX(promised[me], promised[p]);
		if
		:: accepted[p] > accepted[me] -> accepted[me] = accepted[p]; value[me] = value[p]
		:: else
		fi
	:: else
	fi
}

#ifdef NO_RECOVERY_QUORUM
#define ENOUGH_ANSWERS (polled & VOTERS(epoch[me]))
#else
#define ENOUGH_ANSWERS TWO_OF(polled & VOTERS(epoch[me]))
#endif
#ifdef NO_LATE_POLL
#define POLL_COUNTS true
#else
#define POLL_COUNTS (poll_is_late || promised[me] == 0)
#endif

inline recover() {
	printf("node %d recovers epoch %d\n", me, epoch[me]);
#ifdef NO_RECOVER_PROMISED
	promised[me] = 0;
#endif
#ifdef NO_RECOVER_ACCEPTED
	accepted[me] = 0; value[me] = 0;
#endif
	wiped = NO_NODE; timed_out = false; polled = 0; poll_is_late = false
}

/* ---- processes ---- */

#define CHOOSE_BALLOT(enabled) if :: IS_ACCEPTOR && enabled(1) -> b = 1 :: IS_ACCEPTOR && enabled(2) -> b = 2 \
	:: IS_ACCEPTOR && enabled(3) -> b = 3 fi

proctype node(byte me) {
	do
	:: atomic {
		if
		:: CHOOSE_BALLOT(PROPOSES); d_step { propose() }
		:: CHOOSE_BALLOT(PREPARES); d_step { prepare() }
		:: CHOOSE_BALLOT(ACCEPTS); d_step { accept() }
		:: me != wiped && (NEEDS_IMPORT(0) || NEEDS_IMPORT(1) || NEEDS_IMPORT(2)) ->
			if
			:: NEEDS_IMPORT(0) -> e = 0
			:: NEEDS_IMPORT(1) -> e = 1
			:: NEEDS_IMPORT(2) -> e = 2
			fi;
			choose_node(p);
			d_step { import() }
		:: d_step { me != wiped && epoch[me] < DECIDED -> adopt(me, epoch[me] + 1) } /* gossip */
		:: d_step { restart() }
		:: d_step { wipes < WIPES && HAS(WIPEABLE, me) -> wipe() }
		:: d_step { me == wiped && !timed_out -> time_out_rounds(); skip }
		:: me == wiped ->
			choose_node(p);
			d_step { if :: p != me -> poll() :: else fi }
		:: d_step { me == wiped && ENOUGH_ANSWERS && POLL_COUNTS -> recover() }
		fi;
		d_step { settle() }
	}
	od
}

/* Goals for -DGOAL=NAME. */
#define ALL_READY(x, y, z) (IS_READY(x, CHANGES) && IS_READY(y, CHANGES) && IS_READY(z, CHANGES))
#define FIRST_CHANGE_WINS (chosen == ABD && ALL_READY(0, 1, 3))
#define SECOND_CHANGE_WINS (chosen == BCD && ALL_READY(1, 2, 3))

init {
	atomic {
		imported[0] = 1; imported[1] = 1; imported[2] = 1;
#if CHANGES == 2
		epoch[0] = 1; /* A has learned of the decision. */
		promised[1] = 1; accepted[1] = 1; value[1] = ABD;
#endif
		run node(0); run node(1); run node(2); run node(3)
	}
#ifdef GOAL
	d_step { GOAL -> unreached = false; assert(unreached) }
#endif
}

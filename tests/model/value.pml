/* SPDX-License-Identifier: Apache-2.0 */
/* The stored value of one lease (L-13, L-14). See README.md.
 *
 * The holder with token 1 writes the value 1 over the initial 0. READERS further operations read it, each either as a
 * plain reader or as the holder with token 2. The voters may change from A, B, C to A, B, D, and one may lose its disk. */
#include "voters.pml"

#ifndef READERS
#define READERS 1
#endif
#ifndef GOAL
#define GOAL 0
#endif
#define READ_AFTER_CHANGE 1
#define READ_AFTER_WIPE   2

#define ROUNDS        (READERS + 1)
#define TOKEN_OF(b)   (((b) + ROUNDS - 1) / ROUNDS) /* ballots 1 to ROUNDS have token 1, and the next ones token 2 */
#define COUNT(set)    (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3))
#define VOTERS(e)     ((e) == 0 -> ABC : ABD)
#define SERVES(v, e)  (HAS(VOTERS(e), v) && epoch[v] == (e) && copied[v] == (e) + 1)
#define ANY(v, can)   if :: can(0) -> v = 0 :: can(1) -> v = 1 :: can(2) -> v = 2 :: can(3) -> v = 3 fi

byte promised[4], accepted[4], value[4];
byte epoch[4];
byte copied[4]; /* one more than the epoch for which the voter has its copy; 0 = none */
byte amnesic, wiped; /* sets of nodes */
bit decided;         /* the newest epoch */

byte answered[3]; /* for each operation, the voters that count in its present round */
byte expired;     /* the operations whose round has timed out */

bit must_be_new; /* the write has been confirmed or read */
bit must_be_old; /* the later holder has read the initial value */

bool read_is_fresh = true, writer_is_fenced = true, unreached = true;

inline finish(result, is_holder, was_new)
{
	printf("operation %d returns %d\n", op, result);
	must_be_new = must_be_new || result == 1;
	must_be_old = must_be_old || (is_holder && result == 0);
	read_is_fresh = result == 1 || !was_new;
	writer_is_fenced = !(must_be_new && must_be_old);
	assert(read_is_fresh);
	assert(writer_is_fenced);
	unreached = !(op > 0 && was_new && (GOAL == READ_AFTER_CHANGE && HAS(answered[op], 3) ||
		GOAL == READ_AFTER_WIPE && (answered[op] & wiped) != 0));
	assert(unreached)
}

inline note_answer()
{
	answered[op] = answered[op] | (1 << v);
	if
	:: accepted[v] > newest -> newest = accepted[v]; result = value[v]
	:: else
	fi
}

inline begin_round()
{
	answered[op] = 0;
	expired = expired & ~(1 << op)
}

#define CAN_READ(v)    (SERVES(v, e) && !HAS(answered[op], v) && !HAS(expired, op))
#define CAN_PREPARE(v) (CAN_READ(v) && ballot > promised[v])
#define CAN_ACCEPT(v)  (SERVES(v, e) && ballot >= promised[v] && (accepted[v] != ballot || !HAS(answered[op], v)))

#ifdef NO_SETTLED_PROMISE
#define IS_SETTLED(v) true
#else
#define IS_SETTLED(v) (promised[v] == accepted[v])
#endif

inline read_voter()
{
	atomic {
		ANY(v, CAN_READ);
		agree = IS_SETTLED(v) && (answered[op] == 0 || agree && accepted[v] == newest);
		note_answer();
		v = 0
	}
}

inline prepare_voter()
{
	atomic {
		ANY(v, CAN_PREPARE);
		printf("operation %d: voter %d promises ballot %d\n", op, v, ballot);
		promised[v] = ballot;
		note_answer();
		v = 0
	}
}

proctype operation(byte op)
{
	byte v, ballot, newest;
	bit e, result, is_holder, was_new, agree, is_done;

	atomic {
		if :: e = decided :: e = 0 fi;
		if :: op > 0 -> is_holder = true :: skip fi;
		was_new = must_be_new
	}
	if
	:: op > 0 ->
		read_voter();
		read_voter();
		atomic {
#ifdef NO_WRITE_BACK
			agree = true;
#endif
#ifndef NO_HOLDER_ROUND
			agree = agree && (!is_holder || TOKEN_OF(newest) == 2);
#endif
			if
			:: agree -> finish(result, is_holder, was_new); goto done
			:: else -> newest = 0; result = 0
			fi
		}
	:: else
	fi;
	atomic {
		begin_round();
		select(ballot : 1 .. 2 * ROUNDS);
		/* A plain reader takes the token of a ballot that it has seen. */
		TOKEN_OF(ballot) == (is_holder -> 2 : 1) ||
			op > 0 && TOKEN_OF(ballot) == 2 && (promised[0] > ROUNDS || promised[1] > ROUNDS ||
				promised[2] > ROUNDS || promised[3] > ROUNDS)
	}
	prepare_voter();
	prepare_voter();
	atomic {
		begin_round();
		newest = 0;
		result = result || op == 0
	}
	/* Its requests can still arrive after it has ended. */
	do
	:: atomic {
		ANY(v, CAN_ACCEPT);
		printf("operation %d: voter %d accepts %d under ballot %d\n", op, v, result, ballot);
		promised[v] = ballot;
		accepted[v] = ballot;
		value[v] = result;
		answered[op] = answered[op] | (1 << v);
		v = 0;
		if
		:: COUNT(answered[op]) == 2 && !HAS(expired, op) && !is_done ->
			is_done = true;
			finish(result, is_holder, was_new)
		:: else
		fi
	}
	od;
done:
	answered[op] = 0
}

/* ---- the voters ---- */

inline merge(s)
{
	if
	:: HAS(sources, s) ->
#ifndef NO_SEALED_VALUES
		epoch[s] = epoch[s] | epoch[v];
#endif
#ifndef NO_COPY_PROMISED
		promised[v] = MAX(promised[s], promised[v]);
#endif
		if
		:: accepted[s] > accepted[v] -> accepted[v] = accepted[s]; value[v] = value[s]
		:: else
		fi;
		promised[v] = MAX(accepted[v], promised[v])
	:: else
	fi
}

#define HAS_COPY(s, e) (HAS(sources, s) && copied[s] > (e))
#ifdef NO_COPY_QUORUM
#define PREVIOUS_NEEDED 1
#else
#define PREVIOUS_NEEDED 2
#endif
#ifdef NO_WIPED_COPY_QUORUM
#define OTHERS_NEEDED 1
#else
#define OTHERS_NEEDED 2
#endif
#define HAS_EARLIER                                                                                                    \
	(HAS_COPY(0, epoch[v]) || HAS_COPY(1, epoch[v]) || HAS_COPY(2, epoch[v]) || HAS_COPY(3, epoch[v]) ||           \
		epoch[v] == 1 && COUNT(sources & VOTERS(0) & ~amnesic) >= PREVIOUS_NEEDED)
#define HAS_FORGOTTEN (!HAS(amnesic, v) || COUNT(sources & VOTERS(epoch[v]) & ~amnesic) >= OTHERS_NEEDED)

#define CAN_ADOPT(v) (epoch[v] < decided)
#define CAN_COPY(v)  (HAS(VOTERS(epoch[v]), v) && copied[v] != epoch[v] + 1)
#define CAN_WIPE(v)  (WIPES > 0 && HAS(WIPEABLE, v) && wiped == 0)

inline copy_values()
{
	printf("voter %d copies from the set %d in epoch %d\n", v, sources, epoch[v]);
#ifndef NO_ROUND_WAIT
	/* A wiped voter waits until the rounds that count on its forgotten answers have timed out. */
	expired = expired | (HAS(amnesic, v) -> HAS(answered[0], v) | HAS(answered[1], v) << 1 | HAS(answered[2], v) << 2 : 0);
#endif
	merge(0); merge(1); merge(2); merge(3);
	copied[v] = epoch[v] + 1;
	amnesic = amnesic & ~(1 << v)
}

proctype voters()
{
	byte v, sources;

	do
	:: atomic { decided < CHANGES -> decided = 1 }
	:: atomic { ANY(v, CAN_ADOPT); epoch[v] = 1; v = 0 }
	:: atomic {
		ANY(v, CAN_WIPE);
		printf("voter %d loses its disk\n", v);
		promised[v] = 0; accepted[v] = 0; value[v] = 0; copied[v] = 0;
		wiped = 1 << v;
		amnesic = wiped;
		v = 0
	}
	:: atomic {
		ANY(v, CAN_COPY);
		select(sources : 1 .. 15);
		if
		:: HAS_EARLIER && HAS_FORGOTTEN -> copy_values()
		:: else
		fi;
		v = 0;
		sources = 0
	}
	od
}

/* A read that begins now, and outbids everything, returns what the first of two voters has. */
#define WOULD_RETURN(a, b) (SERVES(a, epoch[a]) && SERVES(b, epoch[a]) && accepted[a] >= accepted[b])
#define FROM(a, b, c, d)   (WOULD_RETURN(a, b) || WOULD_RETURN(a, c) || WOULD_RETURN(a, d))
#define COULD_READ(x)                                                                                                  \
	(value[0] == x && FROM(0, 1, 2, 3) || value[1] == x && FROM(1, 0, 2, 3) || value[2] == x && FROM(2, 0, 1, 3) ||  \
		value[3] == x && FROM(3, 0, 1, 2))

init {
	atomic {
		copied[0] = 1; copied[1] = 1; copied[2] = 1;
		run voters();
		run operation(0);
		run operation(1);
#if READERS > 1
		run operation(2);
#endif
	}
	atomic {
		must_be_new && COULD_READ(0) || must_be_old && COULD_READ(1);
		read_is_fresh = !must_be_new;
		writer_is_fenced = !must_be_old;
		assert(read_is_fresh);
		assert(writer_is_fenced)
	}
}

/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_trace.h: the recent history of a simulated cluster, which is printed on a failure or an abort.
 *
 * The trace names the broken rule and the seed. It lists the last faults and holder changes, and the requests and votes
 * before the last of those changes and before the failure. A node's vote on its own request is not a message, so it is
 * not listed. There is one trace, which belongs to the cluster that was created last.
 *
 * LEASE_TRACE=1 prints every entry as it is recorded. LEASE_TRACE=json adds the encoded messages. */
#ifndef P2POS_TESTS_LIB_LEASE_SIM_TRACE_H
#define P2POS_TESTS_LIB_LEASE_SIM_TRACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SIM_NETWORK         SIM_NODES /* in place of a node */
#define SIM_TRACE_LINES_MAX 120

struct CMUnitTest;
struct lease_sim;

/* Like cmocka_run_group_tests(), but prints the trace when a test fails. Unless
 * sim_note_violation() has named the broken rule, it is the name of the test. SIM_TEST=PATTERN selects tests. */
#define sim_run_tests(tests, teardown) sim_run_test_array(tests, sizeof(tests) / sizeof((tests)[0]), teardown)
int sim_run_test_array(const struct CMUnitTest *tests, size_t count, int (*teardown)(void **state));

/* Records a fault, an action or a change of a service. The node is the subject: "loses power". */
void sim_note(unsigned node, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same for a frequent event, which is printed only where the messages are. */
void sim_note_detail(unsigned node, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Each records a change since the last call with this node and label. The label must be a static string. */
void sim_watch_fault(unsigned node, const char *label, bool is_present);
void sim_watch_number(unsigned node, const char *label, int64_t value);
/* Returns a text such as "n0 n2", which is valid until the next call. */
const char *sim_name_nodes(unsigned mask);

/* Sets `s->violation` unless that is set already, and ends the trace there. The simulation continues. */
void sim_note_violation(struct lease_sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same, and fails the test. */
#define sim_fail(s, ...) (sim_note_violation(s, __VA_ARGS__), fail())

/* Prints the trace to stderr, at most once. After sim_free(), only a cluster with a violation has one. */
void sim_print_trace(void);

#endif

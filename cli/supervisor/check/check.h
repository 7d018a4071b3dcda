/* SPDX-License-Identifier: Apache-2.0 */
/* check.h: one health check, for a program with a poll loop. The caller decides when to run it and counts the results.
 *
 *   http://HOST[:PORT][/PATH]    passes if GET is answered with a status from 200 to 399
 *   https://HOST[:PORT][/PATH]   the same over TLS; the certificate is not verified
 *   tcp://HOST:PORT              passes if the connection is accepted
 *   anything else                a shell command; passes if it exits with 0 and leaves no server behind
 *
 * A network check has one process without privileges (network.h), which serves all its runs. --rank and --on-change
 * commands use child.h directly. Times are on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_CHECK_CHECK_H
#define P2POS_SUPERVISOR_CHECK_CHECK_H

#include "cli/process/child.h"
#include "cli/supervisor/resource/resource.h"

enum check_result {
	CHECK_NOTHING, /* no run is in progress, or it has not finished */
	CHECK_PASSED,
	CHECK_FAILED,
};

struct check;

/* Validates `text` and does nothing else. `option` ("--check") is named in the error. Returns NULL on an error. */
struct check *check_new(const char *option, const char *text, int64_t timeout_ms, struct resource_error *ret);
/* NULL is allowed. */
void check_free(struct check *c);

/* Without leading white space. */
const char *check_text(const struct check *c);
bool check_is_network(const struct check *c);
/* Does the check name this IP address, or did its host name lead to it in the last run? `address` is as inet_ntop()
 * writes it. */
bool check_targets_address(const struct check *c, const char *address);

/* These two are for a network check. */
bool check_targets_loopback(const struct check *c);
uint16_t check_port(const struct check *c);

/* What has become of the last socket that it has seen on the loopback port that it checks. */
enum check_listener { CHECK_LISTENER_SAME, CHECK_LISTENER_CLOSED, CHECK_LISTENER_REPLACED };
enum check_listener check_compare_listener(struct check *c);
void check_forget_listener(struct check *c);

/* Begins a run, and cancels one that is in progress. `env` is as in struct child_opts. */
void check_start(struct check *c, char *const *env);
void check_cancel(struct check *c);
/* Runs it once, and blocks for up to its timeout. Returns whether it has passed. */
bool check_run(struct check *c);

/* Poll check_fd() for POLLIN until check_wakeup(), and then call check_step(). Both may change with any call, and the
 * descriptor may be -1. check_step() returns each result once, and may be called at any time. */
int check_fd(const struct check *c);
int64_t check_wakeup(const struct check *c);
enum check_result check_step(struct check *c);

/* Why the last run failed, in printable ASCII and without the check's text: "connection refused", "HTTP status 503". */
const char *check_reason(const struct check *c);
/* The name of a process that the last run left behind, and that was killed; otherwise NULL. To keep the log short, a
 * check returns a name only once. */
const char *check_take_leftover(struct check *c);

#endif

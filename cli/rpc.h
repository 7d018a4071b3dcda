/* SPDX-License-Identifier: Apache-2.0 */
/* rpc.h: asking the daemon over its socket. One call at a time, blocking, with a deadline. */
#ifndef P2POS_CLI_RPC_H
#define P2POS_CLI_RPC_H

#include <jansson.h>

#include "cli/cli.h"

#define RPC_HINT_OLDER_DAEMON "p2posd is older than this p2posctl; upgrade and restart it"

#define RPC_TIMEOUT_MS_DEFAULT 10000

/* Where the daemon listens: --socket, then P2POS_SOCKET, then the system service's. */
const char *rpc_socket_path(const struct cli *c);

/* When the wait of a command ends, on cli_clock_ms(): after --timeout, which may be 0, or else after `default_ms`.
 * Returns INT64_MAX if that is negative. */
int64_t rpc_get_deadline_ms(const struct cli *c, int64_t default_ms);

/* Connects now instead of at the first call, waiting as --wait says. With --host, every connection goes through ssh.
 * Returns 0, or the exit code of an error that has been printed. */
int rpc_connect(struct cli *c);

/* How far the daemon's clock was at least ahead of this machine's when it was connected; 0 without --host. */
int64_t rpc_clock_offset_s(const struct cli *c);

/* Calls and waits for the answer. `take_params` (may be NULL) is owned from now on. Connects first
 * when need be, waiting as --wait says, also while the node is still starting. `own_ms` is
 * what the command needs when --timeout was not given; 0: RPC_TIMEOUT_MS_DEFAULT. Returns 0 with
 * `ret_result` (owned by the caller), or the exit code of an error that has been printed. */
int rpc_call(struct cli *c, const char *method, json_t *take_params, int64_t own_ms,
	json_t **ret_result);

/* Like rpc_call(), but while the daemon has too many clients, it tries again until `until_ms` on cli_clock_ms(). */
int rpc_call_when_accepted(struct cli *c, const char *method, json_t *take_params, int64_t until_ms, json_t **ret);

/* Like rpc_call(), but an error is not printed: `ret_reason` (32 bytes) has its word. */
int rpc_try(struct cli *c, const char *method, json_t *take_params, int64_t own_ms,
	json_t **ret_result, char *ret_reason);

/* The next notification `event`, waiting up to `wait_ms` (negative: for ever). Returns 0 with the
 * event's params (owned by the caller), CLI_TEMPFAIL when none came, or another exit code after
 * the error was printed. */
int rpc_next_event(struct cli *c, int64_t wait_ms, json_t **ret_event);

/* Likewise, until cli_clock_ms() reaches `until_ms`. */
int rpc_next_event_by(struct cli *c, int64_t until_ms, json_t **ret_event);

/* Like rpc_next_event(), but without a word about errors: CLI_UNAVAILABLE when the daemon is gone. */
int rpc_poll_event(struct cli *c, int64_t wait_ms, json_t **ret_event);

struct rpc_reply;

/* Like rpc_call(), but leaves an error reply to the caller. After 0, `ret` needs rpc_reply_deinit(). */
int rpc_call_for_reply(struct cli *c, const char *method, json_t *take_params, int64_t own_ms, struct rpc_reply *ret);

/* For whoever must not wait: sends a request, connects first when need be, and returns at once. 0 with the number that
 * the answer will bear, or an exit code without a word. */
int rpc_ask(struct cli *c, const char *method, json_t *take_params, long long *ret_id);

/* Like rpc_ask(), for a request that is repeated often. `params` is a JSON object in text form, which together with
 * `method` must be shorter than RPC_ENCODED_SIZE. */
#define RPC_ENCODED_SIZE 192
int rpc_ask_encoded(struct cli *c, const char *method, const char *params, long long *ret_id);

/* Like rpc_ask(), and passes up to RPC_FILES_MAX open descriptors with the request. They stay the caller's. */
#define RPC_FILES_MAX 2
int rpc_ask_with_files(struct cli *c, const char *method, json_t *take_params, const int *files, size_t count,
	long long *ret_id);

/* Prints an error reply as rpc_call() does, and returns its exit code. */
int rpc_fail(struct cli *c, const struct rpc_reply *r);

/* The next answer or notification that has arrived, to be freed by rpc_reply_deinit(). CLI_TEMPFAIL when there is
 * none, CLI_UNAVAILABLE when the daemon is gone. */
int rpc_next_reply(struct cli *c, struct rpc_reply *ret);

/* For poll(): readable when there is something to read; -1 when nothing is connected. */
int rpc_fd(const struct cli *c);

/* Something came along with an answer and is not taken yet. poll() knows nothing of it: do not sleep. */
bool rpc_has_more(const struct cli *c);

/* The open file that came with the answer to the last call, the caller's from now on; -1: none came. */
int rpc_take_file(struct cli *c);

void rpc_close(struct cli *c);

#endif

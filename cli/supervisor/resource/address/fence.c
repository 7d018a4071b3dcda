/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/fence.h"

#include <assert.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/supervisor/resource/address/address_lock.h"
#include "cli/supervisor/resource/address/conntrack.h"
#include "cli/supervisor/resource/address/copies.h"
#include "cli/supervisor/resource/address/flowtables.h"
#include "cli/supervisor/resource/address/leftovers.h"
#include "cli/supervisor/resource/address/owner.h"
#include "cli/supervisor/resource/address/thread.h"
#include "cli/process/process.h"
#include "proto/base/clock.h"
#include "proto/base/mem.h"

#define BLOCKED         INT64_MIN
#define FAMILIES_MAX    3    /* inet, arp if there is an IPv4 address, and netdev once there has been a flowtable */
#define TRIES_MAX       100  /* unconfirmed in a row, which takes 2 s; then the fence reports an error */
#define SURVEY_MS       2000 /* a renewal looks for a missing owned copy at most this often */
#define WATCH_MS        1000 /* a step looks for a changed ruleset at most this often, and at least half as often */
#define RESTORE_POLL_MS 20

enum phase { PHASE_IDLE, PHASE_TICKET_SENT, PHASE_COMMAND_SENT };

/* Creates missing copies. While the thread runs, it alone uses the fields after `is_running`. */
struct restorer {
	pthread_t thread;
	atomic_bool is_blocked;
	bool is_running;
	struct mnl_socket *socket; /* for its queries */
	struct copies copies[FAMILIES_MAX];
	size_t family_count;
	size_t netdev; /* the index of the netdev copies, which come last */
	const struct fence_opts *o;
	bool deletes_connections;
	const char *gap;
	int error;
};

struct fence {
	struct fence_opts o;
	struct control control; /* its socket for queries owns the claim */
	struct copies copies[FAMILIES_MAX];
	size_t family_count;
	const char *gap;
	int64_t survey_at;
	int64_t watch_at, watch_by;
	uint32_t generation;       /* of the ruleset, before the restorer last began */
	bool may_have_connections; /* the restorer has not deleted them since the addresses were last held */
	struct restorer restorer;
	struct owner owner;
	pthread_t server; /* runs owner_serve() */
	bool is_serving;

	int64_t deadline; /* or BLOCKED */
	bool is_blocking; /* BLOCKED, but the kernel has not confirmed it for all addresses */
	int64_t renew_at; /* for a timeout that ends well before the deadline; INT64_MAX otherwise */
	/* The addresses are renewed in batches. A new deadline begins with the current one, so none starves. */
	size_t batch_start, addresses_left;
	enum phase phase;
	int64_t ticket_sent_at;
	int64_t sent_at, timeout_ms; /* of the last packets; the timeout is 0 for a block */
	int64_t wakeup;
	int tries, send_error, error;
};

/* Restoring missing copies */

static void create_copies(struct restorer *r)
{
	r->error = 0;
	for (size_t i = 0; i < r->family_count && !r->error; i++)
		r->error = copies_create(r->socket, &r->copies[i]);
	if (r->error)
		return;
	r->gap = flowtables_cover(r->socket, &r->copies[r->netdev]);
	if (copies_find_last(&r->copies[r->netdev], &(struct nft_table){0}))
		r->family_count = r->netdev + 1;
}

static void *run_restorer(void *arg)
{
	struct restorer *r = arg;

	if (r->deletes_connections && !conntrack_should_keep(r->socket)) /* the fence covers any that remain */
		(void)conntrack_delete_translated(r->o->ips, r->o->count, CONNTRACK_ALL, &r->is_blocked);
	create_copies(r);
	return NULL;
}

static void adopt_copies(struct fence *f)
{
	memcpy(f->copies, f->restorer.copies, sizeof(f->copies));
	f->family_count = f->restorer.family_count;
	f->gap = f->restorer.gap;
}

static bool must_delete_connections(const struct fence *f)
{
	return f->deadline == BLOCKED && f->may_have_connections;
}

/* After a failure, watch_ruleset() tries again. */
static int begin_restoring(struct fence *f)
{
	struct restorer *r = &f->restorer;
	uint32_t generation = 0;
	int error;

	if (r->is_running || f->error)
		return f->error;
	(void)nft_read_generation(f->control.queries, &generation);
	r->deletes_connections = must_delete_connections(f);
	error = thread_start(&r->thread, run_restorer, r);
	if (error)
		return error;
	r->is_running = true;
	f->generation = generation;
	if (must_delete_connections(f))
		f->may_have_connections = false;
	return 0;
}

/* Returns whether the thread has just ended. */
static bool finish_restoring(struct fence *f)
{
	struct restorer *r = &f->restorer;

	if (!r->is_running || pthread_tryjoin_np(r->thread, NULL) != 0)
		return false;
	r->is_running = false;
	adopt_copies(f);
	if (r->error)
		f->error = r->error;
	return true;
}

static void survey_copies(struct fence *f)
{
	f->survey_at = process_now() + SURVEY_MS * NS_PER_MS;
	for (size_t i = 0; i < f->family_count; i++)
		if (copies_survey(f->control.queries, &f->copies[i]) == 0 && copies_are_incomplete(&f->copies[i]))
			f->error = begin_restoring(f);
}

static void watch_ruleset(struct fence *f)
{
	uint32_t generation = f->generation;

	f->watch_at = process_now() + WATCH_MS * NS_PER_MS;
	f->watch_by = f->watch_at + WATCH_MS * NS_PER_MS;
	(void)nft_read_generation(f->control.queries, &generation);
	if (generation == f->generation && !must_delete_connections(f) && !f->is_blocking)
		return;
	if (f->deadline == BLOCKED) /* an earlier failure must not end the repairs of a standby */
		f->tries = f->error = 0;
	(void)begin_restoring(f);
	if (f->restorer.is_running)
		f->wakeup = 0;
}

/* Renewing */

static size_t count_batch(const struct fence *f)
{
	size_t rest = f->o.count - f->batch_start;

	return rest < CONTROL_BATCH_MAX ? rest : CONTROL_BATCH_MAX;
}

static void enter_phase(struct fence *f, enum phase phase)
{
	f->phase = phase;
	f->sent_at = process_now();
	f->send_error = 0;
}

static void send_ticket(struct fence *f)
{
	enter_phase(f, PHASE_TICKET_SENT);
	f->ticket_sent_at = f->sent_at;
	for (size_t i = 0; i < f->family_count && !f->send_error; i++)
		f->send_error = control_send_ticket(&f->control, f->copies[i].family);
}

static int64_t earlier(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* Unless the deadline has passed, the ticket must have been seen before this reads the clock. */
static void send_timeout(struct fence *f)
{
	int64_t now = process_now();
	int64_t left_ms = f->deadline > now ? (f->deadline - now) / NS_PER_MS - CONTROL_TICKET_MS : 0;
	const int64_t repeat_ms = control_find_repeat_ms(left_ms, f->o.term_ms);
	const int step = control_find_step(earlier(left_ms, f->o.term_ms));

	if (repeat_ms >= 0)
		f->renew_at = earlier(f->renew_at, now + repeat_ms * NS_PER_MS);
	f->timeout_ms = control_step_ms(step);
	if (f->timeout_ms > 0) { /* even a packet that is as late as its ticket allows must not outlast the deadline */
		assert(f->phase == PHASE_TICKET_SENT);
		assert(now + (CONTROL_TICKET_MS + f->timeout_ms) * NS_PER_MS <= f->deadline);
	}
	enter_phase(f, PHASE_COMMAND_SENT);
	for (size_t i = 0; i < f->family_count && !f->send_error; i++)
		f->send_error = control_send(&f->control, f->copies[i].family, CONTROL_BLOCK + step,
			f->o.ips + f->batch_start, count_batch(f));
}

static void begin_batch(struct fence *f)
{
	control_change_ticket(&f->control);
	if (f->deadline <= process_now())
		send_timeout(f);
	else
		send_ticket(f);
}

static void begin_renewal(struct fence *f)
{
	if (process_now() >= f->survey_at)
		survey_copies(f);
	f->renew_at = INT64_MAX;
	f->addresses_left = f->o.count;
	begin_batch(f);
}

static void finish_batch(struct fence *f)
{
	const size_t count = count_batch(f);

	f->tries = 0;
	f->addresses_left -= count;
	f->batch_start = (f->batch_start + count) % f->o.count;
	if (f->addresses_left > 0) {
		begin_batch(f);
		return;
	}
	f->phase = PHASE_IDLE;
	f->is_blocking = false;
}

static bool has_timeout(const struct fence *f, const struct nft_table *t)
{
	const int64_t wanted = f->sent_at + f->timeout_ms * NS_PER_MS, tolerance = 2 * CONTROL_TICK_MS * NS_PER_MS;
	const int64_t before = process_now();
	const struct vip *ips = f->o.ips + f->batch_start;
	struct nft_timeouts left;

	if (f->timeout_ms == 0)
		return control_are_blocked(&f->control, t, ips, count_batch(f));
	if (control_read_timeouts(&f->control, t, ips, count_batch(f), &left) != 0)
		return false;
	if (left.count == 0) /* an arp table, and no IPv4 address in this batch */
		return true;
	if (process_now() + left.shortest_ms * NS_PER_MS < wanted - tolerance)
		return false;
	return before + left.longest_ms * NS_PER_MS <= f->deadline + tolerance;
}

static bool confirm_timeout(const struct fence *f, const struct copies *c, const struct nft_table *last)
{
	if (!has_timeout(f, last))
		return false;
	if (process_now() - f->ticket_sent_at < CONTROL_TICK_MS * NS_PER_MS)
		return true;
	/* The ticket may have expired in some copies only. */
	for (enum ruleset_copy copy = 0; copy < RULESET_COPIES; copy++) {
		const struct nft_table t = copies_name_table(c, copy);

		if (c->exists[copy] && !has_timeout(f, &t))
			return false;
	}
	return true;
}

static bool confirm_packets(const struct fence *f)
{
	for (size_t i = 0; i < f->family_count; i++) {
		struct nft_table last;

		if (!copies_find_last(&f->copies[i], &last))
			return false;
		if (f->phase == PHASE_TICKET_SENT && !control_has_ticket(&f->control, &last))
			return false;
		if (f->phase == PHASE_COMMAND_SENT && !confirm_timeout(f, &f->copies[i], &last))
			return false;
	}
	return true;
}

/* If the packets had no effect, they are late or lost, or the table in which it was expected has gone. */
static bool confirm_phase(struct fence *f)
{
	if (confirm_packets(f))
		return true;
	survey_copies(f);
	return confirm_packets(f);
}

static void advance_renewal(struct fence *f)
{
	while (f->phase != PHASE_IDLE && confirm_phase(f)) {
		if (f->phase == PHASE_TICKET_SENT)
			send_timeout(f);
		else
			finish_batch(f);
	}
	if (f->phase != PHASE_IDLE && process_now() - f->sent_at >= CONTROL_TICKET_MS * NS_PER_MS) {
		if (++f->tries < TRIES_MAX) {
			begin_batch(f);
		} else {
			f->error = f->send_error ? f->send_error : ETIMEDOUT;
			f->phase = PHASE_IDLE;
			f->renew_at = INT64_MAX;
		}
	}
	if (f->phase != PHASE_IDLE)
		f->wakeup = process_now() + CONTROL_POLL_MS * NS_PER_MS;
	else if (f->restorer.is_running)
		f->wakeup = earlier(f->renew_at, process_now() + RESTORE_POLL_MS * NS_PER_MS);
	else
		f->wakeup = f->renew_at;
}

void fence_allow_until(struct fence *f, int64_t deadline)
{
	if (deadline == f->deadline)
		return;
	if (f->deadline == BLOCKED)
		f->tries = f->error = 0;
	f->deadline = deadline;
	f->is_blocking = deadline == BLOCKED;
	f->may_have_connections = true;
	atomic_store(&f->restorer.is_blocked, deadline == BLOCKED);
	begin_renewal(f);
	if (must_delete_connections(f))
		(void)begin_restoring(f);
	advance_renewal(f);
	/* A watch that is due soon shares the wakeup of this renewal. */
	if (f->watch_by - process_now() < WATCH_MS / 2 * NS_PER_MS)
		f->watch_by = f->watch_at;
}

void fence_block(struct fence *f)
{
	fence_allow_until(f, BLOCKED);
}

bool fence_has_deadline(const struct fence *f)
{
	return f->deadline != BLOCKED;
}

bool fence_is_blocking(const struct fence *f)
{
	return f->is_blocking;
}

void fence_step(struct fence *f)
{
	if (process_now() >= f->watch_at)
		watch_ruleset(f);
	if (process_now() < f->wakeup)
		return;
	if (finish_restoring(f) || (f->phase == PHASE_IDLE && process_now() >= f->renew_at))
		begin_renewal(f);
	advance_renewal(f);
}

/* Most supervisors wake for something else before the watch is overdue. */
int64_t fence_wakeup(const struct fence *f)
{
	return earlier(f->wakeup, f->watch_by);
}

int fence_error(const struct fence *f)
{
	return f->error;
}

int fence_socket(const struct fence *f)
{
	return mnl_socket_get_fd(f->owner.socket);
}

const char *fence_gap(const struct fence *f)
{
	return f->gap;
}

/* Joining and leaving the shared tables */

int fence_check_support(struct mnl_socket *requests, const struct vip *ip)
{
	struct link_state loopback;
	struct mnl_socket *s;
	int error;

	if (link_read_state(requests, "lo", &loopback) == 0 && loopback.index && !loopback.is_up)
		return ENETDOWN;
	s = nft_open();
	if (!s)
		return errno;
	error = copies_check_support(s, NFPROTO_INET);
	if (!error && ruleset_covers(NFPROTO_ARP, ip->size))
		error = copies_check_support(s, NFPROTO_ARP);
	mnl_socket_close(s);
	return error;
}

static void init_fence(struct fence *f, const struct fence_opts *o)
{
	struct restorer *r = &f->restorer;

	*f = (struct fence){.o = *o, .deadline = BLOCKED, .renew_at = INT64_MAX, .wakeup = INT64_MAX};
	f->may_have_connections = true; /* of a supervisor that was killed */
	atomic_init(&r->is_blocked, true);
	r->o = &f->o;
}

static int open_sockets(struct fence *f)
{
	struct mnl_socket *queries;
	int error = owner_listen(&f->owner);

	if (error)
		return error;
	f->restorer.socket = nft_open();
	queries = f->restorer.socket ? nft_open() : NULL;
	return queries ? control_init(&f->control, f->o.sender, queries) : errno;
}

static void close_fence(struct fence *f)
{
	owner_close(&f->owner);
	if (f->restorer.socket)
		mnl_socket_close(f->restorer.socket);
	if (f->control.queries)
		mnl_socket_close(f->control.queries);
	free(f);
}

static int share_copies(struct fence *f)
{
	struct restorer *r = &f->restorer;
	int error = owner_acquire(&f->owner, f->control.queries, f->o.inherited);

	if (error)
		return error;
	r->copies[r->family_count++] = copies_make(NFPROTO_INET, f->owner.socket);
	if (link_find_family(f->o.ips, f->o.count) != AF_INET6)
		r->copies[r->family_count++] = copies_make(NFPROTO_ARP, f->owner.socket);
	r->netdev = r->family_count;
	r->copies[r->netdev] = copies_make(NFPROTO_NETDEV, f->owner.socket);
	error = thread_start(&f->server, owner_serve, &f->owner);
	f->is_serving = !error;
	return error;
}

/* The addresses have been claimed. */
static int join_tables(struct fence *f)
{
	create_copies(&f->restorer);
	if (f->restorer.error)
		return f->restorer.error;
	adopt_copies(f);
	(void)leftovers_sweep(&f->control, f->o.requests); /* what remains stays blocked */
	cli_pause_ms(LEFTOVERS_SETTLE_MS);
	begin_renewal(f);
	advance_renewal(f);
	while (f->phase != PHASE_IDLE) {
		cli_pause_ms(CONTROL_POLL_MS);
		advance_renewal(f);
	}
	if (f->error)
		return f->error;
	return leftovers_reinstate(&f->control, f->o.ips, f->o.count);
}

int fence_new(const struct fence_opts *o, struct fence **ret, size_t *ret_busy)
{
	struct fence *f = xmalloc(sizeof(*f));
	int error;

	init_fence(f, o);
	error = open_sockets(f);
	if (!error)
		error = claim_acquire(f->control.queries, o->ips, o->count, f->owner.contact, ret_busy);
	if (error) {
		close_fence(f);
		return error;
	}
	error = share_copies(f);
	if (!error)
		error = join_tables(f);
	if (error)
		fence_free(f, false);
	else
		*ret = f;
	return error;
}

void fence_free(struct fence *f, bool keep_rules)
{
	struct nft_batch *b;

	if (!f)
		return;
	if (f->restorer.is_running)
		(void)pthread_join(f->restorer.thread, NULL);
	(void)shutdown(f->owner.listener, SHUT_RDWR);
	if (f->is_serving)
		(void)pthread_join(f->server, NULL);
	owner_close(&f->owner);
	b = nft_batch_new();
	claim_put_removal(b, f->o.ips);
	(void)nft_commit_batch(f->control.queries, b);
	free(b);
	if (!keep_rules)
		(void)leftovers_sweep(&f->control, f->o.requests);
	close_fence(f);
}

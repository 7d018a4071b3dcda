/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/fence.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/random.h>

#include "cli/supervisor/address/leftovers.h"
#include "cli/supervisor/process/process.h"
#include "proto/base/clock.h"
#include "proto/base/mem.h"

#define BLOCKED         INT64_MIN
#define TICK_MS         10  /* the kernel counts a timeout in ticks of up to this length */
#define POLL_MS         2   /* for a packet that the kernel has not handled within the system call */
#define TRIES_MAX       100 /* unconfirmed in a row, which takes 2 s; then the fence reports an error */
#define RESTORE_POLL_MS 20
#define RESTORE_STACK   262144 /* the default would be 8 MB of locked memory */

enum phase { PHASE_IDLE, PHASE_TICKET_SENT, PHASE_COMMAND_SENT };

/* Creates the ordinary tables again. While the thread runs, it alone uses `socket`, `batch` and `error`. */
struct restorer {
	struct mnl_socket *socket;
	struct nft_batch *batch; /* NULL unless the thread has been started */
	int error;
	pthread_t thread;
};

struct fence {
	struct mnl_socket *socket;
	int sender;
	struct ruleset ruleset;
	struct nft_table owned[2], ordinary[2]; /* inet, and arp if there is an IPv4 address */
	size_t family_count;
	struct restorer restorer;

	int64_t deadline; /* or BLOCKED */
	enum phase phase;
	int64_t sent_at, timeout_ms; /* of the last packet; the timeout is 0 for a block */
	uint32_t serial;             /* of the ticket; each is sent once, so that a late copy cannot revive it */
	int64_t renew_at;            /* for a deadline that is more than a term away; INT64_MAX otherwise */
	int64_t wakeup;
	int tries, send_error, error;
};

/* Installing and removing the rules */

static void init_fence(struct fence *f, const struct fence_opts *o)
{
	static const uint16_t families[] = {NFPROTO_INET, NFPROTO_ARP};

	*f = (struct fence){.sender = o->sender,
		.ruleset = {.ips = o->ips, .count = o->count, .step_ms = o->term_ms / RULESET_STEPS},
		.family_count = 1,
		.deadline = BLOCKED,
		.renew_at = INT64_MAX,
		.wakeup = INT64_MAX};
	for (size_t i = 0; i < o->count; i++)
		if (o->ips[i].family == AF_INET)
			f->family_count = 2;
	for (size_t i = 0; i < f->family_count; i++) {
		f->owned[i] = ruleset_name_table(o->ips, families[i], true);
		f->ordinary[i] = ruleset_name_table(o->ips, families[i], false);
	}
}

static void put_ordinary_tables(struct nft_batch *b, const struct fence *f, bool is_open)
{
	for (size_t i = 0; i < f->family_count; i++) {
		nft_put_table_removal(b, &f->ordinary[i]);
		ruleset_put(b, &f->ordinary[i], &f->ruleset, is_open);
	}
}

static void put_owned_tables(struct nft_batch *b, const struct fence *f)
{
	for (size_t i = 0; i < f->family_count; i++)
		ruleset_put(b, &f->owned[i], &f->ruleset, false);
}

int fence_check_support(struct mnl_socket *requests, const struct vip *ip)
{
	struct vip renamed = {.family = ip->family, .size = ip->size, .text = "check"};
	struct link_state loopback;
	struct nft_batch *b;
	struct fence f;
	int error;

	if (link_read_state(requests, "lo", &loopback) == 0 && loopback.index && !loopback.is_up)
		return ENETDOWN;
	init_fence(&f, &(struct fence_opts){.ips = &renamed, .count = 1, .term_ms = 1000});
	f.socket = nft_open();
	if (!f.socket)
		return errno;
	b = nft_batch_new();
	put_owned_tables(b, &f);
	error = nft_try_batch(f.socket, b);
	free(b);
	mnl_socket_close(f.socket);
	return error;
}

static int install_tables(struct fence *f, struct mnl_socket *requests, size_t *ret_busy)
{
	struct nft_batch *b = nft_batch_new();
	int error = leftovers_check_owners(f->socket, &f->ruleset, NULL, ret_busy);

	if (!error)
		error = leftovers_put_removal(f->socket, requests, &f->ruleset, b, &(size_t){0});
	if (!error) {
		put_owned_tables(b, f);
		put_ordinary_tables(b, f, false);
		error = nft_commit_batch(f->socket, b);
		if (error == EPERM || error == EEXIST) /* the table has another owner */
			error = EBUSY;
	}
	free(b);
	return error;
}

static void close_fence(struct fence *f)
{
	if (f->restorer.socket)
		mnl_socket_close(f->restorer.socket);
	if (f->socket)
		mnl_socket_close(f->socket);
	free(f);
}

int fence_new(const struct fence_opts *o, struct fence **ret, size_t *ret_busy)
{
	struct fence *f = xmalloc(sizeof(*f));
	int error;

	init_fence(f, o);
	f->socket = nft_open();
	f->restorer.socket = f->socket ? nft_open() : NULL;
	if (!f->restorer.socket || getrandom(&f->ruleset.id, sizeof(f->ruleset.id), 0) < 0)
		error = errno;
	else
		error = install_tables(f, o->requests, ret_busy);
	if (error) {
		close_fence(f);
		return error;
	}
	/* Of two supervisors that have passed the first check together, at least one fails this one. */
	error = leftovers_check_owners(f->socket, &f->ruleset, f->owned[0].name, ret_busy);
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
	if (f->restorer.batch)
		(void)pthread_join(f->restorer.thread, NULL);
	free(f->restorer.batch);
	/* Closing the socket is not enough for an owned table: a child process may have inherited it. */
	b = nft_batch_new();
	for (size_t i = 0; i < f->family_count; i++) {
		nft_put_table_removal(b, &f->owned[i]);
		if (!keep_rules)
			nft_put_table_removal(b, &f->ordinary[i]);
	}
	(void)nft_commit_batch(f->socket, b);
	free(b);
	close_fence(f);
}

/* Restoring flushed tables */

static void *commit_restoration(void *arg)
{
	struct restorer *r = arg;

	r->error = nft_commit_batch(r->socket, r->batch);
	return NULL;
}

/* The new tables are open, because they must not interrupt the traffic. The owned copy enforces the deadline until they
 * have been renewed. */
static void begin_restoring(struct fence *f)
{
	struct restorer *r = &f->restorer;
	pthread_attr_t attributes;
	sigset_t all, before;
	int error;

	r->batch = nft_batch_new();
	put_ordinary_tables(r->batch, f, true);
	(void)pthread_attr_init(&attributes);
	(void)pthread_attr_setstacksize(&attributes, RESTORE_STACK);
	sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(&r->thread, &attributes, commit_restoration, r);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	(void)pthread_attr_destroy(&attributes);
	if (error) {
		free(r->batch);
		r->batch = NULL;
		f->error = error;
	}
}

/* Returns whether the thread has just ended. */
static bool finish_restoring(struct fence *f)
{
	struct restorer *r = &f->restorer;

	if (!r->batch || pthread_tryjoin_np(r->thread, NULL) != 0)
		return false;
	free(r->batch);
	r->batch = NULL;
	if (r->error)
		f->error = r->error;
	return true;
}

/* Renewing */

static void send_command(struct fence *f, enum phase phase, int command)
{
	f->phase = phase;
	f->sent_at = process_now();
	f->send_error = 0;
	for (size_t i = 0; i < f->family_count && !f->send_error; i++)
		f->send_error = ruleset_send(
			f->sender, &f->ruleset, f->owned[i].family, (uint16_t)command, ruleset_make_ticket(f->serial));
}

/* Unless the deadline has passed, the ticket must have been seen before this reads the clock. */
static void send_timeout(struct fence *f)
{
	const int64_t step_ms = f->ruleset.step_ms;
	int64_t now = process_now();
	int64_t left_ms = f->deadline > now ? (f->deadline - now) / NS_PER_MS - RULESET_TICKET_MS : 0;
	int64_t steps = left_ms > 0 ? left_ms / step_ms : 0;

	f->renew_at = INT64_MAX;
	if (steps > RULESET_STEPS) {
		steps = RULESET_STEPS;
		f->renew_at = now + steps / 3 * step_ms * NS_PER_MS;
	}
	f->timeout_ms = steps * step_ms;
	send_command(f, PHASE_COMMAND_SENT, RULESET_BLOCK + (int)steps);
}

static void begin_renewal(struct fence *f)
{
	f->serial++;
	if (f->deadline <= process_now())
		send_timeout(f);
	else
		send_command(f, PHASE_TICKET_SENT, RULESET_TICKET);
}

static int read_ticket(struct fence *f, const struct nft_table *t)
{
	return nft_read_element(f->socket, t, RULESET_TICKETS, ruleset_make_ticket(f->serial), &(int64_t){0});
}

static bool confirm_ticket(struct fence *f)
{
	for (size_t i = 0; i < f->family_count; i++) {
		if (read_ticket(f, &f->owned[i]) != 0)
			return false;
		if (f->restorer.batch || f->error || read_ticket(f, &f->ordinary[i]) != ENOENT)
			continue;
		/* The packet has passed the ordinary table. Either that is damaged, or the ticket has just expired. */
		if (read_ticket(f, &f->owned[i]) != 0)
			return false;
		begin_restoring(f);
	}
	return true;
}

static bool confirm_timeout(struct fence *f)
{
	const int64_t wanted = f->sent_at + f->timeout_ms * NS_PER_MS, tolerance = 2 * TICK_MS * NS_PER_MS;

	for (size_t i = 0; i < f->family_count; i++) {
		int64_t left_ms = 0, before = process_now();
		int error = nft_read_element(f->socket, &f->owned[i], RULESET_HELD, 0, &left_ms);

		if (error != (f->timeout_ms ? 0 : ENOENT))
			return false;
		if (f->timeout_ms && (process_now() + left_ms * NS_PER_MS < wanted - tolerance ||
					     before + left_ms * NS_PER_MS > f->deadline + tolerance))
			return false;
	}
	return true;
}

static void advance_renewal(struct fence *f)
{
	if (f->phase == PHASE_TICKET_SENT && confirm_ticket(f))
		send_timeout(f);
	if (f->phase == PHASE_COMMAND_SENT && confirm_timeout(f)) {
		f->phase = PHASE_IDLE;
		f->tries = 0;
	}
	if (f->phase != PHASE_IDLE && process_now() - f->sent_at >= RULESET_TICKET_MS * NS_PER_MS) {
		if (++f->tries < TRIES_MAX) {
			begin_renewal(f);
		} else {
			f->error = f->send_error ? f->send_error : ETIMEDOUT;
			f->phase = PHASE_IDLE;
			f->renew_at = INT64_MAX;
		}
	}
	if (f->phase != PHASE_IDLE)
		f->wakeup = process_now() + POLL_MS * NS_PER_MS;
	else
		f->wakeup = f->restorer.batch ? process_now() + RESTORE_POLL_MS * NS_PER_MS : f->renew_at;
}

void fence_allow_until(struct fence *f, int64_t deadline)
{
	if (deadline == f->deadline)
		return;
	if (f->deadline == BLOCKED)
		f->tries = f->error = 0;
	f->deadline = deadline;
	begin_renewal(f);
	advance_renewal(f);
}

void fence_block(struct fence *f)
{
	fence_allow_until(f, BLOCKED);
}

void fence_step(struct fence *f)
{
	if (process_now() < f->wakeup)
		return;
	if (finish_restoring(f) || (f->phase == PHASE_IDLE && process_now() >= f->renew_at))
		begin_renewal(f);
	advance_renewal(f);
}

int64_t fence_wakeup(const struct fence *f)
{
	return f->wakeup;
}

int fence_error(const struct fence *f)
{
	return f->error;
}

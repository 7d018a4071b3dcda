/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/store/job_queue.h"

#include <signal.h>
#include <stdatomic.h>

#include "tests/lib/p2ptest.h"

#define JOBS        200
#define STACK_BYTES (2 * 1024 * 1024)
#define FOREVER     (-1)

struct test_job {
	struct list node;
	unsigned batch; /* the batch in which the worker ran it, from 1 */
};

struct fixture {
	struct job_queue queue;
	struct test_job jobs[JOBS];
	atomic_uint notifications, workers;
	bool blocks_sigterm;
};

static void count_notification(void *arg)
{
	struct fixture *f = arg;

	f->notifications++;
}

/* Takes jobs only after a wake-up, so that a test controls the batches. */
static void *run_worker(void *arg)
{
	struct fixture *f = arg;
	bool is_closing = false;
	sigset_t mask;

	f->workers++;
	pthread_sigmask(SIG_SETMASK, NULL, &mask);
	f->blocks_sigterm = sigismember(&mask, SIGTERM) == 1;
	for (unsigned batch = 1; !is_closing; batch++) {
		LIST_HEAD(work);

		(void)job_queue_sleep(&f->queue, FOREVER);
		job_queue_lock(&f->queue);
		job_queue_take_all(&f->queue, &work);
		is_closing = f->queue.is_closing;
		job_queue_unlock(&f->queue);
		list_each (node, &work)
			list_entry(node, struct test_job, node)->batch = batch;
		if (!list_is_empty(&work))
			job_queue_complete_all(&f->queue, &work);
	}
	return NULL;
}

static void push_job(struct fixture *f, unsigned index)
{
	job_queue_lock(&f->queue);
	job_queue_push(&f->queue, &f->jobs[index].node);
	job_queue_unlock(&f->queue);
}

static void start_worker(struct fixture *f)
{
	assert_int_equal(job_queue_init(&f->queue, count_notification, f), 0);
	assert_int_equal(job_queue_start(&f->queue, STACK_BYTES, run_worker, f), 0);
}

static void jobs_complete_in_the_order_in_which_they_were_pushed(void **state)
{
	struct fixture f = {0};

	(void)state;
	start_worker(&f);
	for (unsigned i = 0; i < JOBS; i++) {
		push_job(&f, i);
		job_queue_wake(&f.queue);
	}
	for (unsigned i = 0; i < JOBS; i++) {
		assert_true(job_queue_await_completed(&f.queue, FOREVER));
		assert_ptr_equal(job_queue_pop_completed(&f.queue), &f.jobs[i].node);
		assert_int_not_equal(f.jobs[i].batch, 0);
	}
	job_queue_stop(&f.queue);
	assert_null(job_queue_pop_completed(&f.queue));
	job_queue_deinit(&f.queue);
}

static void stopping_completes_the_pending_jobs_as_one_batch(void **state)
{
	struct fixture f = {0};

	(void)state;
	start_worker(&f);
	for (unsigned i = 0; i < JOBS; i++)
		push_job(&f, i);
	job_queue_stop(&f.queue);
	assert_int_equal(f.notifications, 1);
	for (unsigned i = 0; i < JOBS; i++) {
		assert_ptr_equal(job_queue_pop_completed(&f.queue), &f.jobs[i].node);
		assert_int_equal(f.jobs[i].batch, 1);
	}
	job_queue_deinit(&f.queue);
}

static void there_is_one_worker_and_only_it_blocks_signals(void **state)
{
	struct fixture f = {0};
	sigset_t before, after;

	(void)state;
	pthread_sigmask(SIG_SETMASK, NULL, &before);
	start_worker(&f);
	assert_int_equal(job_queue_start(&f.queue, STACK_BYTES, run_worker, &f), 0);
	pthread_sigmask(SIG_SETMASK, NULL, &after);
	job_queue_stop(&f.queue);
	assert_int_equal(f.workers, 1);
	assert_true(f.blocks_sigterm);
	assert_int_equal(sigismember(&after, SIGTERM), sigismember(&before, SIGTERM));
	job_queue_deinit(&f.queue);
}

static void earlier_wake_ups_end_exactly_one_sleep(void **state)
{
	struct fixture f = {0};

	(void)state;
	assert_int_equal(job_queue_init(&f.queue, count_notification, &f), 0);
	assert_false(job_queue_sleep(&f.queue, 0));
	job_queue_wake(&f.queue);
	job_queue_wake(&f.queue);
	assert_true(job_queue_sleep(&f.queue, 0));
	assert_false(job_queue_sleep(&f.queue, 0));
	job_queue_deinit(&f.queue);
}

static void a_job_can_be_completed_without_a_worker(void **state)
{
	struct fixture f = {0};

	(void)state;
	assert_int_equal(job_queue_init(&f.queue, count_notification, &f), 0);
	job_queue_stop(&f.queue);
	assert_true(f.queue.is_closing);
	assert_false(job_queue_await_completed(&f.queue, 0));
	job_queue_complete(&f.queue, &f.jobs[0].node);
	assert_int_equal(f.notifications, 1);
	assert_true(job_queue_await_completed(&f.queue, 0));
	assert_ptr_equal(job_queue_pop_completed(&f.queue), &f.jobs[0].node);
	job_queue_deinit(&f.queue);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(jobs_complete_in_the_order_in_which_they_were_pushed),
		cmocka_unit_test(stopping_completes_the_pending_jobs_as_one_batch),
		cmocka_unit_test(there_is_one_worker_and_only_it_blocks_signals),
		cmocka_unit_test(earlier_wake_ups_end_exactly_one_sleep),
		cmocka_unit_test(a_job_can_be_completed_without_a_worker),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* job_queue.h: passes jobs from the event loop to one worker thread, and completed jobs back. Each database has one,
 * and so has each self-check.
 *
 *   event loop                                   worker thread
 *   job_queue_push(), job_queue_wake()    -->    job_queue_sleep(), job_queue_take_all()
 *   job_queue_pop_completed()             <--    job_queue_complete(), which calls `notify`
 *
 * A job is a `struct list` node inside a struct of the owner, and both directions are first in, first out. The queue
 * never frees a job. The owner sets the policy: it limits the number of jobs, and it decides when to wake the worker,
 * so that several jobs can share one transaction. It may protect its own shared state with the queue's lock.
 *
 * To shut down, call job_queue_stop(), pop the remaining completed jobs, and call job_queue_deinit(). */
#ifndef P2POS_STORE_JOB_QUEUE_H
#define P2POS_STORE_JOB_QUEUE_H

#include <pthread.h>

#include "proto/base/list.h"

struct job_queue {
	/* The owner may read these two while it holds the lock. */
	struct list pending;
	bool is_closing; /* written only by the event loop, which may therefore read it without the lock */

	/* Private. */
	pthread_mutex_t mutex;
	struct list completed;
	int wake_fd;  /* eventfd on which the worker sleeps */
	int await_fd; /* eventfd on which job_queue_await_completed() sleeps, or -1 */
	bool is_running;
	pthread_t thread;
	void (*notify)(void *arg);
	void *notify_arg;
};

/* `notify` announces completed jobs. It runs without the lock, on the thread that completed them.
 * Returns P2P_ERR_IO if no file descriptor is available. The queue then cannot be started, but all other calls work,
 * and job_queue_deinit() is still required. */
int job_queue_init(struct job_queue *q, void (*notify)(void *arg), void *notify_arg);
/* The worker must have been stopped, or never started. */
void job_queue_deinit(struct job_queue *q);

void job_queue_lock(struct job_queue *q);
void job_queue_unlock(struct job_queue *q);

/* Appends all jobs of the list `from` to the list `to`. */
void job_list_move(struct list *from, struct list *to);

/* --- Event loop --- */

/* Runs `run` on a new thread that has all signals blocked. Does nothing if the worker is already running.
 * `run` must return once `is_closing` is set and it has completed all jobs. Returns 0 or P2P_ERR_IO. */
int job_queue_start(struct job_queue *q, size_t stack_bytes, void *(*run)(void *arg), void *arg);
/* Sets `is_closing`, wakes the worker and waits until it has returned. */
void job_queue_stop(struct job_queue *q);

/* Appends a job without waking the worker. The caller holds the lock. */
void job_queue_push(struct job_queue *q, struct list *job);
/* Ends the worker's current or next job_queue_sleep(). */
void job_queue_wake(struct job_queue *q);

/* Removes and returns the oldest completed job, or returns NULL. Jobs are returned one at a time so that their
 * callbacks run without the lock: a callback may push more jobs, and does not delay the worker. */
struct list *job_queue_pop_completed(struct job_queue *q);
/* Blocks until a completed job is available, and returns false on timeout. It stalls the event loop, so it is only for
 * startup and shutdown. */
bool job_queue_await_completed(struct job_queue *q, int timeout_ms);

/* --- Worker thread --- */

/* Sleeps until job_queue_wake() and returns true, or returns false after `timeout_ms` (-1: no timeout). A wake-up is
 * never lost, but it may refer to a job that was already taken. The caller does not hold the lock. */
bool job_queue_sleep(struct job_queue *q, int timeout_ms);
/* Appends all pending jobs to the list `to`. The caller holds the lock. */
void job_queue_take_all(struct job_queue *q, struct list *to);

/* Hands one job, or all jobs of a list, to the event loop and calls `notify` once. The caller does not hold the lock.
 * The event loop may also call these, to fail a job that cannot be run. */
void job_queue_complete(struct job_queue *q, struct list *take_job);
void job_queue_complete_all(struct job_queue *q, struct list *jobs);

#endif

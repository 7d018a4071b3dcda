/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/store/job_queue.h"

#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "proto/base/err.h"

static void signal_eventfd(int fd)
{
	(void)eventfd_write(fd, 1); /* a full counter is already readable */
}

/* Returns false on timeout. The counter is left alone in that case: a signal that arrives just after the timeout must
 * end the next wait. */
static bool wait_for_eventfd(int fd, int timeout_ms)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};
	eventfd_t count;

	if (poll(&p, 1, timeout_ms) == 0)
		return false;
	(void)eventfd_read(fd, &count); /* it is empty if poll() was interrupted */
	return true;
}

void job_list_move(struct list *from, struct list *to)
{
	list_each (node, from) {
		list_remove(node);
		list_append(to, node);
	}
}

int job_queue_init(struct job_queue *q, void (*notify)(void *arg), void *notify_arg)
{
	*q = (struct job_queue){.await_fd = -1, .notify = notify, .notify_arg = notify_arg};
	list_init(&q->pending);
	list_init(&q->completed);
	pthread_mutex_init(&q->mutex, NULL);
	q->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	return q->wake_fd < 0 ? P2P_ERR_IO : 0;
}

void job_queue_deinit(struct job_queue *q)
{
	assert(!q->is_running);
	if (q->wake_fd >= 0)
		close(q->wake_fd);
	pthread_mutex_destroy(&q->mutex);
}

void job_queue_lock(struct job_queue *q)
{
	pthread_mutex_lock(&q->mutex);
}

void job_queue_unlock(struct job_queue *q)
{
	pthread_mutex_unlock(&q->mutex);
}

int job_queue_start(struct job_queue *q, size_t stack_bytes, void *(*run)(void *arg), void *arg)
{
	pthread_attr_t attr;
	sigset_t all, previous;

	if (q->is_running)
		return 0;
	if (q->wake_fd < 0)
		return P2P_ERR_IO;
	sigfillset(&all);
	pthread_attr_init(&attr);
	pthread_attr_setstacksize(&attr, stack_bytes);
	pthread_sigmask(SIG_SETMASK, &all, &previous); /* the new thread inherits the mask */
	q->is_running = pthread_create(&q->thread, &attr, run, arg) == 0;
	pthread_sigmask(SIG_SETMASK, &previous, NULL);
	pthread_attr_destroy(&attr);
	return q->is_running ? 0 : P2P_ERR_IO;
}

void job_queue_stop(struct job_queue *q)
{
	job_queue_lock(q);
	q->is_closing = true;
	job_queue_unlock(q);
	if (!q->is_running)
		return;
	job_queue_wake(q);
	pthread_join(q->thread, NULL);
	q->is_running = false;
}

void job_queue_push(struct job_queue *q, struct list *job)
{
	list_append(&q->pending, job);
}

void job_queue_wake(struct job_queue *q)
{
	signal_eventfd(q->wake_fd);
}

struct list *job_queue_pop_completed(struct job_queue *q)
{
	struct list *job;

	job_queue_lock(q);
	job = list_first(&q->completed);
	if (job)
		list_remove(job);
	job_queue_unlock(q);
	return job;
}

bool job_queue_await_completed(struct job_queue *q, int timeout_ms)
{
	int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK); /* if this fails, poll() waits for the whole timeout */
	bool is_ready;

	job_queue_lock(q);
	is_ready = !list_is_empty(&q->completed);
	q->await_fd = fd;
	job_queue_unlock(q);
	is_ready = is_ready || wait_for_eventfd(fd, timeout_ms);
	job_queue_lock(q);
	q->await_fd = -1;
	job_queue_unlock(q);
	if (fd >= 0)
		close(fd);
	return is_ready;
}

bool job_queue_sleep(struct job_queue *q, int timeout_ms)
{
	return wait_for_eventfd(q->wake_fd, timeout_ms);
}

void job_queue_take_all(struct job_queue *q, struct list *to)
{
	job_list_move(&q->pending, to);
}

void job_queue_complete_all(struct job_queue *q, struct list *jobs)
{
	job_queue_lock(q);
	job_list_move(jobs, &q->completed);
	if (q->await_fd >= 0)
		signal_eventfd(q->await_fd); /* under the lock, so that the descriptor cannot be closed meanwhile */
	job_queue_unlock(q);
	q->notify(q->notify_arg);
}

void job_queue_complete(struct job_queue *q, struct list *take_job)
{
	LIST_HEAD(jobs);

	list_append(&jobs, take_job);
	job_queue_complete_all(q, &jobs);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/thread_pool.h"

#include <stdlib.h>

#include "daemon/io/loop_private.h"
#include "proto/base/mem.h"

struct pool_job {
	uv_work_t uv;
	struct loop *loop;
	void (*work)(void *arg);
	void (*done)(void *arg);
	void *arg;
};

static void run_job(uv_work_t *uv)
{
	struct pool_job *job = uv->data;

	job->work(job->arg);
}

static void on_job_done(uv_work_t *uv, int status)
{
	struct pool_job *job = uv->data;

	(void)status; /* jobs are never cancelled */
	loop_wake_up(job->loop);
	job->done(job->arg);
	free(job);
}

void thread_pool_run(struct loop *l, void (*work)(void *arg), void (*done)(void *arg), void *arg)
{
	struct pool_job *job = xcalloc(1, sizeof(*job));

	*job = (struct pool_job){.uv.data = job, .loop = l, .work = work, .done = done, .arg = arg};
	(void)uv_queue_work(loop_uv(l), &job->uv, run_job, on_job_done); /* fails only for a NULL callback */
}

/* SPDX-License-Identifier: Apache-2.0 */
/* random_cluster_outcome.c: removes servers, and then acts as a client of each service and of the leases. */
#include "tests/lib/random_cluster.h"

#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/seeds.h"

#define STEP_MS     SERVICE_SIM_STEP_MS
#define STEADY_MS   5000  /* added to the term, so that neither an old promise nor an undetected failure explains it */
#define RECOVERY_MS 20000 /* a service that is not back by then counts as lost; members report an outage by then */
#define DRAIN_MS    3000
#define GRANT_MS    10000 /* for a new lease, after the services have been observed */

static bool has_supervisor(const struct random_cluster *c, unsigned name)
{
	for (unsigned i = 0; i < c->size; i++)
		if (c->services.supervisors[i][name].candidate)
			return true;
	return false;
}

static unsigned observe_services(struct random_cluster *c)
{
	int64_t failed_ms[RANDOM_SERVICES_MAX] = {0}; /* the last request that was not answered */

	for (int64_t ms = STEP_MS;; ms += STEP_MS) {
		unsigned served, steady = 0, open = 0;

		random_cluster_run(c, STEP_MS);
		served = random_cluster_find_served(c);
		for (unsigned name = 0; name < c->services.count; name++) {
			if (!(served >> name & 1))
				failed_ms[name] = ms;
			if (failed_ms[name] >= RECOVERY_MS)
				continue;
			if (ms - failed_ms[name] >= c->terms_ms[name] + STEADY_MS)
				steady |= 1u << name;
			else if (has_supervisor(c, name)) /* also a stopped one, whose order may have been lost */
				open++;
		}
		if (!open && ms >= STEADY_MS)
			return steady;
	}
}

/* Each voter asks for a lease of its own. A drain would keep it from asking. */
static bool observe_quorum(struct random_cluster *c)
{
	for (unsigned i = 0; i < c->size; i++)
		if (c->s->nodes[i].leases && c->voters >> i & 1) {
			sim_drain(c->s, i, false);
			sim_take(c->s, i, RANDOM_SERVICES_MAX + i, (struct leases_want){.term_ms = LEASE_TERM_MS},
				false);
		}
	for (int64_t ms = 0; ms < GRANT_MS; ms += STEP_MS) {
		sim_run(c->s, STEP_MS);
		for (unsigned i = 0; i < c->size; i++)
			if (sim_holder(c->s, RANDOM_SERVICES_MAX + i) >= 0)
				return true;
	}
	return false;
}

static void shut_down(struct random_cluster *c, unsigned i)
{
	random_cluster_drain(c, i);
	random_cluster_run(c, DRAIN_MS);
	for (unsigned name = 0; name < c->services.count; name++)
		service_sim_stop_supervisor(&c->services, i, name);
	random_cluster_run(c, 200);
	sim_stop(c->s, i);
	random_cluster_run(c, STEP_MS);
}

static struct outcome remove_servers(struct random_cluster *c, unsigned servers, enum removal how)
{
	struct outcome o = {0};

	for (unsigned i = 0; i < c->size; i++) {
		if (!(servers >> i & 1))
			continue;
		if (how == REMOVAL_DRAIN_AND_STOP)
			shut_down(c, i);
		service_sim_power_off(&c->services, i);
	}
	o.served = observe_services(c);
	if (getenv("SEED")) {
		printf("after the %s of %s:\n", how == REMOVAL_POWER_OFF ? "failure" : "stop", sim_name_nodes(servers));
		random_cluster_print(c);
	}
	o.has_quorum = observe_quorum(c);
	return o;
}

struct outcome random_cluster_observe(struct random_cluster *c, unsigned servers, enum removal how)
{
	struct outcome o;
	int ends[2];
	ssize_t len;
	pid_t child;

	assert_int_equal(pipe(ends), 0);
	(void)fflush(stdout);
	child = fork();
	assert_true(child >= 0);
	if (child == 0) {
		(void)setenv("CMOCKA_TEST_ABORT", "1", 1); /* or the child would go on to the next test */
		o = remove_servers(c, servers, how);
		(void)fflush(stdout);
		_exit(write(ends[1], &o, sizeof(o)) < 0);
	}
	(void)close(ends[1]);
	len = read(ends[0], &o, sizeof(o));
	(void)close(ends[0]);
	assert_int_equal(waitpid(child, NULL, 0), child);
	if (len != sizeof(o))
		fail_msg("the simulation fails without %s: " SEEDS_AGAIN, sim_name_nodes(servers),
			SEEDS_AGAIN_OF(c->seed));
	return o;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Real nodes on loopback. One looks up a peer whose address only a third node knows. */
#include "daemon/discover/dht.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/libp2p/kad.h"
#include "tests/lib/core_rig.h"
#include "tests/lib/nodes.h"

#define CLUSTER_PROTOCOL "/p2pos/prod/kad/1.0.0"

/* SELF looks up THIRD by querying FRIEND. */
static struct loop *l;
static struct node a, b, x;
static struct rig client_rig, server_rig; /* the cluster state of the two nodes */
static struct config *config;
static struct dht *of_a, *of_b;

static struct dht *open_dht(struct node *n, struct rig *r, const char *protocol)
{
	return dht_new(&(struct dht_opts){.loop = l,
		.swarm = n->swarm,
		.streams = n->streams,
		.dialer = n->dialer,
		.core = r->c,
		.protocol = protocol,
		.config = config});
}

static int setup(void **state)
{
	static const char *const granted[] = {KAD_PROTOCOL, CLUSTER_PROTOCOL, "/ipfs/id/1.0.0"};

	(void)state;
	if (loop_new(&l))
		return -1;
	node_init(&a, l, SELF);
	node_init(&b, l, FRIEND);
	node_init(&x, l, THIRD);
	b.grant.conn.protocols = granted;
	b.grant.conn.protocol_count = 3;
	config = xcalloc(1, sizeof(*config));
	config_init(config);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	dht_free(of_a);
	dht_free(of_b);
	of_a = of_b = NULL;
	rig_end(&client_rig);
	rig_end(&server_rig);
	node_deinit(&a);
	node_deinit(&b);
	node_deinit(&x);
	loop_free(l);
	free(config);
	return 0;
}

/* Gives the queried node a signed address record. */
static void learn(const struct node *where)
{
	struct maddr m = node_maddr(where);

	(void)maddr_split_peer(&m, NULL);
	/* A local source may give a loopback address. */
	(void)rig_up_from(&server_rig, 9, THIRD, "/ip4/127.0.0.1/tcp/9");
	core_addrs(server_rig.c, &x.id, &m, 1, CORE_ADDR_RECORD, server_rig.wall, server_rig.now);
}

static void a_moved_member_is_found_through_another_member(void **state)
{
	(void)state;
	rig_begin(&client_rig, 3);
	rig_begin(&server_rig, 3);
	learn(&x);
	of_a = open_dht(&a, &client_rig, CLUSTER_PROTOCOL);
	of_b = open_dht(&b, &server_rig, CLUSTER_PROTOCOL);
	(void)nodes_connect(&a, &b);
	dht_find(of_a, &x.id);
	dht_find(of_a, &x.id); /* the lookup is already running */
	turn_until(l, swarm_find(a.swarm, &x.id));
}

static void a_non_member_is_found_only_through_configured_servers(void **state)
{
	(void)state;
	rig_begin(&client_rig, 2); /* THIRD is a contact in this test */
	rig_begin(&server_rig, 3);
	learn(&x);
	of_a = open_dht(&a, &client_rig, CLUSTER_PROTOCOL);
	of_b = open_dht(&b, &server_rig, KAD_PROTOCOL);
	dht_find(of_a, &x.id);
	turn_times(l, 20);
	assert_int_equal(b.ups, 0); /* no server is configured yet */
	config->discover.dht[0] = node_maddr(&b);
	config->discover.dht_count = 1;
	dht_find(of_a, &x.id);
	turn_until(l, swarm_find(a.swarm, &x.id));
}

/* The queried node returns the address of a different peer. */
static void a_wrong_address_is_rejected(void **state)
{
	struct dialer_stats st;

	(void)state;
	rig_begin(&client_rig, 3);
	rig_begin(&server_rig, 3);
	learn(&b);
	of_a = open_dht(&a, &client_rig, CLUSTER_PROTOCOL);
	of_b = open_dht(&b, &server_rig, CLUSTER_PROTOCOL);
	(void)nodes_connect(&a, &b);
	dht_find(of_a, &x.id);
	do {
		loop_turn(l);
		dialer_stats(a.dialer, &st);
	} while (!st.mismatched);
	turn_times(l, 20);
	assert_int_equal(swarm_find(a.swarm, &x.id), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_moved_member_is_found_through_another_member, setup, teardown),
		cmocka_unit_test_setup_teardown(a_non_member_is_found_only_through_configured_servers, setup, teardown),
		cmocka_unit_test_setup_teardown(a_wrong_address_is_rejected, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

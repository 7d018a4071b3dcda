/* SPDX-License-Identifier: Apache-2.0 */
/* feature.c: connects the services to the node. */
#include "daemon/service/feature.h"

#include "daemon/api/dispatch.h"
#include "daemon/service/api/service_clients.h"
#include "daemon/service/api/service_metrics.h"
#include "daemon/service/api/service_status.h"
#include "daemon/service/api/standby_check.h"
#include "daemon/control/face.h"
#include "daemon/lease/feature.h"

static void on_registry_event(void *arg, const struct registry_decision *d)
{
	const struct service_feature *f = arg;

	if (f->node->control)
		service_clients_notify(f->node->control, d);
}

static const struct registry *read_registry(const struct control_node *n)
{
	return service_drive_read(services_of(n)->drive);
}

static bool knows_service(const struct control_node *n, const char *name)
{
	return service_drive_knows(services_of(n)->drive, name);
}

static void start(void *state, struct control_node *n)
{
	static const struct service_lookup lookup = {
		.read = read_registry, .knows = knows_service, .validate = standby_check_start};
	struct service_feature *f = state;

	f->node = n;
	list_init(&f->clients);
	list_init(&f->moves);
	list_init(&f->validations);
	f->drive = service_drive_new(&(struct service_opts){.loop = n->loop,
		.swarm = n->swarm,
		.streams = n->streams,
		.identify = n->identify,
		.store = n->store,
		.core = n->core,
		.leases = leases_of(n),
		.start = n->start,
		.on_event = on_registry_event,
		.arg = f});
	standby_check_serve(f);
	n->services = &lookup;
}

static void on_event(void *state, const struct feature_event *e)
{
	struct service_feature *f = state;

	switch (e->kind) {
	case ON_CONN_GONE:
	case ON_IDENTIFIED: service_drive_notify_members(f->drive); break;
	case ON_LOOP_STALLED: service_drive_notify_stall(f->drive, e->number); break;
	case ON_LEASES_CHANGED: service_drive_notify_leases(f->drive); break;
	case ON_LEASE_STALLED: service_drive_note_stall(f->drive, e->name); break;
	case ON_LEASE_DISMISSED:
		(void)service_drive_dismiss(f->drive, e->name, (uint64_t)e->number); /* if full, others still list it */
		break;
	case ON_CLIENT_INPUT_END: service_clients_disconnect(e->client); break;
	case ON_CONTROL_CLOSING:
		standby_check_close(f);
		service_clients_close(f);
		break;
	default: break;
	}
}

static void on_decision(void *state, const struct core_decision *d)
{
	struct service_feature *f = state;

	if (d->kind == CORE_MEMBER_UP || d->kind == CORE_MEMBER_DOWN || d->kind == CORE_MEMBERSHIP ||
		d->kind == CORE_MEMBER_DRAINED || d->kind == CORE_DESCRIPTION)
		service_drive_notify_members(f->drive);
}

static void measure(void *state)
{
	service_metrics_measure(((struct service_feature *)state)->node);
}

static void status(void *state, struct node_status *s)
{
	const struct service_feature *f = state;

	service_status_add(f->node, s);
	service_clients_add_alerts(f->node->control, &s->view.alerts);
}

static void stop(void *state)
{
	struct service_feature *f = state;

	f->node->services = NULL;
	service_drive_free(f->drive);
	f->drive = NULL;
}

const struct feature service_feature_table = {
	.state_size = sizeof(struct service_feature),
	.methods = (const struct feature_method[]){RPC_SERVICE_METHODS(FEATURE_METHOD){0}},
	.start = start,
	.on_event = on_event,
	.on_decision = on_decision,
	.measure = measure,
	.status = status,
	.stop = stop,
};

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/replies.h"

/* `target` is an object or an array of objects. Anything else is left alone. */
static void complete(json_t *target, json_t *take_defaults)
{
	json_t *item;
	size_t i;

	if (json_is_object(target))
		json_object_update_missing(target, take_defaults);
	json_array_foreach (target, i, item)
		json_object_update_missing(item, take_defaults);
	json_decref(take_defaults);
}

/* That of a fully connected cluster without services. */
static json_t *make_forecast(const json_t *cluster)
{
	json_int_t spare = json_integer_value(json_object_get(cluster, "online")) -
			   json_integer_value(json_object_get(cluster, "quorum"));

	return json_pack("{s:{s:b, s:I, s:I, s:[]}}", "forecast", "serves", spare >= 0, "tolerates",
		spare > 0 ? spare : 0, "quorum_tolerates", spare > 0 ? spare : 0, "must_not_fail");
}

json_t *replies_complete_status(json_t *status)
{
	json_t *cluster;

	complete(status,
		json_pack("{s:{}, s:{}, s:[], s:n, s:[], s:[], s:{}}", "node", "cluster", "members",
			"lease_status", "failed_jobs", "alerts", "trust"));
	cluster = json_object_get(status, "cluster");
	complete(json_object_get(status, "node"),
		json_pack("{s:s, s:s, s:n, s:n}", "peer_id", "id", "state", "healthy", "state_reason", "drained_at"));
	complete(cluster, json_pack("{s:i, s:i, s:i, s:n}", "members", 0, "online", 0, "quorum", 0, "snapshot"));
	complete(cluster, json_pack("{s:O, s:O}", "voters", json_object_get(cluster, "members"), "voters_online", json_object_get(cluster, "online")));
	complete(json_object_get(status, "members"),
		json_pack("{s:n, s:n, s:n, s:b, s:b, s:[]}", "name", "version", "drained_at", "restarting", 0, "voting", 1, "paths"));
	complete(json_object_get(status, "lease_status"),
		json_pack("{s:b, s:i, s:n, s:[], s:[]}", "used", 0, "quorum", 0, "problem", "voters",
			"without_holder"));
	complete(json_object_get(json_object_get(status, "lease_status"), "voters"), json_pack("{s:b}", "online", 0));
	complete(status, make_forecast(cluster));
	return status;
}

json_t *replies_complete_services(json_t *services)
{
	json_t *s, *c;
	size_t i, k;

	complete(services, json_pack("{s:s, s:s, s:s, s:n, s:n, s:n, s:n, s:n, s:b, s:b, s:i, s:[{}]}", "service", "web",
				   "state", "running", "level", "ok", "reason", "summary", "holder", "holder_name",
				   "token", "paused", 0, "definitions_differ", 0, "standbys", 0, "candidates"));
	complete(services, json_pack("{s:i, s:n, s:b, s:b, s:b, s:n, s:i, s:s, s:i, s:i}", "order", 0, "restart_token",
				   "stopped", 0, "without_quorum", 0, "catching_up", 0, "outage", "announced", 0,
				   "probe", "off", "probe_answered", 0, "probe_direct", 0));
	json_array_foreach (services, i, s) {
		complete(json_object_get(s, "outage"),
			json_pack("{s:s, s:s, s:s, s:i}", "since", "", "reason", "", "cause", "unknown", "attempts", 0));
		complete(json_object_get(s, "candidates"),
			json_pack("{s:s, s:s, s:b, s:b, s:i, s:i, s:{}, s:n, s:n, s:n, s:n, s:n, s:n, s:n, s:n}",
				"peer_id", "id", "state", "standby", "self", 0, "online", 1, "priority", 0, "ready_ms",
				0, "details", "name", "address", "reason", "definition", "summary", "token", "rank",
				"rank_token"));
		complete(json_object_get(s, "candidates"),
			json_pack("{s:n, s:b, s:i, s:n, s:n, s:n, s:n, s:b, s:b}", "ip", "drained", 0, "backoff_ms", 0,
				"order", "reload_key", "postgres", "lacks", "has_evidence", 0, "last_choice", 0));
		json_array_foreach (json_object_get(s, "candidates"), k, c)
			complete(json_object_get(c, "postgres"),
				json_pack("{s:b, s:b}", "synchronous", 0, "local_slots", 0));
	}
	return services;
}

json_t *replies_complete_leases(json_t *leases)
{
	complete(leases, json_pack("{s:s, s:n, s:n, s:n, s:n, s:i, s:i, s:i, s:[]}", "here", "none", "holder", "reason",
				 "promise", "token", "left_ms", 0, "hard_ms", 0, "members", 1, "waiting"));
	complete(leases, json_pack("{s:n, s:n, s:b, s:b}", "reason_code", "last_holder", "pinned", 0, "service", 0));
	return leases;
}

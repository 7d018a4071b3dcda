/* SPDX-License-Identifier: Apache-2.0 */
/* reload.c: the configuration file is read again, and what can change in a running node changes
 * (features.md P-167). */
#include <stdlib.h>
#include <string.h>

#include "config/key_record.h"
#include "config/proxy.h"
#include "daemon/io/clocks.h"
#include "daemon/io/proxy.h"
#include "daemon/node_private.h"
#include "daemon/sys/log.h"
#include "daemon/sys/notify.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/cluster/trust.h"

static void log_faults(const struct config_report *report)
{
	for (unsigned i = 0; i < report->count; i++) {
		const struct config_fault *f = &report->faults[i];

		if (f->is_error)
			log_error("CONFIG", "config_invalid", kv_text("pointer", f->pointer),
				kv_text("reason", f->message), kv_int("line", f->line));
		else
			log_warn("CONFIG", "config_warning", kv_text("pointer", f->pointer),
				kv_text("reason", f->message));
	}
}

/* Open connections outlast a change, so an address on another network would show only when they end. */
static bool leaves_cluster_network(const struct node *n, const struct config *fresh)
{
	bool has_member = false;
	struct swarm_conn conn;
	struct maddr_ip local;

	for (uint64_t id = 0; (id = swarm_next(n->swarm, id)) && swarm_get(n->swarm, id, &conn);) {
		if (!conn.is_up || conn.is_proxied || !core_is_member(n->core, &conn.peer))
			continue;
		if (maddr_to_ip(&conn.local, &local) != 0 || maddr_ip_reach(&local) <= MADDR_REACH_LOOPBACK)
			continue;
		if (start_check_listens_at(fresh, &local))
			return false;
		has_member |= start_check_listens_at(n->config, &local);
	}
	return has_member && config_count_listeners(fresh) > 0;
}

static bool has_fixed_port(const struct config *cfg)
{
	for (size_t i = 0; i < cfg->listen_count; i++)
		if (cfg->listen[i].port != 0)
			return true;
	return false;
}

/* Port 0 is another one after each start, so members that restart together would not find each other. */
static bool gives_up_fixed_port(const struct node *n, const struct config *fresh)
{
	return config_count_listeners(fresh) > 0 && !has_fixed_port(fresh) && has_fixed_port(n->config) &&
	       self_check_has_remote_member(n);
}

/* An unchanged setting passes, because a node that waits for its address must still accept other changes. */
static bool check_listen(const struct node *n, const struct config *fresh, struct config_report *report)
{
	const char *error = start_check_find_listen_error(fresh, self_check_has_remote_member(n));
	struct maddr_ip unused;

	if (!error && leaves_cluster_network(n, fresh))
		error = "no other server is connected to an address in the setting listen; keep the present one beside "
			"it";
	if (!error && gives_up_fixed_port(n, fresh))
		error = "port 0 changes at each start, so the other servers would lose this one; keep a fixed port";
	if (!error || !listener_find_difference(n->face.listener, fresh->listen, fresh->listen_count, &unused))
		return true;
	config_error(report, "/listen", "%s", error);
	return false;
}

/* Doors first: they are all that can fail, and nothing has changed yet when they do. */
static int apply(struct node *n, struct config *fresh, const struct proxy_credentials *credentials,
	struct config_report *report)
{
	struct maddr_ip failed;
	struct core_opts opts;
	char text[CONFIG_ENDPOINT_SIZE];
	bool is_new_proxy;
	int err;

	config_keep_running(fresh, n->config);
	if (!config_check_hiding(fresh, report)) /* it stays in effect until a restart, whatever the file says */
		return P2P_ERR_CONFIG;
	if (!check_listen(n, fresh, report))
		return P2P_ERR_CONFIG;
	err = listener_set(n->face.listener, fresh->listen, config_count_listeners(fresh), &failed);
	if (err) {
		config_error(report, "/listen", "%s: %s", config_endpoint_text(&failed, text), listener_error_text(err));
		return P2P_ERR_CONFIG;
	}
	*n->config = *fresh;
	key_record_add(n->paths.data_dir, &fresh->system_keys);
	is_new_proxy = proxy_configure(n->proxy, &fresh->proxy.settings, credentials);
	node_core_opts(n, &opts);
	drive_configure(n->drive, &opts);
	swarm_set_conns_max(n->swarm, fresh->limits.connections);
	(void)log_set_level(NULL, fresh->log.level); /* NULL is always known */
	n->away = 0;                                 /* doors have other numbers */
	node_announce(n);
	features_call(&n->face, reload);
	if (is_new_proxy) {
		features_notify(&n->face, ON_PROXY_CHANGED);
		drive_retry_dials(n->drive);
	}
	node_publish_metadata(n);
	if (n->invites)
		invite_drive_present_again(n->invites);
	chores_review(n);
	return 0;
}

static int apply_with_credentials(struct node *n, struct config *fresh, struct config_report *report)
{
	struct proxy_credentials credentials;
	const char *problem = config_read_proxy_credentials(fresh, &credentials);
	int err;

	if (problem) {
		config_error(report, "/proxy/credentials_file", "%s", problem);
		return P2P_ERR_CONFIG;
	}
	err = apply(n, fresh, &credentials, report);
	mem_wipe(&credentials, sizeof(credentials));
	return err;
}

static int check_system_keys(const struct node *n, const struct config *fresh, struct config_report *report)
{
	static const char *const problems[] = {
		[TRUST_KEY_IS_CURRENT] = "must keep the current key until the membership is signed with a new one",
		[TRUST_KEY_WAS_REPLACED] = "cannot have a key that has been replaced as its new key",
		[TRUST_REVOCATIONS_ARE_OLD] = "must keep the old key until all revocations are signed with the new one",
	};
	enum trust_verdict verdict;

	if (fresh->system_keys.count > 0)
		verdict = core_check_system_keys(n->core, &fresh->system_keys);
	else if (n->config->system_keys.count > 0 && core_is_member(n->core, &n->key.id))
		verdict = TRUST_KEY_IS_CURRENT;
	else
		verdict = TRUST_ALLOWED; /* it takes effect only with a restart */
	if (verdict == TRUST_ALLOWED)
		return 0;
	config_error(report, "/system_pubkey", "%s", problems[verdict]);
	return P2P_ERR_CONFIG;
}

/* A new name would have no effect. The former one may stay in the file. */
static int check_name(const struct node *n, const struct config *fresh, struct config_report *report)
{
	const char *granted = description_get_name(core_description(n->core), &n->key.id), *name = fresh->node.name;

	if (!granted || !*name || strcmp(name, granted) == 0 || strcmp(name, n->config->node.name) == 0)
		return 0;
	config_error(report, "/node/name", "an admin has named this server %s; rename it in the cluster description",
		granted);
	return P2P_ERR_CONFIG;
}

int node_reload(struct node *n, struct config_report *report, struct config_change *ret_changes,
	size_t *ret_count)
{
	struct config *fresh = xcalloc(1, sizeof(*fresh));
	int err;

	config_init(fresh);
	notify_reloading(clock_systemd());
	err = config_load(n->paths.config, fresh, report);
	if (!err && strcmp(fresh->cluster_id, n->config->cluster_id) != 0) {
		/* Another cluster is another life: its floor and its list are not ours. */
		config_error(report, "/cluster_id", "changing cluster_id requires a restart");
		err = P2P_ERR_CONFIG;
	}
	if (!err)
		err = check_system_keys(n, fresh, report);
	if (!err)
		err = check_name(n, fresh, report);
	if (!err) {
		*ret_count = config_diff(n->config, fresh, ret_changes);
		err = n->face.is_stopping ? P2P_ERR_BUSY : apply_with_credentials(n, fresh, report);
	}
	log_faults(report);
	if (err)
		log_warn("CONFIG", "config_reload_failed", kv_err("reason", err));
	else
		log_info("CONFIG", "config_reloaded", kv_uint("changed", *ret_count));
	config_deinit(fresh);
	free(fresh);
	self_checker_note_reload(n->checker, err == 0);
	chores_status_changed(n);
	return err;
}

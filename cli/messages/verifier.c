/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/messages/verifier.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/local/identity.h"
#include "cli/local/service_file.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/jsontext.h"
#include "proto/base/text.h"

#define LOCK_MS 10000 /* for other watchers of the topic */

/* ---- the record ---- */

struct record {
	char path[PATH_MAX];
	int lock;
	json_t *json, *commands;
};

static void find_directory(struct verifier *v, const char *topic)
{
	const char *given = getenv("STATE_DIRECTORY"), *home = getenv("HOME");

	if (given)
		(void)snprintf(v->dir, sizeof(v->dir), "%.*s", (int)strcspn(given, ":"), given);
	else if (geteuid() == 0 || !home)
		(void)snprintf(v->dir, sizeof(v->dir), "/var/lib/p2pos-handlers/%s", topic ? topic : "@");
	else
		(void)snprintf(v->dir, sizeof(v->dir), "%s/.p2pos-handlers/%s", home, topic ? topic : "@");
}

/* Call close_record() also after an error. */
static const char *open_record(struct record *r, const char *dir)
{
	static char error[SERVICE_FILE_ERROR_SIZE];

	*r = (struct record){.lock = -1};
	(void)snprintf(r->path, sizeof(r->path), "%s/commands.json", dir);
	if (service_file_check_access(r->path, error))
		return error;
	if (file_lock(dir, LOCK_MS, &r->lock) || r->lock < 0)
		return "cannot lock the handler's state directory";
	if (access(r->path, F_OK) != 0 && errno == ENOENT)
		r->json = json_pack("{s:{}}", "commands");
	else
		r->json = json_load_file(r->path, 0, NULL);
	r->commands = json_object_get(r->json, "commands");
	return json_is_object(r->commands) ? NULL : "commands.json in the handler's state directory is damaged";
}

/* Stores the record unless there is a `problem`, which it passes on. */
static const char *close_record(struct record *r, const char *problem)
{
	struct buf text = BUF_INIT;

	if (!problem && (jsontext_put(&text, r->json) || file_replace(r->path, buf_bytes(&text), 0600)))
		problem = "cannot write commands.json in the handler's state directory";
	buf_deinit(&text);
	json_decref(r->json);
	file_unlock(r->lock);
	return problem;
}

static void forget_oldest(struct record *r)
{
	const char *id, *oldest = NULL;
	long long created_ms = LLONG_MAX;
	const json_t *entry;

	json_object_foreach (r->commands, id, entry)
		if (out_number(entry, "created_ms") < created_ms) {
			created_ms = out_number(entry, "created_ms");
			oldest = id;
		}
	json_object_set_new(r->json, "forgotten_ms", json_integer(created_ms));
	(void)json_object_del(r->commands, oldest);
}

static const char *count_attempt(struct verifier *v, struct record *r, unsigned attempt, unsigned max)
{
	char id[MESSAGE_ID_TEXT_SIZE];
	const json_t *entry = json_object_get(r->commands, message_id_text(&v->command.id, id));
	const unsigned next = (unsigned)out_number(entry, "attempts") + 1;

	v->has_succeeded = json_is_true(json_object_get(entry, "succeeded"));
	v->attempt = attempt > next ? attempt : next; /* an earlier release may have made attempts */
	if (v->has_succeeded)
		return "the command has already succeeded";
	if (json_object_get(entry, "succeeded") || v->attempt > max)
		return "the command has no attempt left; send it again, or retry it as root on its recipient";
	if (!entry && v->command.created_ms <= out_number(r->json, "forgotten_ms"))
		return "the command is older than the record of commands that have run; send it again";
	json_object_set_new(r->commands, id,
		json_pack("{s:I, s:i}", "created_ms", (json_int_t)v->command.created_ms, "attempts", (int)v->attempt));
	if (json_object_size(r->commands) > VERIFIER_COMMANDS_MAX)
		forget_oldest(r);
	return NULL;
}

/* ---- trust ---- */

/* p2posd can replace its key, but cannot claim the peer ID of a node whose private key it lacks. */
static void record_recipient(struct record *r, const struct place *p, const json_t *config)
{
	const struct secrets_opts running = {.credentials_dir = IDENTITY_CREDENTIALS_DIR};
	const char *config_key = json_string_value(json_object_get(config, "node_private_key"));
	char why[SECRETS_WHY_SIZE], text[PEER_ID_TEXT_SIZE];
	enum node_key_source source;
	struct key_pair key;
	struct peer_id id;
	const int err = identity_runs_with_credential(p) ? node_key_find(&running, 0, &key, &source, why)
							 : identity_find_key(p, config_key, &key, &source, why);

	if (err)
		return;
	key_pair_peer_id(&key, &id);
	key_pair_deinit(&key);
	json_object_set_new(r->json, "peer_id", json_string(peer_id_text(&id, text)));
}

static const char *open_with_trust(struct verifier *v, struct cli *c, struct record *r)
{
	char error[SERVICE_FILE_ERROR_SIZE], parent[sizeof(v->dir)];
	json_t *config, *status = NULL;
	const char *problem;
	struct place p;

	(void)mkdir(dirname(memcpy(parent, v->dir, sizeof(parent))), 0755);
	(void)mkdir(v->dir, 0700);
	problem = open_record(r, v->dir);
	if (problem)
		return problem;
	place_locate(c, &p);
	config = json_load_file(p.config, 0, NULL);
	if (!identity_get_cluster(r->json).is_set || service_file_check_access(p.config, error) == CLI_OK) {
		const struct cluster_identity cluster = identity_get_cluster(config);
		char keys[SYSTEM_KEYS_TEXT_SIZE] = "";

		json_object_set_new(r->json, "cluster_id", json_string(cluster.id));
		json_object_set_new(r->json, "system_pubkey", json_string(system_keys_text(&cluster.keys, keys)));
	}
	record_recipient(r, &p, config);
	if (geteuid() != 0 && !json_object_get(r->json, "peer_id") &&
		rpc_try(c, "node.id", NULL, 0, &status, error) == 0)
		json_object_set(r->json, "peer_id", json_object_get(status, "peer_id"));
	json_decref(status);
	json_decref(config);
	place_deinit(&p);
	return NULL;
}

static const char *verify_command(struct verifier *v, const struct cli *c, const json_t *trust, const char *base64)
{
	const struct cluster_identity cluster = identity_get_cluster(trust);
	struct signed_command_rules rules = {.cluster_id = cluster.id, .keys = cluster.keys, .now = cli_now()};

	if (cli_given(c, "topic"))
		rules.topic = bytes_str(cli_value(c, "topic"));
	if (peer_id_parse(bytes_str(out_text(trust, "peer_id")), &rules.recipient))
		return "the handler cannot read the node key";
	buf_reset(&v->raw);
	if (!base64 || text_unbase64(&v->raw, bytes_str(base64)))
		buf_reset(&v->raw);
	return signed_command_verify(buf_bytes(&v->raw), &rules, &v->command, &v->admin);
}

/* ---- the interface ---- */

/* The owner of the socket's directory decides who listens there, so both must be this user. */
bool verifier_init(struct verifier *v, const struct cli *c, const char *topic)
{
	char socket_path[PATH_MAX];
	struct stat st;

	*v = (struct verifier){.daemon = {.uid = (uid_t)-1, .gid = (gid_t)-1}, .raw = BUF_INIT};
	find_directory(v, topic);
	(void)getsockopt(rpc_fd(c), SOL_SOCKET, SO_PEERCRED, &v->daemon, &(socklen_t){sizeof(v->daemon)});
	(void)snprintf(socket_path, sizeof(socket_path), "%s", rpc_socket_path(c));
	if (v->daemon.uid != geteuid() || stat(dirname(socket_path), &st) != 0)
		return true;
	return st.st_uid != geteuid() && st.st_uid != 0;
}

void verifier_deinit(struct verifier *v)
{
	buf_deinit(&v->raw);
}

void verifier_record_trust(struct verifier *v, struct cli *c)
{
	struct record r;

	(void)close_record(&r, open_with_trust(v, c, &r)); /* verifier_begin() reports errors */
}

const char *verifier_begin(struct verifier *v, struct cli *c, const char *base64, unsigned attempt, unsigned max)
{
	struct record r;
	const char *problem = open_with_trust(v, c, &r);

	if (!problem)
		problem = verify_command(v, c, r.json, base64);
	if (!problem)
		problem = count_attempt(v, &r, attempt, max);
	return close_record(&r, problem);
}

const char *verifier_finish(const struct verifier *v, bool has_succeeded)
{
	char id[MESSAGE_ID_TEXT_SIZE];
	struct record r;
	const char *problem = open_record(&r, v->dir);

	json_object_set_new(json_object_get(r.commands, message_id_text(&v->command.id, id)), "succeeded",
		json_boolean(has_succeeded));
	return close_record(&r, problem);
}

void verifier_allow_retry(const char *topic, const char *id)
{
	struct verifier v;
	struct record r;
	const char *problem;
	json_t *entry;

	if (topic && !message_topic_is_valid(bytes_str(topic)))
		return;
	find_directory(&v, topic);
	problem = open_record(&r, v.dir);
	entry = json_object_get(r.commands, id);
	if (!entry || json_is_true(json_object_get(entry, "succeeded"))) {
		problem = "unchanged";
	} else {
		(void)json_object_del(entry, "succeeded");
		(void)json_object_del(entry, "attempts");
	}
	(void)close_record(&r, problem); /* after an error, the handler refuses the retry and says so */
}

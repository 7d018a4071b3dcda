/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and locks the configuration file of a node, and validates it with the daemon's own parser (config check). */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/commands.h"
#include "cli/local/edit.h"
#include "cli/local/identity.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "config/config.h"
#include "config/port.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/p2pos/admin_proof.h"

/* ---- the file of a node ---- */

/* The node may live in a container, or otherwise see another file under that name. */
static bool sees_its_file(const json_t *answer)
{
	const json_t *file_id = json_object_get(answer, "file_id");
	const char *path = out_text(answer, "file");
	char id[CONFIG_FILE_ID_SIZE];
	struct stat st;

	if (path[0] != '/')
		return false;
	if (stat(path, &st) != 0)
		return json_is_null(file_id);
	return json_is_string(file_id) && strcmp(config_file_id(&st, id), json_string_value(file_id)) == 0;
}

/* The node also responds while its file is invalid. */
static json_t *request_file(struct cli *c)
{
	return reply_try(c, "config.effective", json_pack("{s:s}", "key", "log.level"));
}

/* Returns the path under which the node reads its file, or NULL if no node responds. The caller frees it. */
static char *fetch_path(struct cli *c, bool *ret_is_visible)
{
	json_t *r = request_file(c);
	char *path = r ? xstrdup(out_text(r, "file")) : NULL;
	int lock = -1;

	*ret_is_visible = r && sees_its_file(r);
	/* Another command may have replaced the file since the reply. The lock prevents that the second time. */
	if (r && !*ret_is_visible && file_lock(path, edit_get_wait_ms(c), &lock) == 0) {
		json_decref(r);
		r = request_file(c);
		*ret_is_visible = r && sees_its_file(r);
	}
	file_unlock(lock);
	json_decref(r);
	return path;
}

static int locate_without_node(struct cli *c, char **ret)
{
	const char *env = getenv("P2POS_SOCKET");

	*ret = place_config_beside(rpc_socket_path(c));
	if (*ret)
		return 0;
	if (c->socket || (env && *env))
		return out_fail(c, CLI_UNAVAILABLE, strcmp(c->command->words, "config check") == 0
							    ? "specify the file: p2posctl config check FILE"
							    : "specify the file: --file FILE",
			"no daemon responds at %s, and there is no config.json in that directory", rpc_socket_path(c));
	*ret = xstrdup(CLI_CONFIG_DEFAULT);
	return 0;
}

int config_locate(struct cli *c, const char *given, char **ret, bool *ret_of_node)
{
	char *path;
	int code;

	*ret_of_node = false;
	if (given && given[0] == '@' && access(given, F_OK) != 0)
		given++;
	*ret = given ? xstrdup(given) : NULL;
	if (given)
		return 0;
	path = fetch_path(c, ret_of_node);
	if (!path)
		return locate_without_node(c, ret);
	if (*ret_of_node) {
		*ret = path;
		return 0;
	}
	code = out_fail(c, CLI_CONFIG,
		"run this inside the node's container; or set a single key from here: p2posctl config set KEY VALUE",
		"the node reads %s inside its container; here that path is a different file or does not exist", path);
	free(path);
	return code;
}

bool config_is_elsewhere(struct cli *c)
{
	bool is_visible = false;
	char *path = cli_given(c, "file") ? NULL : fetch_path(c, &is_visible);
	bool is_elsewhere = path && !is_visible;

	free(path);
	return is_elsewhere;
}

int config_lock(struct cli *c)
{
	bool is_visible;
	char *path = fetch_path(c, &is_visible);
	int code = is_visible ? edit_lock(c, path) : 0;

	free(path);
	return code;
}

bool config_try_lock(struct cli *c)
{
	bool is_visible;
	char *path = fetch_path(c, &is_visible);
	bool is_locked = is_visible && edit_try_lock(c, path);

	free(path);
	return is_locked;
}

/* ---- config check ---- */

json_t *config_faults(const struct config_report *r, bool errors)
{
	json_t *a = json_array();

	for (unsigned i = 0; i < r->count; i++) {
		const struct config_fault *f = &r->faults[i];

		if (f->is_error != errors)
			continue;
		json_array_append_new(a, json_pack("{s:s,s:s,s:o,s:o}", "pointer", f->pointer, "message", f->message,
			"line", f->line ? json_integer(f->line) : json_null(), "column",
			f->column ? json_integer(f->column) : json_null()));
	}
	return a;
}

void config_print_faults(FILE *to, const char *word, const json_t *list)
{
	const json_t *f;
	size_t i;

	json_array_foreach(list, i, f) {
		fprintf(to, "%s  ", word);
		if (json_is_integer(json_object_get(f, "line")))
			fprintf(to, "line %lld, column %lld: ", (long long)json_integer_value(json_object_get(f, "line")),
				(long long)json_integer_value(json_object_get(f, "column")));
		else if (json_string_length(json_object_get(f, "pointer")))
			fprintf(to, "%s: ", out_text(f, "pointer"));
		fprintf(to, "%s\n", out_text(f, "message"));
	}
}

static void print_check(struct cli *c, json_t *r)
{
	(void)c;
	config_print_faults(stdout, "ERROR  ", json_object_get(r, "errors"));
	config_print_faults(stdout, "WARNING", json_object_get(r, "warnings"));
	printf("%s: %s\n", out_text(r, "file"), json_is_true(json_object_get(r, "valid")) ? "ok" : "invalid");
}

/* Sets `ret_own` if the key of the node with this file is known. */
static void review_key(const char *path, const struct config *cfg, struct config_report *r, struct peer_id *ret_own)
{
	char why[SECRETS_WHY_SIZE];
	enum node_key_source source;
	struct key_pair key;
	struct place p;
	int err = identity_find_key(
		place_init_from_config(&p, path) ? &p : NULL, cfg->node_private_key, &key, &source, why);

	place_deinit(&p);
	if (!err)
		key_pair_peer_id(&key, ret_own);
	else if (err != P2P_ERR_NOT_FOUND)
		config_warning(r, "", "p2posd cannot start: %s", why);
	key_pair_deinit(&key);
}

/* A proof that is of no use stops no daemon (P-166), so it is a warning. */
static void review_proof(const struct config *cfg, struct peer_id own, struct config_report *r)
{
	struct admin_proof p;
	enum admin_proof_reason why = ADMIN_PROOF_MISSING;
	struct admin_proof_rules rules = {.cluster_id = cfg->cluster_id, .peer = &own, .at = cli_now(),
		.slack_sec = ADMIN_PROOF_SLACK_SEC};

	if (!*cfg->admin_proof)
		return;
	if (admin_proof_parse(bytes_str(cfg->admin_proof), &p)) {
		config_warning(r, "/admin_proof", "is malformed, so this node cannot use it");
		return;
	}
	if (peer_id_is_none(&own))
		own = p.peer; /* without the key here, whose proof it should be is not known */
	rules.system = system_keys_select(&cfg->system_keys, 0, &p);
	if (admin_proof_check(&p, &rules, &why))
		config_warning(r, "/admin_proof", "cannot be used by this node: %s", admin_proof_reason_text(why));
}

static void review_port(const struct maddr_ip *addr, const char *pointer, struct config_report *r)
{
	char text[CONFIG_ENDPOINT_SIZE];

	if (port_try_bind(addr) == EADDRINUSE)
		config_warning(r, pointer, "%s is already in use, by the running node or by another program",
			config_endpoint_text(addr, text));
}

static void review_ports(const struct config *cfg, struct config_report *r)
{
	char pointer[CONFIG_POINTER_SIZE];

	for (size_t i = 0; i < cfg->listen_count; i++) {
		snprintf(pointer, sizeof(pointer), "/listen/%zu", i);
		review_port(&cfg->listen[i], pointer, r);
	}
	if (cfg->http.listen.is_set)
		review_port(&cfg->http.listen.at, "/http/listen", r);
	if (cfg->metrics.listen.is_set)
		review_port(&cfg->metrics.listen.at, "/metrics/listen", r);
}

static int check(struct cli *c, const char *path)
{
	struct config *cfg = xcalloc(1, sizeof(*cfg));
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct peer_id own = PEER_ID_NONE;
	bool valid;
	json_t *r;
	int err;

	config_init(cfg);
	err = config_load(path, cfg, report);
	if (err == P2P_ERR_NOT_FOUND) {
		free(report);
		config_deinit(cfg);
		free(cfg);
		return out_fail(c, CLI_NOINPUT,
			"create a cluster: p2posctl init --cluster ID; or join one: p2posctl join STRING",
			"%s does not exist", path);
	}
	if (!err) {
		review_key(path, cfg, report, &own);
		review_proof(cfg, own, report);
	}
	valid = err == 0 && !(cli_given(c, "strict") && report->warnings);
	/* Behind the verdict: beside a running node the file is checked too. */
	if (!err)
		review_ports(cfg, report);
	r = json_pack("{s:s,s:b,s:o,s:o}", "file", path, "valid", valid, "errors", config_faults(report, true), "warnings",
		config_faults(report, false));
	config_deinit(cfg);
	free(cfg);
	free(report);
	/* --quiet suppresses the result, but not the reasons for a failure. */
	if (!valid && c->quiet && !c->json) {
		config_print_faults(stderr, "ERROR  ", json_object_get(r, "errors"));
		if (cli_given(c, "strict"))
			config_print_faults(stderr, "WARNING", json_object_get(r, "warnings"));
	}
	return out_result(c, r, valid ? CLI_OK : CLI_CONFIG, print_check);
}

int cmd_config_check(struct cli *c)
{
	bool of_node;
	char *path;
	int code = config_locate(c, c->argc ? c->argv[0] : NULL, &path, &of_node);

	if (!code)
		code = check(c, path);
	free(path);
	return code;
}

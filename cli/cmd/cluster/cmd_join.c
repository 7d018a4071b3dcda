/* SPDX-License-Identifier: Apache-2.0 */
/* join: this node's key and configuration out of a join string, or of what a member on the same network
 * segment says; the node then knocks until an admin approves it (p2pos.md section 10). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/admin/discovery.h"
#include "cli/cmd.h"
#include "cli/local/identity.h"
#include "cli/local/secret.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "config/config.h"
#include "config/file.h"
#include "config/key_record.h"
#include "config/proxy.h"
#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/messages/contact.h"
#include "proto/p2pos/tokens.h"

#define APPROVAL_MS  300000 /* the default of --timeout with --wait */
#define WAIT_STEP_MS 250
#define RELOAD_MS    5000
#define FILE_BYTES   4096 /* a larger invitation counts as unreadable */
#define CLOCK_SEC    300 /* so much may clocks differ */
#define REFUSAL_MS   2000 /* an approval consumes the invitation a moment before this node learns of the approval */

static void print_join(struct cli *c, json_t *r)
{
	const char *id = out_text(json_object_get(r, "node"), "peer_id");

	(void)c;
	printf("Cluster   %s\nNode      %s\n", out_text(json_object_get(r, "cluster"), "id"), id);
	if (json_object_get(r, "invitation"))
		printf("Invited   %s\n", out_text(r, "invitation"));
	if (json_object_get(r, "state"))
		printf("State     %s\n", out_text(r, "state"));
	else if (json_is_true(json_object_get(r, "unused")))
		printf("\nThis node is already set up. The join string is not valid now, so it was not used.\n");
	else if (json_object_get(r, "invitation"))
		printf("\nStart the node, then approve it on a member that has the admin key:\n"
			"  p2posctl member approve --invite %s --admin-key @admin.key\n", out_text(r, "invitation"));
	else
		printf("\nStart the node, then approve it on a member that has the admin key:\n"
		"  p2posctl member approve %.20s --admin-key @admin.key\n", id);
}

static int refuse_expired(struct cli *c, const struct join_token *t)
{
	char at[RFC3339_SIZE];

	rfc3339_text(t->expires, at);
	return out_fail(c, CLI_DATAERR, "get a new join string on any member: p2posctl node join-string",
		"the join string expired at %s", at);
}

static bool has_expired(const struct join_token *t)
{
	return t->expires.sec && wall_cmp(t->expires, cli_now()) < 0;
}

static bool is_valid_now(const struct join_token *t)
{
	if (has_expired(t))
		return false;
	return !t->is_invitation || wall_cmp(cli_now(), wall_add_sec(t->invite.from, -CLOCK_SEC)) >= 0;
}

static const char *advise_invitation(const struct join_token *t)
{
	return t->invite.is_non_voting ? "create a new invitation on any member: p2posctl invite --non-voting"
				       : "create a new invitation on any member: p2posctl invite";
}

/* An invitation is short-lived, so a clock that is off is the likelier reason. */
static int refuse_time(struct cli *c, const struct join_token *t)
{
	char made[RFC3339_SIZE], until[RFC3339_SIZE], here[RFC3339_SIZE];
	wall_t now = {cli_now().sec, 0};

	if (!t->is_invitation)
		return refuse_expired(c, t);
	rfc3339_text(t->invite.from, made);
	rfc3339_text(t->expires, until);
	rfc3339_text(now, here);
	if (has_expired(t))
		return out_fail_reason(c, CLI_DATAERR, 0, "expired",
			advise_invitation(t), NULL,
			"the invitation expired at %s; this machine's clock shows %s", until, here);
	return out_fail_reason(c, CLI_TEMPFAIL, 0, "clock", "correct this machine's clock, then join again", NULL,
		"the clocks differ: the invitation was created at %s, but this machine's clock shows %s", made, here);
}

static const char *describe_bad_token(struct bytes text, int err)
{
	text = text_trim(text);
	if (err == P2P_ERR_UNSUPPORTED)
		return "the join string was created by a newer version of p2pos";
	if (!bytes_starts(text, BYTES_LIT(JOIN_PREFIX)))
		return "the join string is invalid: it does not start with " JOIN_PREFIX;
	return "the join string is invalid or damaged: it is incomplete, was changed, or is followed by other text";
}

static int read_token(struct cli *c, const char *where, struct join_token *ret)
{
	struct buf text = BUF_SECRET(JOIN_TEXT_MAX);
	struct bytes word;
	int code = 0, err;

	if (plain_word(bytes_str(where), &word) == 0 && bytes_starts(word, BYTES_LIT(JOIN_PREFIX)))
		code = buf_put(&text, word) ? out_fail(c, CLI_DATAERR, NULL, "the join string is too long") : 0;
	else
		code = secret_read(c, "the join string", where, SECRET_PLAIN, &text);
	if (!code) {
		err = join_token_parse(buf_bytes(&text), ret);
		if (err)
			code = out_fail(c, CLI_DATAERR,
				"copy the whole string, or print it again on any member: p2posctl node join-string",
				"%s", describe_bad_token(buf_bytes(&text), err));
	}
	buf_deinit(&text);
	if (!code && ret->is_invitation)
		secret_warn_if_exposed(c, "the invitation", where);
	return code;
}

/* Adds the entries that are not there; returns how many those were. */
static size_t add_entries(const struct join_token *t, json_t *entries)
{
	size_t before = json_array_size(entries);

	for (size_t i = 0; i < t->bootstrap_count && json_array_size(entries) < CONFIG_BOOTSTRAP_MAX; i++) {
		json_t *entry = json_pack("{s:s,s:s}", "type", t->bootstrap[i][0] == '/' ? "multiaddr" : "dns",
			"address", t->bootstrap[i]);
		size_t at = 0;

		while (at < json_array_size(entries) && !json_equal(json_array_get(entries, at), entry))
			at++;
		if (at == json_array_size(entries))
			json_array_append(entries, entry);
		json_decref(entry);
	}
	return json_array_size(entries) - before;
}

static json_t *parse_tags(const struct invite *i)
{
	struct bytes rest = bytes_str(i->tags);
	json_t *tags = json_object();
	struct metadata_tag tag;

	while (invite_tag_next(&rest, &tag))
		jsontext_set(tags, tag.key, json_stringn((const char *)tag.value.at, tag.value.len));
	return tags;
}

/* The new node is what it was invited for. */
static void add_tags(const struct join_token *t, json_t *config)
{
	json_t *tags = parse_tags(&t->invite);

	if (json_object_size(tags))
		json_object_set_new(config, "node", json_pack("{s:O}", "tags", tags));
	json_decref(tags);
}

static json_t *config_of(const struct join_token *t)
{
	json_t *entries = json_array(), *config;
	char key[KEY_TEXT_SIZE];

	(void)add_entries(t, entries);
	config = json_pack("{s:s,s:s,s:o}", "cluster_id", t->cluster_id, "system_pubkey",
		key_public_text(&t->system, key), "init_connections", entries);
	add_tags(t, config);
	return config;
}

static json_t *read_previous_tags(const struct place *p)
{
	char *path = secret_path(p->dir, PLACE_INVITATION);
	struct buf text = BUF_WITH_MAX(FILE_BYTES);
	struct invite_list l = {0};
	bool is_valid = file_read(path, &text, NULL) == 0 && invite_list_parse(buf_bytes(&text), &l) == 0;
	json_t *tags = is_valid && l.count == 1 ? parse_tags(&l.at[0]) : json_object();

	invite_list_deinit(&l);
	buf_deinit(&text);
	free(path);
	return tags;
}

/* Until it is admitted, a node has the tags of its latest invitation, unless an operator has changed them. */
static void replace_tags(const struct place *p, const struct join_token *t, json_t *config)
{
	json_t *node = json_object_get(config, "node"), *tags = json_object_get(node, "tags");
	json_t *previous = read_previous_tags(p), *next = parse_tags(&t->invite);
	const bool is_unedited = tags ? json_equal(tags, previous) : json_object_size(previous) == 0;

	if (is_unedited && !json_equal(previous, next)) {
		if (node)
			json_object_set(node, "tags", next);
		else
			add_tags(t, config);
	}
	json_decref(previous);
	json_decref(next);
}

/* A node of this cluster already: it learns the addresses that it does not have, and the proxy. */
static int learn(struct cli *c, const struct place *p, const struct join_token *t, json_t *proxy, bool *ret_changed)
{
	json_t *config, *entries, *before;
	int code = place_read_config(c, p, &config);

	*ret_changed = false;
	if (code)
		return code;
	entries = json_object_get(config, "init_connections");
	if (!json_is_array(entries)) {
		entries = json_array();
		json_object_set_new(config, "init_connections", entries);
	}
	before = json_deep_copy(config);
	(void)add_entries(t, entries);
	(void)json_object_update_recursive(config, proxy);
	if (t->is_invitation && !identity_has_had_membership(p))
		replace_tags(p, t, config);
	*ret_changed = !json_equal(config, before);
	json_decref(before);
	if (*ret_changed)
		return place_write_config(c, p, config);
	json_decref(config);
	return place_hand_over_config(c, p);
}

/* Does it make sense to wait on? 0, or the exit code: members refuse its invitation, or, when the time is over,
 * what is missing. */
static int judge_wait(struct cli *c, const struct join_token *t, bool is_over, int64_t *unrefused_at_ms)
{
	json_t *r = NULL;
	char reason[32], why[160];
	const char *state;
	bool refused, nobody, lacks_request, may_be_approved;

	if (rpc_try(c, "invite.status", NULL, 0, &r, reason)) {
		json_decref(r);
		r = json_object(); /* a daemon that does not know invitations */
	}
	state = out_text(r, "state");
	refused = strcmp(state, "-") != 0 && strcmp(state, "taken") != 0 && strcmp(state, "crowded") != 0;
	nobody = json_is_integer(json_object_get(r, "met")) && out_number(r, "met") == 0;
	(void)snprintf(reason, sizeof(reason), "%s", state);
	(void)snprintf(why, sizeof(why), "%s", out_text(r, "text"));
	lacks_request = t->is_invitation && !is_valid_now(t) && json_is_null(json_object_get(r, "id"));
	json_decref(r);
	may_be_approved = lacks_request || strcmp(reason, "used_up") == 0;
	if (!may_be_approved)
		*unrefused_at_ms = cli_clock_ms();
	else if (!is_over && cli_clock_ms() - *unrefused_at_ms < REFUSAL_MS)
		return 0;
	if (lacks_request)
		return refuse_time(c, t);
	if (strcmp(reason, "system_key") == 0)
		return out_fail_reason(c, CLI_DATAERR, 0, reason,
			"add the key that your admin names: sudo p2posctl admin trust add KEY", NULL, "%s", why);
	if (strcmp(reason, "clock") == 0)
		return out_fail_reason(
			c, CLI_TEMPFAIL, 0, reason, "correct this machine's clock, then join again", NULL, "%s", why);
	if (refused)
		return out_fail_reason(c, CLI_DATAERR, 0, reason, advise_invitation(t), NULL, "%s", why);
	if (is_over && nobody)
		return out_fail(c, CLI_UNAVAILABLE,
			"see which addresses were tried and why they failed: p2posctl explain",
			"could not reach any member of the cluster");
	if (is_over)
		return out_fail(c, CLI_TEMPFAIL,
			"approve it on a member: p2posctl member approve ID --admin-key @admin.key",
			"timed out waiting for an admin to approve this node");
	return 0;
}

/* join does not start the daemon, so the operator must learn at once what the wait is for. */
static int wait_for_daemon(struct cli *c, const struct place *p, int64_t ms)
{
	struct buf start = BUF_INIT; /* unbounded */
	json_t *hello = NULL;
	char reason[32];
	int code;

	if (p->is_system)
		(void)buf_put_str(&start, "start it: systemctl enable --now p2posd");
	else
		(void)buf_printf(&start, "start it: p2posd --data-dir '%s'", p->dir);
	c->wait_ms = 0;
	code = rpc_try(c, "rpc.hello", NULL, 0, &hello, reason);
	c->wait_ms = ms;
	if (code == CLI_UNAVAILABLE && ms > 0) {
		out_note(c, "waiting for p2posd, which is not running; in another terminal, %s", buf_cstr(&start));
		code = rpc_try(c, "rpc.hello", NULL, 0, &hello, reason);
	}
	if (code == CLI_UNAVAILABLE)
		out_fail(c, code, buf_cstr(&start), "this node is set up, but cannot ask to join: p2posd is not running");
	json_decref(hello);
	buf_deinit(&start);
	return code == CLI_UNAVAILABLE ? code : 0; /* the next request reports any other error */
}

/* The daemon may have started before its files were changed. `running` is its reply to node.id. */
static bool is_joining_node(const struct place *p, const struct join_token *t, const char *id, const json_t *running)
{
	char fingerprint[CONTACT_GROUPS_SIZE], words[CONTACT_WORDS_SIZE];
	struct peer_id system;

	if (strcmp(out_text(running, "peer_id"), id) != 0)
		return false;
	if (strcmp(out_text(running, "cluster_id"), t->cluster_id) != 0)
		return false;
	key_peer_id(&t->system, &system);
	contact_fingerprint(&system, fingerprint, words);
	return strcmp(out_text(running, "cluster_fingerprint"), fingerprint) == 0 ||
	       key_record_is_replaced(p->dir, &t->system);
}

static int wait_for_restart(struct cli *c, const struct place *p, const struct join_token *t, const char *id, int64_t until)
{
	for (bool has_warned = false;; has_warned = true) {
		json_t *running = NULL;
		bool is_joining;
		int code;

		c->wait_ms = until - cli_clock_ms();
		code = rpc_call(c, "node.id", NULL, 0, &running);
		is_joining = !code && is_joining_node(p, t, id, running);
		json_decref(running);
		if (code || is_joining)
			return code;
		if (cli_clock_ms() >= until)
			return out_fail(c, CLI_TEMPFAIL, NULL,
				"p2posd still runs with another node key or cluster; restart it, and repeat this command");
		if (!has_warned)
			out_note(c, "waiting for p2posd, which runs with another node key or cluster; restart it");
		cli_pause_ms(WAIT_STEP_MS);
	}
}

/* Until the daemon says that it is in; the daemon itself may still have to be started. */
static int wait_for_admission(
	struct cli *c, const struct place *p, const struct join_token *t, int64_t ms, json_t *result)
{
	const char *id = out_text(json_object_get(result, "node"), "peer_id");
	int64_t unrefused_at_ms = cli_clock_ms(), until = unrefused_at_ms + ms;
	int code = wait_for_daemon(c, p, ms);

	while (!code) {
		json_t *health = NULL;
		struct view_error error;
		struct view_health h = {0};
		bool in;

		code = wait_for_restart(c, p, t, id, until);
		if (!code)
			code = rpc_call(c, "node.health", NULL, 0, &health);
		if (!code && view_decode_health(health, &h, &error))
			code = reply_fail(c, "node.health", &error);
		in = !code && h.state != VIEW_NODE_UNCONFIGURED;
		if (in)
			json_object_set_new(result, "state", json_string(h.state_name));
		json_decref(health);
		if (in || code)
			break;
		code = judge_wait(c, t, cli_clock_ms() >= until, &unrefused_at_ms);
		if (!code)
			cli_pause_ms(WAIT_STEP_MS);
	}
	return code;
}

/* A member needs no approval, so `result` gets its state. A running non-member would present a new invitation only on
 * its next connection. Errors are ignored for that reason, and because the daemon has usually not been started yet. */
static void update_running_node(struct cli *c, const struct place *p, const struct join_token *t, const char *id,
	bool must_reload, json_t *result)
{
	json_t *health, *running;
	struct view_error error;
	struct view_health h;

	c->wait_ms = 0;
	health = reply_try(c, "node.health", NULL);
	running = health ? reply_try(c, "node.id", NULL) : NULL;
	if (running && !view_decode_health(health, &h, &error)) {
		if (h.state == VIEW_NODE_UNCONFIGURED && must_reload)
			json_decref(reply_try(c, "config.reload", NULL));
		if (h.state != VIEW_NODE_UNCONFIGURED && is_joining_node(p, t, id, running))
			json_object_set_new(result, "state", json_string(h.state_name));
	}
	json_decref(health);
	json_decref(running);
}

void join_reload_node(struct cli *c, const struct place *p)
{
	char reason[32], *socket = p->is_system || c->socket ? NULL : secret_path(p->dir, "p2posd.sock");
	json_t *reloaded = NULL;

	if (socket)
		c->socket = socket;
	c->wait_ms = 0;
	if (rpc_try(c, "config.reload", NULL, RELOAD_MS, &reloaded, reason) == 0)
		out_note(c, "The running node has reloaded its configuration.");
	else
		out_note(c, "The configuration has changed. If the node is running: p2posctl node reload");
	if (socket)
		c->socket = NULL;
	json_decref(reloaded);
	free(socket);
}

/* This node's own knock, signed with the secret of the invitation, which is not needed any more. */
static int leave_invitation(struct cli *c, const struct place *p, const struct join_token *t, const struct peer_id *node)
{
	char *path = secret_path(p->dir, PLACE_INVITATION);
	struct buf text = BUF_INIT;
	const struct invite *list;
	struct invite i;
	int code;

	invite_copy(&i, &t->invite);
	(void)invite_request_sign(&i, node, (wall_t){cli_now().sec, 0}, &t->secret); /* it is the first */
	list = &i;
	(void)invite_list_print(&text, &list, 1); /* no limit of its own */
	code = secret_write(c, path, buf_bytes(&text));
	if (!code)
		code = place_hand_over(c, p, path);
	invite_deinit(&i);
	buf_deinit(&text);
	free(path);
	return code;
}

/* What is asked for beside the join string. */
struct wishes {
	int64_t wait_ms;   /* for admission; negative: not at all */
	json_t *addresses; /* for the configuration: --listen and --announce */
	json_t *proxy;     /* likewise: --proxy and --proxy-credentials */
	bool is_valid_now; /* otherwise the node is already set up, and the join string is not used */
};

static int write_files(struct cli *c, const struct place *p, const struct join_token *t, const struct wishes *w,
	struct peer_id *ret_id, bool *ret_changed, bool *ret_was_set_up)
{
	struct key_pair node = {0};
	json_t *config;
	int code = identity_check_cluster(c, p, t->cluster_id, &t->system, ret_was_set_up);

	if (!code)
		code = identity_keep_key(c, p, &node);
	key_pair_peer_id(&node, ret_id);
	key_pair_deinit(&node);
	*ret_changed = w->is_valid_now;
	if (code || !w->is_valid_now)
		return code;
	if (!*ret_was_set_up) {
		code = identity_begin_setup(c, p);
		if (code)
			return code;
		config = config_of(t);
		json_object_update(config, w->addresses);
		json_object_update(config, w->proxy);
		code = place_extend_config(c, p, config);
	} else {
		code = learn(c, p, t, w->proxy, ret_changed);
		if (!code)
			code = place_update_addresses(c, p, NULL, ret_changed);
	}
	if (!code && t->is_invitation)
		code = leave_invitation(c, p, t, ret_id);
	return code;
}

/* An expired join string is an error only on a server that still needs it. This check creates nothing. */
static int require_set_up(struct cli *c, const struct join_token *t)
{
	enum node_key_source source;
	struct peer_id id;
	struct place p;
	bool done;
	int code;

	place_init(&p, cli_value(c, "data-dir"));
	code = identity_check_cluster(c, &p, t->cluster_id, &t->system, &done);
	if (!code)
		code = identity_find_peer(c, &p, &id, &source);
	if (!code && (!done || peer_id_is_none(&id)))
		code = refuse_time(c, t);
	place_deinit(&p);
	return code;
}

static int join(struct cli *c, const struct place *p, const struct join_token *t, const struct wishes *w)
{
	char text[PEER_ID_TEXT_SIZE], invitation[INVITE_ID_SIZE], *socket;
	struct peer_id id;
	json_t *result;
	bool changed = false, was_set_up = false;
	int lock = -1, code = place_lock(c, p, &lock);

	if (!code)
		code = write_files(c, p, t, w, &id, &changed, &was_set_up);
	place_unlock(lock);
	if (code)
		return code;
	result = json_pack("{s:b,s:{s:s},s:{s:s},s:{s:s}}", "changed", changed, "node", "peer_id",
		peer_id_text(&id, text), "cluster", "id", t->cluster_id, "files", "config", p->config);
	if (!w->is_valid_now)
		json_object_set_new(result, "unused", json_true());
	else if (t->is_invitation)
		json_object_set_new(result, "invitation", json_string(invite_id(&t->invite.key, invitation)));
	socket = p->is_system ? NULL : secret_path(p->dir, "p2posd.sock");
	if (!c->socket)
		c->socket = socket;
	if (was_set_up && changed)
		join_reload_node(c, p);
	if (was_set_up && w->is_valid_now)
		update_running_node(c, p, t, text, t->is_invitation && !changed, result);
	if (w->wait_ms >= 0)
		code = wait_for_admission(c, p, t, w->wait_ms, result);
	if (c->socket == socket)
		c->socket = NULL;
	free(socket);
	if (code) {
		json_decref(result);
		return code;
	}
	return out_result(c, result, CLI_OK, print_join);
}

/* The errors do not repeat the values, which may contain a password. */
static int check_proxy(struct cli *c, const char *url, const char *file, struct config *cfg)
{
	struct proxy_credentials credentials;
	const char *problem = proxy_parse_url(bytes_str(url), &cfg->proxy.settings);

	if (problem)
		return out_fail(c, CLI_USAGE, NULL, "--proxy %s",
			strchr(url, '@') ? "must not contain a user name or password: write USER:PASSWORD to a file, "
					   "and pass its path with --proxy-credentials"
					 : problem);
	if (!file)
		return 0;
	if (cfg->proxy.settings.kind == PROXY_NONE)
		return out_fail(c, CLI_USAGE, NULL, "--proxy-credentials requires --proxy");
	if (file[0] != '/' || !text_is_utf8(bytes_str(file)) ||
		!text_copy(cfg->proxy.credentials_file, sizeof(cfg->proxy.credentials_file), bytes_str(file)))
		return out_fail(c, CLI_USAGE, NULL, "--proxy-credentials must be the absolute path of a file");
	problem = config_read_proxy_credentials(cfg, &credentials);
	mem_wipe(&credentials, sizeof(credentials));
	return problem ? out_fail(c, CLI_NOINPUT, NULL, "--proxy-credentials: %s", problem) : 0;
}

static int read_proxy(struct cli *c, json_t *config)
{
	const char *url = cli_value(c, "proxy"), *file = cli_value(c, "proxy-credentials");
	struct config *cfg = xcalloc(1, sizeof(*cfg));
	int code = check_proxy(c, url ? url : "", file, cfg);

	if (!code && url)
		json_object_set_new(config, "proxy", json_pack("{s:s,s:s*}", "url", url, "credentials_file", file));
	free(cfg);
	return code;
}

/* Before anything is made. */
static int read_wishes(struct cli *c, struct wishes *w)
{
	int code = read_proxy(c, w->proxy);

	if (code)
		return code;
	if (cli_given(c, "wait")) {
		w->wait_ms = c->has_timeout ? c->timeout_ms : APPROVAL_MS;
		c->timeout_ms = 0; /* it limits the whole wait, and not each call */
	}
	return place_add_addresses(c, w->addresses);
}

int cmd_join(struct cli *c)
{
	struct wishes w = {.wait_ms = -1, .addresses = json_object(), .proxy = json_object()};
	struct join_token t = {0};
	struct place p = {0};
	int code = read_wishes(c, &w);

	if (!code && cli_given(c, "local") == (c->argc == 1))
		code = out_fail(c, CLI_USAGE, "p2posctl join 'p2pos-join://...', or: p2posctl join --local",
			"join needs either a join string or --local");
	if (!code)
		code = cli_given(c, "local") ? discovery_select_cluster(c, &t) : read_token(c, c->argv[0], &t);
	w.is_valid_now = is_valid_now(&t);
	if (!code && !w.is_valid_now)
		code = require_set_up(c, &t);
	if (!code)
		code = place_open(c, &p);
	if (!code)
		code = join(c, &p, &t, &w);
	place_deinit(&p);
	join_token_deinit(&t);
	json_decref(w.addresses);
	json_decref(w.proxy);
	return code;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* config.*: what the operator wants, and what is in force. Secrets never leave. */
#include <stdlib.h>
#include <sys/stat.h>

#include "config/file.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

static json_t *loaded(struct buf *text)
{
	return json_loadb((const char *)text->data, text->len, JSON_DECODE_ANY, NULL);
}

/* Null when there is none; and the path as it is, for others to open. */
static json_t *file_id(const char *path)
{
	char id[CONFIG_FILE_ID_SIZE];
	struct stat st;

	return stat(path, &st) == 0 ? json_string(config_file_id(&st, id)) : json_null();
}

static json_t *file_name(const char *path)
{
	json_t *name = json_string(path);

	return name ? name : shape_text(path); /* in no encoding that JSON has */
}

/* {"file","file_id","key","value"}; `take_value` NULL: there is no such key. */
static struct answer *answer_value(struct call *c, const char *key, json_t *take_value)
{
	if (!take_value)
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL,
			"list all keys: p2posctl config schema", "unknown configuration key %.64s",
			key ? key : "");
	return call_ok(c, json_pack("{s:o, s:o, s:o, s:o}", "file", file_name(call_node(c)->config_path),
				  "file_id", file_id(call_node(c)->config_path), "key", shape_text(key),
				  "value", take_value));
}

/* The value of a dotted key in a document; a new reference, NULL when there is none. */
static json_t *value_at(json_t *doc, const char *key)
{
	json_t *at = doc;

	while (key && key[0]) {
		size_t len = strcspn(key, ".");
		char name[64];

		if (len >= sizeof(name))
			return NULL;
		memcpy(name, key, len);
		name[len] = '\0';
		at = json_object_get(at, name);
		if (!at)
			return NULL;
		key += len + (key[len] == '.');
	}
	return json_incref(at);
}

struct answer *do_CONFIG_GET(struct call *c)
{
	struct buf text = BUF_WITH_MAX(CONFIG_BYTES_MAX), shown = BUF_WITH_MAX(2 * CONFIG_BYTES_MAX);
	const char *key = call_text(c, "key");
	struct answer *answer;
	json_t *doc = NULL;
	int err = file_read(call_node(c)->config_path, &text, NULL);

	if (!err)
		err = config_redact(buf_bytes(&text), &shown);
	if (!err)
		doc = loaded(&shown);
	buf_deinit(&text);
	buf_deinit(&shown);
	if (err == P2P_ERR_CONFIG || (!err && !doc))
		return call_fail(c, RPC_ERR_CONFIG_INVALID, "the configuration file is not valid JSON");
	if (err)
		return call_fail(c, RPC_ERR_NOT_FOUND, "cannot read the configuration file: %s", err_text(err));
	answer = answer_value(c, key, value_at(doc, key));
	json_decref(doc);
	return answer;
}

struct answer *do_CONFIG_EFFECTIVE(struct call *c)
{
	const struct config *cfg = call_node(c)->config;
	const char *key = call_text(c, "key");
	struct buf text = BUF_INIT;
	json_t *value = NULL;
	int err = key ? config_get(cfg, key, &text) : config_write(cfg, CONFIG_HIDE_SECRETS, &text);

	if (!err)
		value = loaded(&text);
	buf_deinit(&text);
	return answer_value(c, key, value);
}

struct answer *do_CONFIG_SCHEMA(struct call *c)
{
	struct buf text = BUF_INIT;
	json_t *schema = NULL;

	if (config_schema(&text) == 0)
		schema = loaded(&text);
	buf_deinit(&text);
	if (!schema)
		return call_fail(c, RPC_ERR_INTERNAL, "cannot parse the schema");
	return call_ok(c, json_pack("{s:o}", "schema", schema));
}

struct answer *do_CONFIG_CHECK(struct call *c)
{
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct config *checked = xcalloc(1, sizeof(*checked));
	const char *text = call_text(c, "text");
	struct answer *answer;
	int err;

	if (text)
		err = config_parse(bytes_str(text), checked, report);
	else
		err = config_load(call_node(c)->config_path, checked, report);
	if (err == P2P_ERR_NOT_FOUND)
		answer = call_fail_with(c, RPC_ERR_NOT_FOUND, NULL,
			"create a cluster: p2posctl init --cluster ID; or join one: p2posctl join STRING",
			"%s does not exist", call_node(c)->config_path);
	else
		answer = call_ok(c, json_pack("{s:b, s:o, s:o}", "valid", err ? 0 : 1, "errors",
					    shape_faults(report, true), "warnings",
					    shape_faults(report, false)));
	if (!err)
		config_deinit(checked);
	free(checked);
	free(report);
	return answer;
}

static json_t *changed_keys(const struct config_change *changes, size_t count, bool needs_restart)
{
	json_t *list = json_array();

	for (size_t i = 0; i < count; i++)
		if (changes[i].needs_restart == needs_restart)
			json_array_append_new(list, json_string(changes[i].path));
	return list;
}

/* Names the first error with its place. A warning is never the reason. */
static struct answer *refuse_config(struct call *c, const struct config_report *r, int err, const char *hint)
{
	const struct config_fault *error = config_first_error(r);
	struct buf text = BUF_INIT;
	struct answer *answer;

	if (error)
		(void)config_fault_text(error, &text); /* no maximum */
	answer = call_fail_with(c, RPC_ERR_CONFIG_INVALID, json_pack("{s:o}", "errors", shape_faults(r, true)), hint,
		"nothing was changed: %s", error ? buf_cstr(&text) : err_text(err));
	buf_deinit(&text);
	return answer;
}

struct answer *do_CONFIG_RELOAD(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct config_change changes[CONFIG_CHANGES_MAX];
	struct answer *answer;
	size_t count = 0;
	int err = n->reload(n->arg, report, changes, &count);

	for (size_t i = 0; !err && i < count; i++)
		call_add_object(c, "", changes[i].path);
	if (err)
		answer = refuse_config(c, report, err, NULL);
	else
		answer = call_ok(c, json_pack("{s:b, s:o, s:o, s:o}", "changed", count > 0 ? 1 : 0,
					    "applied", changed_keys(changes, count, false),
					    "needs_restart", changed_keys(changes, count, true),
					    "warnings", shape_faults(report, false)));
	free(report);
	return answer;
}

/* config.set and config.apply: the file is changed, then read again; what does not hold is undone.
 *
 * The system's service may not write its own file: there p2posctl writes it as root and calls
 * config.reload. Nodes in a directory of their own can be changed over the socket alone. */

#define FILE_MODE 0600 /* of a file that was not there */

static struct answer *refuse_faults(struct call *c, const struct config_report *r, int err)
{
	return refuse_config(c, r, err, "show the allowed values: p2posctl config schema");
}

static struct answer *refuse_write(struct call *c, int err)
{
	if (err == P2P_ERR_DENIED)
		return call_fail_with(c, RPC_ERR_PERMISSION_DENIED, NULL,
			"the service has read-only access to the file, so run: sudo p2posctl config set KEY VALUE",
			"cannot write %s", call_node(c)->config_path);
	return call_fail_with(c, RPC_ERR_STORAGE, NULL, "check whether its file system is full or read-only",
		"cannot write %s: %s", call_node(c)->config_path, err_text(err));
}

/* Writes `after` and reads it; a file that is refused is put back. `report` is empty. */
static struct answer *put(
	struct call *c, struct bytes before, struct bytes after, struct config_report *report, int *lock)
{
	const struct control_node *n = call_node(c);
	struct config_change changes[CONFIG_CHANGES_MAX];
	size_t count = 0;
	int err = file_replace_locked(n->config_path, after, FILE_MODE, lock);

	if (err)
		return refuse_write(c, err);
	err = n->reload(n->arg, report, changes, &count);
	if (err) {
		if (before.len > 0)
			(void)file_replace_locked(n->config_path, before,
				FILE_MODE, lock); /* it was writable a moment ago */
		return refuse_faults(c, report, err);
	}
	return call_ok(
		c, json_pack("{s:b, s:o, s:o, s:o}", "changed", count > 0 ? 1 : 0, "applied",
			   changed_keys(changes, count, false), "needs_restart",
			   changed_keys(changes, count, true), "warnings", shape_faults(report, false)));
}

static struct answer *set_key(struct call *c, int *lock)
{
	struct buf before = BUF_SECRET(CONFIG_BYTES_MAX), after = BUF_SECRET(CONFIG_BYTES_MAX);
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct answer *answer;
	int err = file_read(call_node(c)->config_path, &before, NULL);

	if (!err)
		err = config_set(buf_bytes(&before), call_text(c, "key"),
			bytes_str(call_text(c, "value")), &after, report);
	if (!err) {
		*report = (struct config_report){0};
		answer = put(c, buf_bytes(&before), buf_bytes(&after), report, lock);
	} else if (report->count) {
		answer = refuse_faults(c, report, err);
	} else {
		answer = call_fail(
			c, RPC_ERR_NOT_FOUND, "cannot read the configuration file: %s", err_text(err));
	}
	buf_deinit(&before);
	buf_deinit(&after);
	free(report);
	return answer;
}

static struct answer *apply_text(struct call *c, int *lock)
{
	struct buf before = BUF_SECRET(CONFIG_BYTES_MAX);
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct config *checked = xcalloc(1, sizeof(*checked));
	struct bytes text = bytes_str(call_text(c, "text"));
	struct answer *answer;
	int err = config_parse(text, checked, report);

	if (err) {
		answer = refuse_faults(c, report, err);
	} else {
		config_deinit(checked);
		*report = (struct config_report){0};
		/* Without the old text there is nothing to put back: then only the new one can be.
		 */
		(void)file_read(call_node(c)->config_path, &before, NULL);
		answer = put(c, buf_bytes(&before), text, report, lock);
	}
	free(checked);
	free(report);
	buf_deinit(&before);
	return answer;
}

/* The loop cannot wait for the lock, whose holder may be waiting for config.reload. */
static struct answer *edit_file(struct call *c, struct answer *(*edit)(struct call *c, int *lock))
{
	struct answer *answer;
	int lock;

	if (file_lock(call_node(c)->config_path, 0, &lock))
		return call_fail(c, RPC_ERR_BUSY, "nothing was changed: another process has locked %s",
			call_node(c)->config_path);
	answer = edit(c, &lock);
	file_unlock(lock);
	return answer;
}

static bool has_expected_value(struct call *c)
{
	json_t *value = NULL;
	struct buf text = BUF_INIT;
	bool is_same;

	if (config_get(call_node(c)->config, call_text(c, "key"), &text) == 0)
		value = loaded(&text);
	is_same = json_equal(value, call_param(c, "expect"));
	json_decref(value);
	buf_deinit(&text);
	return is_same;
}

struct answer *do_CONFIG_SET(struct call *c)
{
	if (strlen(call_text(c, "value")) > CONFIG_BYTES_MAX)
		return call_refuse_param(c, "value", "can have at most %d KiB", CONFIG_BYTES_MAX / 1024);
	if (call_text(c, "expect") && !has_expected_value(c))
		return call_fail(c, RPC_ERR_BUSY, "nothing was changed: another command has just changed %.64s",
			call_text(c, "key"));
	return edit_file(c, set_key);
}

struct answer *do_CONFIG_APPLY(struct call *c)
{
	return edit_file(c, apply_text);
}

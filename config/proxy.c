/* SPDX-License-Identifier: Apache-2.0 */
/* proxy.c: the values of the section `proxy`. No error quotes a value, because a wrong one may contain a password. */
#include "config/proxy.h"

#include <sys/stat.h>

#include "config/file.h"
#include "config/keys.h"
#include "proto/base/err.h"

#define CREDENTIALS_BYTES_MAX 1024

static bool refuse(const struct config_key *k, int index, const char *problem, struct config_report *r)
{
	char pointer[CONFIG_POINTER_SIZE];

	config_error(r, key_pointer(k, index, pointer), "%s", problem);
	return false;
}

static json_t *schema_string(const struct config_key *k)
{
	(void)k;
	return json_pack("{s:s}", "type", "string");
}

/* ---- proxy.url and proxy.except; `at` is the struct proxy_settings ---- */

static bool set_url(const struct config_key *k, const json_t *v, void *at, struct config_report *r)
{
	const char *problem;

	if (!json_is_string(v))
		return key_wrong_type(k, -1, "a string", r);
	problem = proxy_parse_url(key_text(v), at);
	return !problem || refuse(k, -1, problem, r);
}

static json_t *get_url(const struct config_key *k, const void *at)
{
	char url[PROXY_URL_SIZE];

	(void)k;
	return key_new_text(proxy_format_url(at, url));
}

const struct key_kind kind_proxy_url = {set_url, get_url, schema_string};

static bool set_exceptions(const struct config_key *k, const json_t *v, void *at, struct config_report *r)
{
	struct proxy_settings *s = at;

	if (!json_is_array(v))
		return key_wrong_type(k, -1, "a list of strings", r);
	memset(s->exceptions, 0, sizeof(s->exceptions));
	s->exception_count = 0;
	for (size_t i = 0; i < json_array_size(v); i++) {
		const char *problem = proxy_add_exception(s, key_text(json_array_get(v, i)));

		if (problem)
			return refuse(k, (int)i, problem, r);
	}
	return true;
}

static json_t *get_exceptions(const struct config_key *k, const void *at)
{
	const struct proxy_settings *s = at;
	json_t *list = json_array();

	(void)k;
	for (size_t i = 0; i < s->exception_count; i++)
		json_array_append_new(list, key_new_text(s->exceptions[i]));
	return list;
}

static json_t *schema_exceptions(const struct config_key *k)
{
	return json_pack("{s:s, s:i, s:o}", "type", "array", "maxItems", (int)k->max, "items", schema_string(k));
}

const struct key_kind kind_proxy_exceptions = {set_exceptions, get_exceptions, schema_exceptions};

/* ---- proxy.credentials_file ---- */

/* The daemon and the updater have different working directories, so the path must be absolute. */
static bool is_path_or_empty(const json_t *v)
{
	struct bytes text = key_text(v);

	return json_is_string(v) && (text.len == 0 || text.at[0] == '/');
}

static bool set_path(const struct config_key *k, const json_t *v, void *at, struct config_report *r)
{
	if (!is_path_or_empty(v))
		return refuse(k, -1, "must be the absolute path of a file that contains USER:PASSWORD", r);
	return kind_text.set(k, v, at, r);
}

static json_t *get_path(const struct config_key *k, const void *at)
{
	return kind_text.get(k, at);
}

const struct key_kind kind_proxy_credentials = {set_path, get_path, schema_string};

static const char *describe_read_error(int err)
{
	if (err == P2P_ERR_NOT_FOUND)
		return "the file does not exist, or is in a directory that the service cannot see, such as /root";
	if (err == P2P_ERR_DENIED)
		return "permission denied: give the file the group p2pos and the mode 0640";
	return "the file is not a regular file of at most 1024 bytes";
}

const char *config_read_proxy_credentials(const struct config *cfg, struct proxy_credentials *ret)
{
	struct buf text = BUF_SECRET(CREDENTIALS_BYTES_MAX);
	const char *problem = NULL;
	struct file_info info;
	int err;

	*ret = (struct proxy_credentials){0};
	if (cfg->proxy.settings.kind == PROXY_NONE || !cfg->proxy.credentials_file[0])
		return NULL;
	err = file_read(cfg->proxy.credentials_file, &text, &info);
	if (err)
		problem = describe_read_error(err);
	else if (info.mode & S_IRWXO)
		problem = "every user has access to the file: give it the group p2pos and the mode 0640";
	else if (proxy_parse_credentials(buf_bytes(&text), ret))
		problem = "the file must contain one line, USER:PASSWORD, with at most 255 bytes for each";
	buf_deinit(&text);
	return problem;
}

/* ---- proxy.hide_addresses ---- */

bool config_check_hiding(const struct config *cfg, struct config_report *r)
{
	const struct proxy_settings *s = &cfg->proxy.settings;
	const struct {
		bool is_violated;
		const char *pointer, *wanted;
	} rules[] = {
		{s->kind == PROXY_NONE || s->server.name[0], "/proxy/url", "a proxy with an IP address"},
		{s->exception_count > 0, "/proxy/except", "empty"},
		{cfg->announce_count > 0, "/announce", "empty"},
		{cfg->discover.mdns, "/discover/mdns", "off"},
		{cfg->port_mapping == PORT_MAPPING_ON, "/port_mapping", "off or auto"},
		{cfg->auto_tls.mode != AUTOTLS_OFF, "/auto_tls/mode", "off"},
		{cfg->http.expose, "/http/expose", "false"},
		{cfg->metrics.expose, "/metrics/expose", "false"},
	};
	bool is_valid = true;

	for (size_t i = 0; s->hides_addresses && i < sizeof(rules) / sizeof(rules[0]); i++) {
		if (!rules[i].is_violated)
			continue;
		config_error(r, rules[i].pointer, "must be %s while proxy.hide_addresses is in effect", rules[i].wanted);
		is_valid = false;
	}
	return is_valid;
}

size_t config_count_listeners(const struct config *cfg)
{
	return cfg->proxy.settings.hides_addresses ? 0 : cfg->listen_count;
}

bool config_has_transport(const struct config *cfg, enum net_transport transport)
{
	for (unsigned i = 0; i < cfg->net.transports.count; i++)
		if (cfg->net.transports.at[i] == transport)
			return true;
	return false;
}

/* ---- redaction ---- */

static bool is_valid_member(const char *name, const json_t *v)
{
	static const struct config_key list = {.path = "proxy.except"};
	struct config_report ignored = {0};
	struct proxy_settings settings = {0};

	if (strcmp(name, "url") == 0)
		return json_is_string(v) && !proxy_parse_url(key_text(v), &settings);
	if (strcmp(name, "hide_addresses") == 0)
		return json_is_boolean(v);
	if (strcmp(name, "except") == 0)
		return set_exceptions(&list, v, &settings, &ignored);
	return strcmp(name, "credentials_file") == 0 && is_path_or_empty(v);
}

void config_json_redact_proxy(json_t *root)
{
	json_t *section = json_object_get(root, "proxy"), *v;
	const char *name;

	if (section && !json_is_object(section)) {
		json_object_set_new(root, "proxy", key_new_text("(set)"));
		return;
	}
	json_object_foreach (section, name, v)
		if (!is_valid_member(name, v))
			json_object_set_new(section, name, key_new_text("(set)"));
}

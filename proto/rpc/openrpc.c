/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/openrpc.h"

#include "proto/rpc/methods.h"
#include "proto/rpc/schema.h"

#define OPENRPC_VERSION "1.3.2"

static json_t *build_param_schema(enum rpc_type type)
{
	switch (type) {
	case RPC_TYPE_TEXT:
	case RPC_TYPE_PEER: return json_pack("{s:s}", "type", "string");
	case RPC_TYPE_ADDR: return json_pack("{s:s}", "$ref", RPC_SCHEMA_REF "Address");
	case RPC_TYPE_TIME: return json_pack("{s:s}", "$ref", RPC_SCHEMA_REF "Time");
	case RPC_TYPE_UINT: return json_pack("{s:s, s:i}", "type", "integer", "minimum", 0);
	case RPC_TYPE_INT: return json_pack("{s:s}", "type", "integer");
	case RPC_TYPE_BOOL: return json_pack("{s:s}", "type", "boolean");
	case RPC_TYPE_TEXTS: return json_pack("{s:s, s:{s:s}}", "type", "array", "items", "type", "string");
	case RPC_TYPE_OBJECT: break;
	}
	return json_pack("{s:s}", "type", "object");
}

static json_t *build_params(const struct rpc_method *m)
{
	json_t *list = json_array();

	for (const struct rpc_param *p = m->params; p->name; p++)
		json_array_append_new(list,
			json_pack("{s:s, s:s, s:b, s:s, s:o}", "name", p->name, "description", p->about, "required",
				p->must, "x-type", rpc_type_name(p->type), "schema", build_param_schema(p->type)));
	return list;
}

static json_t *build_error_refs(const struct rpc_method *m)
{
	json_t *list = json_array();

	for (const int *code = m->errors; *code; code++)
		json_array_append_new(
			list, json_pack("{s:s+}", "$ref", "#/components/errors/", rpc_error_find(*code)->reason));
	return list;
}

static json_t *build_method(const struct rpc_method *m)
{
	const char *about;
	json_t *result = rpc_schema_build_result(m, &about);

	return json_pack("{s:s, s:s, s:s*, s:s, s:s, s:o, s:{s:s, s:o}, s:o}", "name", m->name, "summary", m->about,
		"description", about[0] ? about : NULL, "x-role", rpc_role_name(m->role), "paramStructure", "by-name",
		"params", build_params(m), "result", "name", "result", "schema", result, "errors", build_error_refs(m));
}

static json_t *build_errors(void)
{
	json_t *errors = json_object();
	const struct rpc_error_info *e;

	for (unsigned i = 0; (e = rpc_error_at(i)); i++)
		json_object_set_new(
			errors, e->reason, json_pack("{s:i, s:s}", "code", (int)e->code, "message", e->text));
	return errors;
}

json_t *openrpc_build(void)
{
	json_t *methods = json_array();
	const struct rpc_method *m;

	for (unsigned i = 0; (m = rpc_method_at(i)); i++)
		json_array_append_new(methods, build_method(m));
	return json_pack("{s:s, s:{s:s, s:o, s:s}, s:o, s:{s:o, s:o, s:o}}", "openrpc", OPENRPC_VERSION, "info",
		"title", "p2pos", "version", json_sprintf("%d.0.0", RPC_API), "description",
		"The control socket of p2posd: JSON-RPC 2.0, one document per line.", "methods", methods, "components",
		"schemas", rpc_schema_build_types(), "errors", build_errors(), "x-events", rpc_schema_build_events());
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The list of methods.h as tables. */
#include "proto/rpc/methods.h"

#include <assert.h>
#include <string.h>

#include "proto/base/text.h"

/* A typing slip of more edits than this is no longer recognised. */
#define NAME_SLIP_MAX 4

#define MUST true
#define MAY  false
#define OPEN(...) __VA_ARGS__

/* One array of parameters and one of errors for each method. */
#define P(name_, type_, need_, about_) {#name_, RPC_TYPE_##type_, need_, about_},
#define E(id_)
#define X(id, name, role, about, params, errors)                                           \
	static const struct rpc_param params_of_##id[] = {OPEN params {NULL, RPC_TYPE_TEXT, MAY, NULL}};
RPC_METHOD_LIST(X)
#undef X
#undef P
#undef E

#define P(name_, type_, need_, about_)
#define E(id_) RPC_ERR_##id_,
#define X(id, name, role, about, params, errors)                                           \
	static const int errors_of_##id[] = {OPEN errors 0};
RPC_METHOD_LIST(X)
#undef X
#undef P
#undef E

static const struct rpc_method methods[] = {
#define X(id, name_, role_, about_, params_, errors_)                                     \
	{METHOD_##id, name_, RPC_ROLE_##role_, about_, params_of_##id, errors_of_##id},
	RPC_METHOD_LIST(X)
#undef X
};

_Static_assert(sizeof(methods) / sizeof(methods[0]) == METHOD_COUNT, "one row for each method");

const struct rpc_method *rpc_method_find(const char *name)
{
	for (size_t i = 0; i < METHOD_COUNT; i++)
		if (methods[i].name[0] == name[0] && strcmp(methods[i].name, name) == 0)
			return &methods[i];
	return NULL;
}

const struct rpc_method *rpc_method_at(unsigned index)
{
	return index < METHOD_COUNT ? &methods[index] : NULL;
}

static const enum rpc_method_id for_pages[] = {
	METHOD_RPC_HELLO, METHOD_NODE_STATUS, METHOD_NODE_HEALTH, METHOD_NODE_ID, METHOD_NODE_ADDRESSES, METHOD_NODE_EXPLAIN,
	METHOD_STATUS_LOCAL, METHOD_STATUS_CLUSTER, METHOD_STATUS_NODES, METHOD_MEMBER_LIST, METHOD_MEMBER_GET,
	METHOD_MEMBER_HISTORY, METHOD_MEMBER_PENDING, METHOD_MEMBER_EXPORT, METHOD_MEMBER_EVIDENCE, METHOD_MEMBER_PLAN,
	METHOD_MEMBER_VERIFY, METHOD_PEER_LIST, METHOD_PEER_GET, METHOD_LEASE_LIST, METHOD_LEASE_GET, METHOD_INVITE_LIST,
	METHOD_TIMELINE_GET, METHOD_SERVICE_LIST, METHOD_SERVICE_GET, METHOD_NODE_CHECK, METHOD_CLUSTER_EXPORT,
};

static const enum rpc_method_id for_operators[] = {
	METHOD_NODE_DRAIN, METHOD_NODE_UNDRAIN, METHOD_LEASE_MOVE, METHOD_MEMBER_REJECT, METHOD_INVITE_MAKE,
	METHOD_SERVICE_MOVE, METHOD_SERVICE_PAUSE, METHOD_SERVICE_RESUME, METHOD_LEASE_DISMISS,
	METHOD_SERVICE_STOP, METHOD_SERVICE_START, METHOD_SERVICE_RESTART,
};

static const enum rpc_method_id for_local_page[] = {
	METHOD_MSG_SEND, METHOD_MSG_LIST, METHOD_MSG_TALKS, METHOD_MSG_GET, METHOD_MSG_READ, METHOD_MSG_QUEUE, METHOD_MSG_RETRY,
	METHOD_MSG_DROP, METHOD_FILE_NEW, METHOD_FILE_SEND, METHOD_FILE_LIST, METHOD_FILE_ACCEPT, METHOD_FILE_CANCEL,
	METHOD_MSG_DELETE, METHOD_CONTACT_LIST, METHOD_GROUP_LIST, METHOD_GROUP_CREATE, METHOD_GROUP_ADD,
	METHOD_GROUP_REMOVE, METHOD_GROUP_LEAVE,
	METHOD_CONTACT_FIND, METHOD_CONTACT_INVITE, METHOD_CONTACT_REVOKE, METHOD_CONTACT_REQUESTS,
	METHOD_CONTACT_ACCEPT, METHOD_CONTACT_BLOCK, METHOD_CONTACT_UNBLOCK, METHOD_CONTACT_REMOVE, METHOD_CONTACT_RENAME,
	METHOD_BOOTSTRAP_LIST, METHOD_BOOTSTRAP_ADD, METHOD_BOOTSTRAP_DISABLE,
};

static bool is_among(const enum rpc_method_id *ids, size_t count, const struct rpc_method *m)
{
	for (size_t i = 0; i < count; i++)
		if (ids[i] == m->id)
			return true;
	return false;
}

bool rpc_method_is_for_pages(const struct rpc_method *m)
{
	return is_among(for_pages, sizeof(for_pages) / sizeof(for_pages[0]), m);
}

bool rpc_method_is_for_operators(const struct rpc_method *m)
{
	return is_among(for_operators, sizeof(for_operators) / sizeof(for_operators[0]), m);
}

bool rpc_method_is_for_local_page(const struct rpc_method *m)
{
	return is_among(for_local_page, sizeof(for_local_page) / sizeof(for_local_page[0]), m);
}

/* Programs call these in their normal work, or they change nothing. */
static const enum rpc_method_id unrecorded[] = {
	METHOD_SERVICE_REPORT,
	METHOD_SERVICE_EVIDENCE,
	METHOD_LEASE_TAKE,
	METHOD_LEASE_LEAVE,
	METHOD_LEASE_STORE,
	METHOD_NOTIFY_CLAIM,
	METHOD_INVITE_WATCH,
	METHOD_NODE_RESTARTING,
	METHOD_MEMBER_CONFIRM,
	METHOD_MEMBER_SYNC,
	METHOD_PEER_CONNECT,
	METHOD_PEER_PING,
	METHOD_PEER_PERF,
	METHOD_PEER_IDENTIFY,
	METHOD_PEER_TRACE,
	METHOD_BOOTSTRAP_RUN,
	METHOD_AUTOTLS_TEST,
	METHOD_ASSIST_GET,
	METHOD_HTTP_TOKEN_LIST,
	METHOD_DB_CHECK,
	METHOD_DB_BACKUP,
	METHOD_DEBUG_MEMORY,
	METHOD_DEBUG_STREAMS,
	METHOD_DEBUG_TIMERS,
};

/* Messages, files, contacts and groups are private, whereas every member and reader sees the timeline. */
bool rpc_method_is_operation(const struct rpc_method *m)
{
	switch (m->id) {
#define X(id, name, role, about, params, errors) case METHOD_##id:
		RPC_MESSAGE_METHODS(X) return false;
#undef X
	default:
		return m->role == RPC_ROLE_ADMIN &&
		       !is_among(unrecorded, sizeof(unrecorded) / sizeof(unrecorded[0]), m);
	}
}

const char *rpc_method_nearest(const char *name)
{
	const char *nearest = NULL;
	unsigned best = NAME_SLIP_MAX;

	for (size_t i = 0; i < METHOD_COUNT; i++) {
		unsigned d = text_distance(name, methods[i].name, NAME_SLIP_MAX);

		if (methods[i].role != RPC_ROLE_READER) /* "service.status" must not lead to "service.start" */
			continue;
		if (d < best) {
			best = d;
			nearest = methods[i].name;
		}
	}
	return nearest;
}

const char *rpc_role_name(enum rpc_role role)
{
	switch (role) {
	case RPC_ROLE_NONE:
		return "none";
	case RPC_ROLE_READER:
		return "reader";
	case RPC_ROLE_ADMIN:
		return "admin";
	}
	return "none";
}

static const struct {
	const char *name, *about;
} types[] = {
#define X(id, name, about) {name, about},
	RPC_TYPE_LIST(X)
#undef X
};

const char *rpc_type_name(enum rpc_type type)
{
	assert(type < sizeof(types) / sizeof(types[0]));
	return types[type].name;
}

const char *rpc_type_about(enum rpc_type type)
{
	assert(type < sizeof(types) / sizeof(types[0]));
	return types[type].about;
}

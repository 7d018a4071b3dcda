/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/jsonrpc.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/jsonscan.h"
#include "proto/base/jsontext.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

_Static_assert(RPC_STRING_BYTES_MAX < RPC_LINE_BYTES_MAX, "a line has room for its longest string");
_Static_assert(RPC_LINE_BYTES_MAX <= RPC_ANSWER_BYTES_MAX, "what was asked may come back in the answer");

/* An idle client holds no more than this of what it once needed. */
#define LINES_KEEP_BYTES 4096

#define REPLY_VALUES_MAX (512 * 1024) /* a status of the largest cluster has about 160,000 */

#define SAFE_NUMBER_BYTES 15 /* no number of this length is above 2^53 */

#define MASKED_BYTES_MAX (256 * 1024) /* a longer line is not parsed a second time, so its refusal has no id */

#define VALUE_LIMITS                                                                                                   \
	"integers must be within +-2^53 (an id: signed 64 bits), and strings must not contain \\u0000 or half a "      \
	"surrogate pair"

void rpc_lines_init(struct rpc_lines *l, size_t line_bytes_max)
{
	*l = (struct rpc_lines){.max = line_bytes_max};
}

void rpc_lines_deinit(struct rpc_lines *l)
{
	buf_deinit(&l->held);
}

static void drop_given(struct rpc_lines *l)
{
	buf_drop(&l->held, l->given);
	l->given = 0;
	buf_trim(&l->held, LINES_KEEP_BYTES);
}

void rpc_lines_feed(struct rpc_lines *l, struct bytes in)
{
	drop_given(l);
	/* The buffer has no maximum of its own: the unfinished line in it is within the limit,
	 * or rpc_lines_next() has said otherwise and the stream is over. */
	if (l->held.len <= l->max)
		(void)buf_put(&l->held, in);
}

int rpc_lines_next(struct rpc_lines *l, struct bytes *ret_line)
{
	struct bytes rest = bytes_from(buf_bytes(&l->held), l->given);
	const uint8_t *end = NULL;
	size_t len;

	assert(l->given <= l->held.len && l->searched <= rest.len);
	if (rest.len > l->searched)
		end = memchr(rest.at + l->searched, '\n', rest.len - l->searched);
	if (!end) {
		drop_given(l);
		l->searched = rest.len;
		return rest.len > l->max ? P2P_ERR_TOO_LARGE : 0;
	}
	len = (size_t)(end - rest.at);
	if (len > l->max)
		return P2P_ERR_TOO_LARGE;
	l->given += len + 1;
	l->searched = 0;
	if (len > 0 && rest.at[len - 1] == '\r')
		len--;
	*ret_line = bytes_of(rest.at, len);
	return 1;
}

bool rpc_lines_is_partial(const struct rpc_lines *l)
{
	return l->held.len > l->given;
}

static bool is_batch_text(struct bytes line)
{
	struct bytes text = text_trim(line);

	return text.len > 0 && text.at[0] == '[';
}

/* The scanner knows single objects; a batch is shown to it as the one value of an object. What
 * could slip through that disguise (`[1],"x":2`) is no JSON text and jansson refuses it.
 * If the line is too large or too deep, `ret_why` gets a message that names the limit. */
static bool scan_request(struct bytes line, bool is_batch, const char **ret_why)
{
	static const struct json_limits limits = {
		.bytes_max = RPC_LINE_BYTES_MAX + 16,
		.values_max = RPC_VALUES_MAX,
		.string_max = RPC_STRING_BYTES_MAX,
	};
	struct jsonscan scan;
	size_t used;

	jsonscan_init(&scan, &limits);
	(void)jsonscan_feed(&scan, bytes_str(is_batch ? "{\"\":" : ""), NULL); /* an error sticks */
	(void)jsonscan_feed(&scan, line, &used);
	if (jsonscan_feed(&scan, bytes_str(is_batch ? "}" : ""), NULL) == 0)
		return scan.complete;
	if (scan.values > RPC_VALUES_MAX)
		*ret_why = "a request can have at most 16896 values, and a cluster at most 16384 members";
	else if (scan.string_bytes > RPC_STRING_BYTES_MAX)
		*ret_why = "a string in a request can have at most 1400 KiB";
	else if (scan.depth == RPC_DEPTH_MAX && (line.at[used - 1] == '[' || line.at[used - 1] == '{'))
		*ret_why = "a request can have at most 16 levels of nesting";
	return false;
}

static bool id_is_allowed(const json_t *id)
{
	if (!id || json_is_number(id) || json_is_null(id))
		return true;
	return json_is_string(id) && json_string_length(id) <= RPC_ID_BYTES_MAX;
}

static struct rpc_request request_of(const json_t *doc)
{
	const json_t *version = json_object_get(doc, "jsonrpc");
	const json_t *method = json_object_get(doc, "method");
	const json_t *id = json_object_get(doc, "id");
	struct rpc_request r = {.id = id, .params = json_object_get(doc, "params")};

	if (!id_is_allowed(id))
		r.id = json_null();
	if (!id_is_allowed(id) || !json_is_string(version) || !json_is_string(method) ||
	    strcmp(json_string_value(version), "2.0") != 0) {
		/* Nobody knows whether this was meant as a notification: it is answered. */
		r.id = r.id ? r.id : json_null();
		r.error = RPC_ERR_REQUEST;
		return r;
	}
	r.method = json_string_value(method);
	return r;
}

/* Overwrites the valid JSON that the scanner or jansson rejects: a long number with `true`, and \u0000 and each half of
 * a surrogate pair with another character. Returns whether there was such a half. */
static bool mask_values(char *text)
{
	bool is_quoted = false, has_surrogate = false;

	for (size_t len; *text; text += len ? len : 1) {
		len = is_quoted ? strcspn(text, "\"\\") : strspn(text, "0123456789+-.eE");
		if (!is_quoted && len > SAFE_NUMBER_BYTES) {
			memcpy(memset(text, ' ', len), (char[]){'t', 'r', 'u', 'e'}, 4);
		} else if (text[0] == '\\' && text[1]) {
			bool is_half = text[1] == 'u' && (text[2] | 0x20) == 'd' && text[3] >= '8';

			if (is_half || strncmp(text, "\\u0000", 6) == 0)
				text[2] = 'e';
			has_surrogate |= is_half;
			len = 2;
		}
		is_quoted ^= text[0] == '"';
	}
	return has_surrogate;
}

/* Returns NULL if the line is not JSON, or is beyond a limit that `ret_why` then names. A document with `ret_why` is
 * that of the masked copy, which is good for nothing but the ids. */
static json_t *parse_line(struct bytes line, bool is_batch, bool is_strict, const char **ret_why)
{
	json_error_t error;
	json_t *doc = is_strict ? json_loadb((const char *)line.at, line.len, JSON_REJECT_DUPLICATES, &error) : NULL;
	struct buf masked = BUF_INIT;
	bool has_surrogate;

	if (doc || buf_put(&masked, line) || !masked.len)
		return doc;
	has_surrogate = mask_values((char *)buf_cstr(&masked));
	if (!is_strict && !scan_request(buf_bytes(&masked), is_batch, ret_why))
		goto out;
	if (!is_strict)
		doc = json_loadb((const char *)line.at, line.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
	if (doc)
		goto out;
	if (json_error_code(&error) == json_error_duplicate_key)
		*ret_why = "an object in the request has the same key twice";
	else if (has_surrogate || json_error_code(&error) == json_error_numeric_overflow ||
		 json_error_code(&error) == json_error_null_byte_in_key)
		*ret_why = VALUE_LIMITS;
	if (*ret_why && line.len <= MASKED_BYTES_MAX && !(doc = json_loadb(buf_cstr(&masked), masked.len, 0, NULL)))
		*ret_why = NULL; /* it has a syntax error, too */
out:
	buf_deinit(&masked);
	return doc;
}

/* The scanner itself decides, so that the signed data in a request keeps its rules. */
static bool is_strict_beside_id(json_t *request)
{
	json_t *rest = json_copy(request);
	const char *ignored;
	char *text;
	bool is_strict;

	(void)json_object_del(rest, "id");
	text = json_dumps(rest, JSON_COMPACT);
	is_strict = text && scan_request(bytes_str(text), false, &ignored);
	free(text);
	json_decref(rest);
	return is_strict;
}

int rpc_requests_parse(struct bytes line, struct rpc_requests *ret)
{
	const char *why = NULL;
	bool is_batch = is_batch_text(line), is_strict = scan_request(line, is_batch, &why);
	json_t *all = why ? NULL : parse_line(line, is_batch, is_strict, &why);
	struct rpc_requests r = {.doc = all, .is_batch = is_batch, .count = is_batch ? json_array_size(all) : 1};

	if (!all && !why)
		return P2P_ERR_JSON;
	if (r.count > RPC_BATCH_MAX)
		why = "a batch can have at most 32 requests";
	if (!all || r.count == 0 || r.count > RPC_BATCH_MAX) {
		json_decref(all);
		r = (struct rpc_requests){.doc = json_null(), .count = 1};
	}
	for (size_t i = 0; i < r.count; i++) {
		json_t *doc = r.is_batch ? json_array_get(r.doc, i) : r.doc;

		r.at[i] = request_of(doc);
		if (why || (!is_strict && json_is_object(doc) && !is_strict_beside_id(doc)))
			r.at[i] = (struct rpc_request){.id = r.at[i].id ? r.at[i].id : json_null(),
				.error = RPC_ERR_REQUEST,
				.message = why ? why : VALUE_LIMITS};
	}
	*ret = r;
	return 0;
}

void rpc_requests_deinit(struct rpc_requests *r)
{
	json_decref(r->doc);
	r->doc = NULL;
	r->count = 0;
}

/* Builds the frame that every document has. jansson fails only for want of memory or for
 * text that is no UTF-8; what comes in here has been through one of its own parsers or checks. */
static json_t *framed(void)
{
	json_t *doc = json_object();

	json_object_set_new(doc, "jsonrpc", json_string("2.0"));
	return doc;
}

static void set_id(json_t *doc, const json_t *id)
{
	json_object_set_new(doc, "id", id ? json_deep_copy(id) : json_null());
}

json_t *rpc_answer_result(const json_t *id, json_t *take_result)
{
	json_t *doc = framed();

	assert(json_is_object(take_result));
	set_id(doc, id);
	json_object_set_new(doc, "result", take_result);
	return doc;
}

/* Removes the first bytes of a character that a length limit has cut from the end of a word in another script. */
static json_t *drop_cut_character(const char *text)
{
	struct buf whole = BUF_INIT;
	bool is_cut = false;
	size_t len;
	json_t *s;

	for (struct bytes rest = bytes_str(text); rest.len; rest = bytes_from(rest, len)) {
		const uint32_t c = unicode_decode(rest, &len);

		is_cut = len == 1 && (c >= 0xc2 || (is_cut && c >= 0x80)); /* a first byte, or one that follows it */
		if (!is_cut || !whole.len || whole.data[whole.len - 1] < 0x80)
			(void)buf_put(&whole, bytes_head(rest, len)); /* no maximum */
	}
	s = json_string(buf_cstr(&whole));
	buf_deinit(&whole);
	return s;
}

/* Text that may hold a stranger's bytes: never lets a whole answer fail for one bad byte. */
static json_t *safe_text(const char *text)
{
	json_t *s = json_string(text);
	struct buf escaped = BUF_INIT;

	if (!s)
		s = drop_cut_character(text);
	if (s)
		return s;
	(void)text_escape(&escaped, bytes_str(text), strlen(text));
	s = json_string(buf_cstr(&escaped));
	buf_deinit(&escaped);
	return s;
}

json_t *rpc_answer_error(const json_t *id, int code, const char *message, const char *hint,
			 json_t *take_data)
{
	const struct rpc_error_info *info = rpc_error_find(code);
	json_t *doc = framed(), *error = json_object(), *data = json_object();

	assert(info);
	json_object_set_new(data, "reason", json_string(info->reason));
	json_object_set_new(data, "hint", safe_text(hint ? hint : info->hint));
	if (take_data) {
		json_object_update_missing(data, take_data);
		json_decref(take_data);
	}
	json_object_set_new(error, "code", json_integer(code));
	json_object_set_new(error, "message", safe_text(message ? message : info->text));
	json_object_set_new(error, "data", data);
	set_id(doc, id);
	json_object_set_new(doc, "error", error);
	return doc;
}

json_t *rpc_notification(const char *method, json_t *take_params)
{
	json_t *doc = framed();

	json_object_set_new(doc, "method", json_string(method));
	json_object_set_new(doc, "params", take_params);
	return doc;
}

int rpc_put(struct buf *out, const json_t *doc)
{
	size_t before = out->len;

	if (jsontext_put(out, doc) == 0 && buf_put_u8(out, '\n') == 0)
		return 0;
	buf_truncate(out, before);
	return P2P_ERR_TOO_LARGE;
}

int rpc_put_result(struct buf *out, const json_t *id, struct bytes result)
{
	size_t before = out->len;
	int err = buf_reserve(out, result.len + 64);

	if (!err)
		err = buf_put(out, BYTES_LIT("{\"jsonrpc\":\"2.0\",\"id\":"));
	if (!err)
		err = id ? jsontext_put(out, id) : buf_put(out, BYTES_LIT("null"));
	if (!err)
		err = buf_put(out, BYTES_LIT(",\"result\":"));
	if (!err)
		err = buf_put(out, result);
	if (!err)
		err = buf_put(out, BYTES_LIT("}\n"));
	if (err)
		buf_truncate(out, before);
	return err;
}

json_t *rpc_request_new(long long id, const char *method, json_t *take_params)
{
	json_t *doc = framed();

	json_object_set_new(doc, "id", json_integer(id));
	json_object_set_new(doc, "method", json_string(method));
	if (take_params)
		json_object_set_new(doc, "params", take_params);
	return doc;
}

static const char *text_or(const json_t *value, const char *otherwise)
{
	return json_is_string(value) ? json_string_value(value) : otherwise;
}

static int read_error(json_t *error, struct rpc_reply *r)
{
	const struct rpc_error_info *info;
	json_t *code = json_object_get(error, "code");

	if (!json_is_integer(code))
		return P2P_ERR_PROTOCOL;
	r->kind = RPC_REPLY_ERROR;
	r->code = (long)json_integer_value(code);
	info = rpc_error_find(r->code);
	r->data = json_object_get(error, "data");
	if (!json_is_object(r->data))
		r->data = NULL;
	r->message = text_or(json_object_get(error, "message"), info ? info->text : "unknown error");
	r->reason = text_or(json_object_get(r->data, "reason"), info ? info->reason : "unknown");
	r->hint = text_or(json_object_get(r->data, "hint"), info ? info->hint : "");
	return 0;
}

static int read_reply(json_t *doc, struct rpc_reply *r)
{
	json_t *id = json_object_get(doc, "id"), *error = json_object_get(doc, "error");

	if (strcmp(text_or(json_object_get(doc, "jsonrpc"), ""), "2.0") != 0)
		return P2P_ERR_PROTOCOL;
	r->id = json_is_integer(id) ? json_integer_value(id) : -1;
	r->result = json_object_get(doc, "result");
	r->method = text_or(json_object_get(doc, "method"), NULL);
	r->params = json_object_get(doc, "params");
	if (json_is_object(error))
		return read_error(error, r);
	if (json_is_object(r->result)) {
		r->kind = RPC_REPLY_RESULT;
		return 0;
	}
	if (!r->method || id || !json_is_object(r->params))
		return P2P_ERR_PROTOCOL;
	r->kind = RPC_REPLY_NOTIFICATION;
	return 0;
}

int rpc_reply_parse(struct bytes line, struct rpc_reply *ret)
{
	static const struct json_limits limits = {
		.bytes_max = RPC_ANSWER_BYTES_MAX,
		.values_max = REPLY_VALUES_MAX,
		.string_max = RPC_ANSWER_BYTES_MAX,
	};
	struct rpc_reply r = {.id = -1};
	int err;

	if (jsonscan_text(line, &limits) != 0)
		return P2P_ERR_JSON;
	r.doc = jsontext_parse(line);
	if (!r.doc)
		return P2P_ERR_JSON;
	err = read_reply(r.doc, &r);
	if (err) {
		json_decref(r.doc);
		return err;
	}
	*ret = r;
	return 0;
}

void rpc_reply_deinit(struct rpc_reply *r)
{
	json_decref(r->doc);
	r->doc = NULL;
}

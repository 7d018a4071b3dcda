/* SPDX-License-Identifier: Apache-2.0 */
/* do_autotls.c: the autotls.* methods. */

#include "daemon/certs/api/autotls_status.h"
#include "daemon/api/dispatch.h"
#include "daemon/certs/feature.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"

#define RENEW_MS_MAX (12 * 60000) /* an order times out by itself before this */

/* An empty string becomes null. */
static json_t *shape_optional_text(const char *s)
{
	return *s ? shape_text(s) : json_null();
}

json_t *autotls_json(const struct control_node *n)
{
	struct autotls_status a = {0};
	json_t *steps;

	autotls_get_status(certs_of(n)->autotls, n->config, &a);
	steps = json_array();
	for (int i = 0; i < AUTOTLS_STEPS; i++)
		json_array_append_new(steps,
			json_pack("{s:s, s:s, s:o}", "name", a.steps[i].name, "state", a.steps[i].state, "text",
				shape_optional_text(a.steps[i].text)));
	return json_pack("{s:s, s:o, s:i, s:o, s:o, s:o, s:o, s:I, s:o}", "state", a.state, "domain",
		shape_optional_text(a.domain), "port", (int)n->config->auto_tls.port, "steps", steps, "not_after",
		shape_time(a.not_after), "renew_at", shape_time(a.renew_at), "next_try_at", shape_time(a.next_try),
		"failures", (json_int_t)a.failures, "last_error", shape_optional_text(a.last_error));
}

struct answer *do_AUTOTLS_STATUS(struct call *c)
{
	return call_ok(c, autotls_json(call_node(c)));
}

static void refuse_request(struct ticket *t, int err)
{
	if (err == P2P_ERR_BUSY)
		ticket_fail(t, RPC_ERR_BUSY, "the same request is already in progress");
	else
		ticket_fail_with(t, RPC_ERR_UNSUPPORTED, NULL,
			"enable AutoTLS: p2posctl config set auto_tls.mode on",
			"AutoTLS is disabled on this node");
}

static void on_step(void *arg, unsigned num, const char *step, const char *text)
{
	ticket_progress(arg, num, AUTOTLS_STEPS, step, "%s", text);
}

static void on_end(void *arg, const char *step, const char *why)
{
	struct ticket *t = arg;

	if (step)
		ticket_fail_with(t, RPC_ERR_AUTOTLS_FAILED,
			json_pack("{s:s, s:o}", "step", step, "detail", shape_text(why)), NULL, "%s: %s", step, why);
	else
		ticket_ok(t, autotls_json(ticket_node(t)));
}

struct answer *do_AUTOTLS_RENEW(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct ticket *t;
	struct answer *later = call_later(c, &t);
	int err;

	ticket_limit(t, RENEW_MS_MAX);
	err = autotls_renew(certs_of(n)->autotls, &(struct autotls_observer){t, on_step, on_end});
	if (err)
		refuse_request(t, err);
	return later;
}

static void on_checked(void *arg, const struct autotls_check *checks, size_t count)
{
	json_t *list = json_array();
	bool all = true;

	for (size_t i = 0; i < count; i++) {
		all = all && checks[i].is_good;
		json_array_append_new(list, json_pack("{s:s, s:o, s:b, s:o}", "name", checks[i].name, "subject",
						    shape_text(checks[i].subject), "ok", checks[i].is_good, "answer",
						    shape_optional_text(checks[i].answer)));
	}
	ticket_ok(arg, json_pack("{s:b, s:o}", "ok", all, "checks", list));
}

static struct answer *start_probe(struct call *c, bool names_only)
{
	const struct control_node *n = call_node(c);
	struct ticket *t;
	struct answer *later = call_later(c, &t);
	int err = autotls_probe(certs_of(n)->autotls, names_only, on_checked, t);

	if (err)
		refuse_request(t, err);
	return later;
}

struct answer *do_AUTOTLS_DNS(struct call *c)
{
	return start_probe(c, true);
}

struct answer *do_AUTOTLS_TEST(struct call *c)
{
	return start_probe(c, false);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* findings_proxy.c: decides which failure of the outbound proxy is worth reporting. */
#include "proto/diagnose/findings_parts.h"

#include "proto/proxy/health.h"

static enum cause_id choose_cause(enum proxy_outcome outcome)
{
	switch (outcome) {
	case PROXY_PENDING:
	case PROXY_OPEN: break;
	case PROXY_UNRESOLVED:
	case PROXY_DOWN:
	case PROXY_SILENT:
	case PROXY_MALFORMED: return CAUSE_PROXY_DOWN;
	case PROXY_NEEDS_CREDENTIALS:
	case PROXY_WRONG_CREDENTIALS: return CAUSE_PROXY_AUTH;
	case PROXY_FORBIDDEN: return CAUSE_PROXY_FORBIDS;
	case PROXY_TARGET_FAILED:
	case PROXY_CLOSED:
	case PROXY_NO_DATA:
	case PROXY_TIMED_OUT: return CAUSE_PROXY_NO_TUNNEL;
	}
	return CAUSE_NONE;
}

/* Returns the most specific of `best` and the failures at these addresses. */
static const struct proxy_failure *find_among(
	const struct proxy_health *h, const struct addrs *addrs, const struct proxy_failure *best, mono_t now)
{
	for (size_t i = 0; i < addrs->count; i++) {
		const struct proxy_failure *f;
		struct proxy_target target;
		struct maddr m;

		addr_copy(addrs->list[i], &m);
		if (maddr_split_circuit(&m, NULL, NULL) || proxy_target_from_maddr(&m, &target))
			continue;
		f = proxy_health_find(h, &target, now);
		if (f && (!best || f->result.outcome < best->result.outcome))
			best = f;
	}
	return best;
}

static bool is_missed(const struct core_peer *p)
{
	if (!p->is_member || p->is_self || p->is_drained || p->is_restarting)
		return false;
	return p->conn.klass == CORE_REFUSED || p->conn.is_silent;
}

/* While other connections work, only the addresses of members without a connection matter. */
static const struct proxy_failure *find_failure(
	const struct core *c, const struct proxy_health *h, uint32_t signs, mono_t now)
{
	const struct proxy_failure *best = NULL;
	struct core_peer p;

	for (bool more = core_peer_first(c, now, &p); more; more = core_peer_next(c, now, &p))
		if (is_missed(&p))
			best = find_among(h, p.addrs, best, now);
	if (!best && !(signs & SYMPTOM_CONNECTED))
		best = proxy_health_find_blocking(h, now);
	return best;
}

void findings_check_proxy(
	const struct core *c, const struct core_surroundings *a, uint32_t signs, mono_t now, struct findings *f)
{
	char text[PROXY_RESULT_TEXT_SIZE];
	struct cause_args args = {.q = a->proxy_url, .s = text};
	const struct proxy_failure *failure;
	const struct proxy_result *result;

	if (!a->proxy)
		return;
	result = &a->proxy->general;
	failure = result->outcome == PROXY_PENDING ? find_failure(c, a->proxy, signs, now) : NULL;
	if (failure) {
		result = &failure->result;
		args.a = failure->target;
	}
	if (result->outcome != PROXY_PENDING) {
		(void)proxy_format_result(result, text);
		finding_name(f, choose_cause(result->outcome), signs, &args);
	}
	if (a->txt_skipped)
		finding_name(f, CAUSE_PROXY_NEEDS_DOH, signs, &(struct cause_args){.a = a->txt_skipped});
}

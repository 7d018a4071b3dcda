/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_trace.c: records the history in two rings, so that renewals do not displace the faults. Requests and votes
 * are put into words only when they are printed. */
#include "tests/lib/lease_sim_private.h"

#include <signal.h>

#include "proto/base/mem.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_parts.h"

#define EVENTS_MAX        40   /* all are printed; a further one replaces the oldest */
#define DETAILS_MAX       8192 /* a further one replaces the oldest */
#define LABELS_MAX        32   /* one more fails the test */
#define EXPLAINED_CHANGES 3    /* the last grants and losses, which are printed with their messages */
#define CONTEXT_LINES     16   /* before each of those, and before the failure */
#define EPOCH_MODULUS     1000 /* a chain of voter sets starts at a multiple of it */

enum entry_kind { ENTRY_TEXT, ENTRY_REQUEST, ENTRY_ANSWER };

struct entry {
	enum entry_kind kind;
	uint64_t number; /* orders the entries of both rings */
	int64_t at;
	unsigned node;
	char lease[8]; /* empty if it is not about one lease */
	bool needs_context, is_shown;

	/* Of requests and answers. */
	uint64_t id, token;
	int peer, third; /* the third is a forwarder or a holder; -1 = none */
	int64_t ms;      /* the term, or the time that is left */
	const char *verb;

	char text[160];
};

static struct entry events[EVENTS_MAX], details[DETAILS_MAX];

static struct {
	const struct lease_sim *s; /* NULL while nothing is recorded */
	uint64_t seed, event_count, detail_count;
	bool is_live;
	char violation[SIM_VIOLATION_SIZE];
	const char *labels[LABELS_MAX];
	int64_t values[LABELS_MAX][SIM_NETWORK + 1];
	bool cut[SIM_NODES][SIM_NODES];
} trace;

static const struct CMUnitTest *running_test; /* NULL once it has passed */

/* ---- printing ---- */

static uint64_t find_oldest(uint64_t count, uint64_t size)
{
	return count > size ? count - size : 0;
}

/* Returns NULL if `e` is no answer, or the ring no longer has its request. */
static const struct entry *find_request(const struct entry *e)
{
	if (e->kind != ENTRY_ANSWER)
		return NULL;
	for (uint64_t i = trace.detail_count; i-- > find_oldest(trace.detail_count, DETAILS_MAX);) {
		const struct entry *r = &details[i % DETAILS_MAX];

		if (r->number < e->number && r->kind == ENTRY_REQUEST && r->node == e->node && r->id == e->id)
			return r;
	}
	return NULL;
}

static void print_request(FILE *out, const struct entry *e)
{
	(void)fprintf(out, "  -> n%d  %s %s%s", e->peer, e->verb, e->lease, e->text);
	if (e->token)
		(void)fprintf(out, ", token %llu", (unsigned long long)e->token);
	if (e->ms)
		(void)fprintf(out, ", term %lld ms", (long long)e->ms);
	if (e->third >= 0)
		(void)fprintf(out, ", through n%d", e->third);
}

static void print_answer(FILE *out, const struct entry *e)
{
	const struct entry *r = find_request(e);

	(void)fprintf(out, "  <- n%c  %s%s", r ? '0' + r->peer : '?', e->verb, e->text);
	if (e->third >= 0)
		(void)fprintf(out, " by n%d", e->third);
	if (e->ms)
		(void)fprintf(out, " for %lld ms", (long long)e->ms);
	if (r)
		(void)fprintf(out, " (%s %s%s, after %lld ms)", r->verb, r->lease, r->text,
			(long long)((e->at - r->at) / NS_PER_MS));
}

static void print_entry(FILE *out, const struct entry *e)
{
	(void)fprintf(out, "%9.3f  ", (double)e->at / 1e9);
	if (e->node != SIM_NETWORK)
		(void)fprintf(out, "n%u ", e->node);
	switch (e->kind) {
	case ENTRY_TEXT: (void)fputs(e->text, out); break;
	case ENTRY_REQUEST: print_request(out, e); break;
	case ENTRY_ANSWER: print_answer(out, e); break;
	}
	(void)fputc('\n', out);
}

static bool explains_change(const struct entry *detail, const struct entry *change)
{
	const struct entry *request;

	if (detail->number > change->number || detail->node != change->node)
		return false;
	request = find_request(detail);
	if (request)
		detail = request;
	return !detail->lease[0] || strcmp(detail->lease, change->lease) == 0;
}

/* A `change` of NULL stands for the end of the trace. */
static void select_context(const struct entry *change)
{
	unsigned left = CONTEXT_LINES;

	for (uint64_t i = trace.detail_count; left && i-- > find_oldest(trace.detail_count, DETAILS_MAX);) {
		struct entry *e = &details[i % DETAILS_MAX];

		if (change && !explains_change(e, change))
			continue;
		e->is_shown = true;
		left--;
	}
}

static void print_history(void)
{
	uint64_t event = find_oldest(trace.event_count, EVENTS_MAX);
	unsigned left = EXPLAINED_CHANGES;

	select_context(NULL);
	for (uint64_t i = trace.event_count; left && i-- > event;)
		if (events[i % EVENTS_MAX].needs_context) {
			select_context(&events[i % EVENTS_MAX]);
			left--;
		}
	for (uint64_t i = find_oldest(trace.detail_count, DETAILS_MAX); i < trace.detail_count; i++) {
		const struct entry *e = &details[i % DETAILS_MAX];

		while (event < trace.event_count && events[event % EVENTS_MAX].number < e->number)
			print_entry(stderr, &events[event++ % EVENTS_MAX]);
		if (e->is_shown)
			print_entry(stderr, e);
	}
	while (event < trace.event_count)
		print_entry(stderr, &events[event++ % EVENTS_MAX]);
}

void sim_print_trace(void)
{
	const char *test = running_test ? running_test->name : "'*'";

	if (!trace.s && !trace.violation[0])
		return;
	(void)fflush(stdout);
	(void)fputs("  seconds  last events, with some of the messages (-> request, <- answer)\n", stderr);
	print_history();
	(void)fprintf(stderr, "Failed %s", trace.violation);
	if (!trace.violation[0]) {
		(void)fprintf(stderr, "at %.3f s: the test expects that ", (double)trace.s->now / 1e9);
		for (const char *c = test; *c; c++)
			(void)fputc(*c == '_' ? ' ' : *c, stderr);
	}
	(void)fprintf(stderr, "\nFor every message: LEASE_TRACE=1 SIM_TEST=%s " SEEDS_AGAIN "\n", test,
		SEEDS_AGAIN_OF(trace.seed));
	memset(&trace, 0, sizeof(trace));
}

/* The signal comes from abort() in this thread, which ends the program when the handler returns. */
static void print_on_abort(int signal_number)
{
	(void)signal_number;
	if (trace.s)
		(void)snprintf(trace.violation, sizeof(trace.violation),
			"at %.3f s: the program aborted; its assertion is above the trace", (double)trace.s->now / 1e9);
	sim_print_trace();
}

/* ---- recording ---- */

void sim_start_trace(const struct lease_sim *s, uint64_t seed)
{
	memset(&trace, 0, sizeof(trace));
	trace.s = s;
	trace.seed = seed;
	trace.is_live = getenv("LEASE_TRACE") != NULL;
	/* This replaces the handler of town_new(), which prints only the seed. */
	(void)sigaction(SIGABRT, &(struct sigaction){.sa_handler = print_on_abort, .sa_flags = (int)SA_RESETHAND}, NULL);
}

void sim_end_trace(const struct lease_sim *s)
{
	if (trace.s == s)
		trace.s = NULL;
}

static void record_entry(struct entry *e, bool is_detail)
{
	if (!trace.s)
		return;
	e->number = trace.event_count + trace.detail_count;
	e->at = trace.s->now;
	if (is_detail)
		details[trace.detail_count++ % DETAILS_MAX] = *e;
	else
		events[trace.event_count++ % EVENTS_MAX] = *e;
	if (trace.is_live)
		print_entry(stdout, e);
}

void sim_note(unsigned node, const char *format, ...)
{
	struct entry e = {.node = node};
	va_list args;

	va_start(args, format);
	(void)vsnprintf(e.text, sizeof(e.text), format, args);
	va_end(args);
	record_entry(&e, false);
}

void sim_note_detail(unsigned node, const char *format, ...)
{
	struct entry e = {.node = node, .text = "  "};
	va_list args;

	va_start(args, format);
	(void)vsnprintf(e.text + 2, sizeof(e.text) - 2, format, args);
	va_end(args);
	record_entry(&e, true);
}

void sim_note_violation(struct lease_sim *s, const char *format, ...)
{
	va_list args;
	int len;

	if (s->violation[0])
		return;
	len = snprintf(s->violation, sizeof(s->violation), "at %.3f s: ", (double)s->now / 1e9);
	va_start(args, format);
	(void)vsnprintf(s->violation + len, sizeof(s->violation) - (size_t)len, format, args);
	va_end(args);
	memcpy(trace.violation, s->violation, sizeof(trace.violation));
	sim_end_trace(s);
}

const char *sim_name_nodes(unsigned mask)
{
	static char text[3 * SIM_NODES + 1];
	size_t len = 0;

	for (unsigned i = 0; i < SIM_NODES; i++)
		if (mask >> i & 1)
			len += (size_t)snprintf(text + len, sizeof(text) - len, " n%u", i);
	return len ? text + 1 : "none";
}

/* ---- faults ---- */

/* Returns whether the value has changed. */
static bool update_value(unsigned node, const char *label, int64_t value)
{
	size_t i = 0;

	while (trace.labels[i] && trace.labels[i] != label)
		if (++i == LABELS_MAX) {
			fail_msg("the trace has no room for the label '%s'", label);
			return false;
		}
	trace.labels[i] = label;
	if (trace.values[i][node] == value)
		return false;
	trace.values[i][node] = value;
	return true;
}

void sim_watch_fault(unsigned node, const char *label, bool is_present)
{
	if (update_value(node, label, is_present))
		sim_note(node, "%s: %s", is_present ? "fault" : "repaired", label);
}

void sim_watch_number(unsigned node, const char *label, int64_t value)
{
	if (update_value(node, label, value))
		sim_note(node, "%s: %lld", label, (long long)value);
}

static void watch_links(const struct lease_sim *s)
{
	char text[3 * SIM_NODES * SIM_NODES] = " none";
	size_t len = 0;

	if (memcmp(trace.cut, s->cut, sizeof(trace.cut)) == 0)
		return;
	memcpy(trace.cut, s->cut, sizeof(trace.cut));
	for (unsigned a = 0; a < SIM_NODES; a++)
		for (unsigned b = 0; b < SIM_NODES; b++)
			if (s->cut[a][b] && (a < b || !s->cut[b][a]))
				len += (size_t)snprintf(
					text + len, sizeof(text) - len, " n%u%cn%u", a, s->cut[b][a] ? '-' : '>', b);
	sim_note(SIM_NETWORK, "cut links:%s", text);
}

void sim_trace_faults(const struct lease_sim *s)
{
	for (unsigned i = 0; i < SIM_NODES; i++) {
		const struct sim_node *n = &s->nodes[i];

		sim_watch_fault(i, "frozen", n->is_frozen);
		sim_watch_fault(i, "full disk", n->disk_fails);
		sim_watch_fault(i, "stalled channel", n->stalled_channel != 0);
		sim_watch_number(i, "disk delay in ms", n->disk_delay_ms);
		sim_watch_number(i, "clock offset in ms", n->wall_offset / NS_PER_MS);
	}
	sim_watch_number(SIM_NETWORK, "packet loss in percent", s->loss_percent);
	sim_watch_number(SIM_NETWORK, "network delay in ms", s->delay_ms);
	sim_watch_number(SIM_NETWORK, "round trip in ms", s->round_trip_ms);
	watch_links(s);
}

/* ---- the lease module ---- */

static int find_node(const struct peer_id *id)
{
	return peer_id_is_none(id) ? -1 : town_index_of(trace.s->town, id);
}

/* Parsing each message of the voter set and value protocols a second time would slow the simulations down. */
static void copy_kind(struct entry *e, struct bytes json)
{
	size_t start = strlen("{\"kind\":\"");

	for (size_t i = 0; start + i < json.len && json.at[start + i] != '"' && i < sizeof(e->text) - 1; i++)
		e->text[i] = (char)json.at[start + i];
}

static void trace_request(unsigned node, const struct leases_decision *d)
{
	static const char *const verbs[] = {
		[LEASE_LOOK] = "look at", [LEASE_TAKE] = "take", [LEASE_GIVE] = "give back", [LEASE_MOVE] = "move"};
	struct entry e = {.kind = ENTRY_REQUEST, .node = node, .id = d->id, .peer = find_node(&d->peer), .third = -1};

	if (d->kind == LEASES_ASK) {
		e.verb = d->ask.what == LEASE_TAKE && d->ask.holding ? "renew" : verbs[d->ask.what];
		e.token = d->ask.token;
		e.ms = d->ask.term_ms;
		memcpy(e.lease, d->ask.name, sizeof(e.lease) - 1);
	} else {
		e.verb = d->kind == LEASES_VOTERS_ASK ? "voter set:" : "stored value:";
		copy_kind(&e, d->text);
	}
	if (!peer_id_is_none(&d->ask.to)) {
		e.third = e.peer;
		e.peer = find_node(&d->ask.to);
	}
	record_entry(&e, true);
}

/* The entry belongs to the sender, so that it is printed with the request. */
static void trace_refusal(unsigned voter, const struct leases_decision *d)
{
	sim_note_detail((unsigned)(d->id % SIM_NODES), "is refused by n%u: %s", voter, d->refusal);
}

static void trace_holder(unsigned node, const struct leases_decision *d, const char *verb)
{
	struct entry e = {.node = node, .needs_context = d->kind != LEASES_GIVEN};

	memcpy(e.lease, d->name, sizeof(e.lease) - 1);
	(void)snprintf(e.text, sizeof(e.text), "%s %s, token %llu", verb, d->name, (unsigned long long)d->token);
	record_entry(&e, false);
}

static void trace_voters(unsigned node)
{
	struct leases_status status;
	unsigned mask = 0;

	leases_status(trace.s->nodes[node].leases, &status);
	if (!update_value(node, "epoch", (int64_t)status.epoch))
		return;
	for (unsigned i = 0; i < SIM_NODES; i++)
		mask |= (unsigned)voter_set_has(status.voters, &trace.s->nodes[i].id) << i;
	sim_note_detail(node, "adopts epoch %u with the voters %s", (unsigned)(status.epoch % EPOCH_MODULUS),
		sim_name_nodes(mask));
}

void sim_trace_decision(const struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	if (s != trace.s)
		return;
	if (d->kind == LEASES_ASK || d->kind == LEASES_VOTERS_ASK || d->kind == LEASES_VALUE_ASK)
		trace_request(node, d);
	else if (d->kind == LEASES_TAKEN)
		trace_holder(node, d, "holds");
	else if (d->kind == LEASES_LOST)
		trace_holder(node, d, "loses");
	else if (d->kind == LEASES_GIVEN)
		trace_holder(node, d, "releases");
	else if (d->kind == LEASES_ANSWER && d->refusal)
		trace_refusal(node, d);
	else if (d->kind == LEASES_REFUSED)
		sim_note_detail(node, "waits for %s: %s", d->name, leases_why_text(d->why));
	else if (d->kind == LEASES_STORE_VOTERS)
		trace_voters(node);
}

static bool has_text(struct bytes json, const char *text)
{
	return json.len > 0 && memmem(json.at, json.len, text, strlen(text));
}

void sim_trace_answer(unsigned node, const struct town_request *r, int err, const struct lease_answer *vote)
{
	struct entry e = {.kind = ENTRY_ANSWER, .node = node, .id = r->id, .third = -1, .verb = ""};

	if (!trace.s)
		return;
	if (err) {
		(void)snprintf(e.text, sizeof(e.text), "no answer: %s", err_name(err));
	} else if (vote) {
		e.verb = lease_vote_name(vote->vote);
		e.third = find_node(&vote->holder);
		e.ms = vote->left_ms;
	} else if (r->protocol == TOWN_LEASE_VALUE) {
		copy_kind(&e, r->text);
	} else if (has_text(r->text, "\"ok\":true")) {
		e.verb = "ok";
	} else {
		e.verb = has_text(r->text, "\"ready\":true") ? "ready" : "not ready";
	}
	record_entry(&e, true);
}

/* ---- running tests ---- */

/* cmocka leaves a failing test with longjmp(), and does not tell the teardown. */
static void call_test(void **state)
{
	memset(&trace, 0, sizeof(trace));
	running_test = *state;
	assert_null(running_test->setup_func);
	running_test->test_func(&(void *){running_test->initial_state});
	running_test = NULL;
}

static int finish_test(void **state)
{
	const struct CMUnitTest *test = *state;

	if (running_test)
		sim_print_trace();
	return test->teardown_func ? test->teardown_func(&(void *){test->initial_state}) : 0;
}

int sim_run_test_array(const struct CMUnitTest *tests, size_t count, int (*teardown)(void **state))
{
	struct CMUnitTest *wrapped = xcalloc(count, sizeof(*wrapped));
	int failed;

	for (size_t i = 0; i < count; i++)
		wrapped[i] = (struct CMUnitTest){tests[i].name, call_test, NULL, finish_test, (void *)&tests[i]};
	failed = _cmocka_run_group_tests("tests", wrapped, count, NULL, teardown);
	free(wrapped);
	return failed;
}

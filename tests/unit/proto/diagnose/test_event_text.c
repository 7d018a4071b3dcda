/* SPDX-License-Identifier: Apache-2.0 */
/* The sentences for live events and for rows of the timeline. */
#include "proto/diagnose/event_text.h"

#include "tests/lib/p2ptest.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/p2pos/history.h"

#define WEB1 "12D3KooWA3fePHe8bu9b1kmhSvcRUuePsoD5H4DhFYgCXHyYRZqW"
#define WEB2 "12D3KooWFb5BpwYtWBTAnjUTGV5JCmgvMbTTuCXKXsexKuGw82mm"
#define WEB3 "12D3KooWJLo3jNYrUgUGp4nNEbSiNkM2jQAkF3vmLQwQ4hXRXK1a"

static const char *find_name(const void *arg, const char *id)
{
	(void)arg;
	return strcmp(id, WEB1) == 0 ? "web1" : strcmp(id, WEB2) == 0 ? "web2" : NULL;
}

static const struct event_names names = {find_name, NULL};

/* Single quotes stand for double quotes. */
static json_t *make_live(const char *text)
{
	char *json = xstrdup(text);
	json_t *e;

	for (char *at = json; (at = strchr(at, '\''));)
		*at = '"';
	e = json_loads(json, 0, NULL);
	free(json);
	assert_non_null(e);
	event_add_row_fields(e, json_string_value(json_object_get(e, "type")));
	event_add_sentence(&names, WEB1, e);
	return e;
}

/* web1 has recorded the row, which is about web2. */
static json_t *make_row(const char *what, const char *reason)
{
	struct history_event row = {.kind = HISTORY_PRESENCE, .what = what, .reason = reason, .rtt_ms = -1};
	json_t *e;

	assert_ok(peer_id_parse(bytes_str(WEB2), &row.peer));
	e = history_event_json(&row, false);
	event_add_sentence(&names, WEB1, e);
	return e;
}

static void assert_sentence(json_t *take_event, const char *wanted)
{
	const char *sentence = json_string_value(json_object_get(take_event, "sentence"));

	assert_string_equal(sentence ? sentence : "(none)", wanted);
	json_decref(take_event);
}

static void a_live_event_reads_like_its_row(void **state)
{
	static const struct {
		const char *live, *what, *reason, *wanted;
	} cases[] = {
		{"{'type':'member','state':'online','peer_id':'" WEB2 "'}", "up", NULL, "web2 came online"},
		{"{'type':'drain','state':'drained','peer_id':'" WEB2 "'}", "drained", NULL,
			"web2 was drained by an operator"},
		{"{'type':'lease','action':'taken','lease':'a_b'}", "lease_taken", "a_b", "web1 acquired lease a_b"},
		{"{'type':'lease','action':'refused','lease':'ip','peer_id':'" WEB2 "'}", "lease_refused",
			"ip: " WEB2 " holds it", "web1 is waiting for lease ip: web2 holds it"},
		{"{'type':'lease','action':'moved','lease':'ip','from':'" WEB1 "','peer_id':'" WEB2
		 "','cause':'released','gap_ms':12}",
			"lease_moved", "ip token=2 from=" WEB1 " cause=released gap_ms=12",
			"lease ip moved from web1 to web2: web1 released it, 12 ms without a holder"},
		{"{'type':'service','action':'moved','service':'db','from':'" WEB1 "','to':'" WEB2
		 "','cause':'offline','gap_ms':912}",
			"service_moved", "db token=2 from=" WEB1 " cause=offline gap_ms=912",
			"db moved from web1 to web2: web1 went offline, 0.9 s of downtime"},
		{"{'type':'service','action':'up','service':'db','cause':'stopped','gap_ms':5000}", "service_up",
			"db token=1 cause=stopped gap_ms=5000", "db was stopped by an operator after 5 s of downtime"},
		{"{'type':'job','subject':'a','peer_id':'" WEB2
		 "','outcome':'succeeded','exit_code':0,'duration_ms':2000}",
			"job_run", "a token=1 outcome=succeeded exit_code=0 duration_ms=2000",
			"job a succeeded on web2 after 2 s"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		json_t *live = make_live(cases[i].live), *row = make_row(cases[i].what, cases[i].reason);

		assert_true(json_equal(json_object_get(live, "what"), json_object_get(row, "what")));
		assert_ptr_equal(json_object_get(live, "routine"), json_object_get(row, "routine"));
		assert_sentence(live, cases[i].wanted);
		assert_sentence(row, cases[i].wanted);
	}
}

static void every_row_has_a_sentence(void **state)
{
	char text[HISTORY_TEXT_MAX];

	(void)state;
	assert_sentence(make_row("started", NULL), "web2 started");
	assert_sentence(make_row("started", HISTORY_FIRST_START), "web2 started for the first time");
	assert_sentence(make_row("started", history_unclean_text(4200, text)),
		"web2 started after a power cut or crash, and was down for up to 5 s");
	assert_sentence(
		make_row("service_discarded", "db token=1 commits=1"), "db discarded at least 1 commit on web2");
	assert_sentence(make_row("service_down", "db token=1 cause=unknown"), "db is down");
	assert_sentence(
		make_row("job_run", "a token=1 outcome=unknown"), "job a started on web2, which recorded no result");
	assert_sentence(make_row("job_run", "a token=1 outcome=failed exit_code=3 duration_ms=2000"),
		"job a failed on web2 with exit code 3 after 2 s");
	assert_sentence(make_row("service_split", "db token=1"), "db: service split");
	assert_sentence(make_row("went_far", "lost:" WEB3), "web2 went far: lost: 12D3KooWJLo3..hXRXK1a");
}

static void a_state_counts_the_voters(void **state)
{
	(void)state;
	assert_sentence(make_live("{'type':'state','from':'healthy','to':'degraded','online':4,'members':9,"
				  "'voters_online':1,'voters':3}"),
		"web1 lost quorum: 1 of 3 voters online");
}

static void the_text_of_a_user_is_not_interpreted(void **state)
{
	(void)state;
	assert_sentence(make_row("lease_lost", "%s{peer}_" WEB2), "web1 lost lease %s{peer}_" WEB2);
}

static void refreshes_and_log_lines_have_no_sentence(void **state)
{
	(void)state;
	assert_sentence(make_live("{'type':'service','action':'changed','service':'db'}"), "(none)");
	assert_sentence(make_live("{'type':'log','text':'hello'}"), "(none)");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_live_event_reads_like_its_row),
		cmocka_unit_test(every_row_has_a_sentence),
		cmocka_unit_test(a_state_counts_the_voters),
		cmocka_unit_test(the_text_of_a_user_is_not_interpreted),
		cmocka_unit_test(refreshes_and_log_lines_have_no_sentence),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

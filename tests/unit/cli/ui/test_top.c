/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/overview.h"
#include "cli/ui/risks.h"
#include "cli/ui/top.h"

#include <stdio.h>
#include <string.h>

#include "cli/ui/screen.h"
#include "proto/base/rfc3339.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/replies.h"
#include "tests/lib/verdict_json.h"

#define WEB1 "12D3KooWA3fePHe8bu9b1kmhSvcRUuePsoD5H4DhFYgCXHyYRZqW"
#define WEB2 "12D3KooWFb5BpwYtWBTAnjUTGV5JCmgvMbTTuCXKXsexKuGw82mm"
#define WEB3 "12D3KooWJLo3jNYrUgUGp4nNEbSiNkM2jQAkF3vmLQwQ4hXRXK1a"

static struct top t;
static struct buf out;
static int64_t clock_ms;

static json_t *parse(const char *text)
{
	json_t *v = json_loads(text, 0, NULL);

	assert_non_null(v);
	return v;
}

/* Returns a status in which web2 has this round-trip time, or is offline if it is negative. */
static json_t *status(double rtt_ms)
{
	json_t *s = parse("{\"node\":{\"peer_id\":\"" WEB1 "\",\"name\":\"web1\",\"state\":\"healthy\","
			  "\"state_since\":\"2026-11-20T11:15:00Z\"},"
			  "\"cluster\":{\"id\":\"demo\",\"members\":3,\"online\":3,\"quorum\":2},\"alerts\":[],\"pending\":0,"
			  "\"members\":[{\"peer_id\":\"" WEB1 "\",\"name\":\"web1\",\"state\":\"self\"},"
			  "{\"peer_id\":\"" WEB2 "\",\"name\":\"web2\",\"state\":\"online\",\"last_seen_at\":\"2026-11-20T11:20:25Z\","
			  "\"transport\":\"quic-v1\",\"address\":\"/ip4/203.0.113.12/udp/4100/quic-v1\"},"
			  "{\"peer_id\":\"" WEB3 "\",\"name\":\"web3\",\"state\":\"online\",\"last_seen_at\":\"2026-11-20T11:20:29Z\","
			  "\"rtt_ms\":8.1,\"transport\":\"tcp\",\"address\":\"/ip4/198.51.100.7/tcp/4100\"}]}");
	json_t *web2 = json_array_get(json_object_get(s, "members"), 1);

	(void)replies_complete_status(s);
	if (rtt_ms >= 0) {
		json_object_set_new(web2, "rtt_ms", json_real(rtt_ms));
		return s;
	}
	json_object_set_new(web2, "state", json_string("offline"));
	json_object_set_new(web2, "error", json_string("connect: refused"));
	json_object_set_new(json_object_get(s, "cluster"), "online", json_integer(2));
	json_object_set_new(json_object_get(s, "cluster"), "voters_online", json_integer(2));
	json_object_set_new(s, "pending", json_integer(1));
	json_object_del(s, "forecast"); /* it is that of three online members */
	return replies_complete_status(s);
}

/* Returns a status with `count` members, of which every tenth is offline. */
static json_t *large_status(int count)
{
	json_t *s = status(1), *members = json_array();

	for (int i = 0; i < count; i++) {
		char id[16], name[16];

		(void)snprintf(id, sizeof(id), "id-%03d", i);
		(void)snprintf(name, sizeof(name), "n%03d", i);
		json_array_append_new(members,
			json_pack("{s:s, s:s, s:s, s:f, s:s}", "peer_id", id, "name", name, "state",
				i % 10 == 9 ? "offline" : "online", "rtt_ms", i % 10 == 9 ? 0.0 : 1.0 + i, "last_seen_at",
				"2026-11-20T11:20:25Z"));
	}
	json_object_set_new(s, "members", members);
	return replies_complete_status(s);
}

static void at(const char *time)
{
	assert_ok(rfc3339_parse(bytes_str(time), &t.now));
}

static int set_up(void **state)
{
	(void)state;
	top_init(&t);
	at("2026-11-20T11:20:30Z");
	clock_ms = 1000000;
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	top_deinit(&t);
	buf_deinit(&out);
	return 0;
}

/* The status gets the verdict and the problems that p2posd would add, unless the test has set them. */
static const char *render(int width, int height)
{
	json_t *given = t.status;
	struct canvas c;

	t.status = json_object_get(given, "verdict") ? json_object()
						     : verdict_json(given, json_object_get(t.services, "services"));
	json_object_update(t.status, given);
	canvas_init(&c, width, height);
	top_draw(&t, &c);
	top_replace(&t.status, given);
	buf_reset(&out);
	canvas_text(&c, (struct canvas_caps){.utf8 = true}, &out);
	canvas_deinit(&c);
	return buf_cstr(&out);
}

static void assert_contains(const char *screen, const char *text)
{
	assert_that(strstr(screen, text) != NULL, screen);
}

static void assert_lacks(const char *screen, const char *text)
{
	assert_that(strstr(screen, text) == NULL, screen);
}

/* Checks that the member's row has the selection mark. */
static void assert_selected(const char *name)
{
	const char *screen = render(80, 24), *row = strstr(screen, name);

	assert_that(row && memchr(row, '>', strcspn(row, "\n")), screen);
}

static void lose_web2(void)
{
	for (int i = 0; i < 52; i++, clock_ms += RECENT_SLOT_MS)
		top_take_status(&t, status(i == 30 ? 4.0 : 0.5), clock_ms);
	for (int i = 0; i < 8; i++, clock_ms += RECENT_SLOT_MS)
		top_take_status(&t, status(-1), clock_ms);
	top_replace(&t.explain,
		parse("{\"state\":\"healthy\",\"finding\":\"peer_down\",\"diagnosis\":\"p2posd does not run on " WEB2
		      ": it was stopped or killed, and the host refuses connections to "
		      "/ip4/203.0.113.12/udp/4100/quic-v1\","
		      "\"missing\":[{\"peer_id\":\"" WEB2 "\",\"since\":\"2026-11-20T11:19:50Z\"}],"
		      "\"remedies\":[\"on web2, start p2posd: systemctl start p2posd; find out why it exited: journalctl -u p2posd -n 30\",\"more\"]}"));
	top_replace(&t.leases,
		parse("{\"leases\":[{\"lease\":\"db-primary\",\"holder\":\"" WEB1 "\",\"since\":\"2026-11-20T11:16:02Z\","
		      "\"waiting\":[\"" WEB3 "\"]},{\"lease\":\"web\",\"holder\":\"" WEB3 "\"}]}"));
	top_replace(&t.services,
		parse("{\"services\":[{\"service\":\"web\",\"state\":\"running\",\"level\":\"ok\",\"holder\":\"" WEB3 "\","
		      "\"since\":\"2026-11-20T11:19:51Z\",\"standbys\":1,\"candidates\":[{\"peer_id\":\"" WEB1 "\","
		      "\"state\":\"standby\",\"online\":true}]}]}"));
	(void)replies_complete_leases(json_object_get(t.leases, "leases"));
	(void)replies_complete_services(json_object_get(t.services, "services"));
	top_take_timeline(&t,
		parse("{\"events\":[{\"at\":\"2026-11-12T10:00:00Z\",\"kind\":\"presence\",\"what\":\"started\",\"peer_id\":\"" WEB1
		      "\"},{\"at\":\"2026-11-20T11:00:00Z\",\"kind\":\"snapshot\",\"action\":\"applied\",\"members\":3},"
		      "{\"at\":\"2026-11-20T11:00:09Z\",\"kind\":\"presence\",\"what\":\"up\",\"peer_id\":\"" WEB2 "\"},"
		      "{\"at\":\"2026-11-20T11:15:00Z\",\"kind\":\"state\",\"to\":\"healthy\",\"online\":2,\"members\":3},"
		      "{\"at\":\"2026-11-20T11:16:02Z\",\"kind\":\"presence\",\"what\":\"lease_taken\",\"reason\":\"db-primary\"}]}"));
	top_take_event(&t, parse("{\"time\":\"2026-11-20T11:19:50Z\",\"type\":\"member\",\"state\":\"offline\",\"peer_id\":\"" WEB2
				 "\",\"reason\":\"remote_close\"}"));
	top_take_event(&t, parse("{\"time\":\"2026-11-20T11:19:50Z\",\"type\":\"peer\",\"peer_id\":\"" WEB2 "\"}"));
}

/* After a change of the view, paste the output of this test into the guide. */
static void the_screenshot_in_the_docs_is_current(void **state)
{
	static char page[65536];
	FILE *f = fopen("docs/guides/monitoring.md", "r");
	const char *screen;

	(void)state;
	assert_that(f != NULL, "docs/guides/monitoring.md; run this where the Makefile is");
	page[fread(page, 1, sizeof(page) - 1, f)] = '\0';
	(void)fclose(f);
	lose_web2();
	json_object_update_new(t.status, verdict_json(t.status, json_object_get(t.services, "services")));
	json_object_set_new(t.status, "problems", json_array());
	json_object_set_new(t.status, "forecast",
		json_pack("{s:[{s:s, s:s}, {s:s, s:s}]}", "must_not_fail", "name", "web1", "text",
			"the cluster would lose quorum", "name", "web3", "text", "the cluster would lose quorum"));
	screen = render(80, 24);
	assert_contains(screen, "web2 ");
	if (!strstr(page, screen))
		puts(screen);
	assert_that(strstr(page, screen) != NULL, "docs/guides/monitoring.md has another picture than the one above");
}

static void add_server(json_t *servers, int number, const char *reason, const char *text)
{
	json_array_append_new(servers,
		json_pack("{s:o, s:s, s:s}", "name", json_sprintf("n%d", number), "reason", reason, "text", text));
}

static void servers_that_must_not_fail_are_grouped_and_bounded(void **state)
{
	json_t *servers = json_array(), *s = status(1);

	(void)state;
	json_object_set_new(s, "forecast", json_pack("{s:o}", "must_not_fail", servers));
	json_object_set_new(s, "verdict", json_pack("{s:s, s:s}", "level", "warning", "text", "first"));
	top_take_status(&t, s, clock_ms);
	assert_lacks(render(200, 24), "must not");
	add_server(servers, 300, "unknown_path", "A");
	for (int i = 200; i > 0; i--)
		add_server(servers, i, "no_standby", i % 100 ? "B" : "C");
	assert_contains(render(200, 24), "\nn1, n2, n3 and 195 more must not fail: B; n100 and n200 must not fail: C; "
					 "Unknown whether n300 may fail: A\n");
	add_server(servers, 301, "of_a_later_release", "D");
	assert_contains(render(200, 24), "C; n301 must not fail: D; 1 more server is not safe to lose\n");
}

static void each_problem_is_shown_once_and_notes_apart(void **state)
{
	json_t *s = status(1), *sections, *expected;

	(void)state;
	json_object_set_new(s, "verdict", json_pack("{s:s, s:s}", "level", "warning", "text", "first"));
	json_object_set_new(s, "problems",
		json_pack("[{s:s, s:s, s:b}, {s:s, s:s, s:b}, {s:s, s:s}, {s:s, s:s}]", "text", "first", "remedy", "repair it", "in_verdict", 1,
			"text", "second", "remedy", "repair it", "repeats_remedy", 1, "text", "no spare", "code", "no_tolerance", "text",
			"third", "level", "note"));
	top_take_status(&t, s, clock_ms);
	assert_contains(render(80, 24), "\nfirst\nrepair it\n! second\nnote: third\n\n");

	top_replace(&t.explain, parse("{\"remarks\":[\"fourth\"],\"remedies\":[]}"));
	sections = risks_list_sections(&t);
	expected = parse("{\"notes\":[\"third\",\"fourth\"],\"remedies\":[\"repair it\"],\"problems\":[\"second\"]}");
	assert_true(json_equal(sections, expected));
	json_decref(sections);
	json_decref(expected);
}

static void problems_come_first(void **state)
{
	const char *screen;

	(void)state;
	lose_web2();
	screen = render(80, 24);
	assert_that(strstr(screen, "web2") < strstr(screen, "NODE"), screen);
	assert_contains(screen, "\noffline: web2 for 40 s\n");
	assert_that(strstr(screen, "\nweb2 ") < strstr(screen, "\nweb1 "), screen);
}

static void a_small_screen_shows_problems_and_members(void **state)
{
	(void)state;
	lose_web2();
	assert_string_equal(render(40, 10),
		"demo  at risk  2/3 online, need 2\n"
		"service web is running, but no server ..\n"
		"p2posd does not run on web2: it was st..\n"
		"offline: web2 for 40 s\n"
		"pending join requests: 1\n"
		"NODE    STATE     SEEN     RTT 5 MIN\n"
		"web2    OFFLINE    5 s       - ▁▁▁▅▁x\n"
		"web1    self         -       -\n"
		"web3    online     1 s 8.10 ms ▁▁▁▁▁▁\n"
		"q quit  h help  s sort: trouble  space..\n");
}

static void a_large_screen_has_more_of_each_plot(void **state)
{
	(void)state;
	lose_web2();
	assert_contains(render(200, 60), "\nweb2    OFFLINE    5 s       - ▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▅▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁xxxxxxxx connect: "
			   "refused\n");
}

static void an_unnamed_member_is_shown_by_its_short_id(void **state)
{
	json_t *s = status(0.5), *web3 = json_array_get(json_object_get(s, "members"), 2);

	(void)state;
	json_object_set_new(web3, "name", json_null());
	json_object_set_new(web3, "address", json_string("/ip6/2001:db8::7/tcp/4100"));
	top_take_status(&t, s, clock_ms);
	assert_contains(render(80, 24), "\n12D3KooWJLo3..hXRXK1a online     1 s 8.10 ms");
	assert_contains(render(80, 24), "tcp  [2001:db8::7]:4100\n");
}

/* The footer is drawn at every size, and no size causes a crash. */
static void every_size_works(void **state)
{
	(void)state;
	lose_web2();
	for (int page = TOP_CLUSTER; page <= TOP_HELP; page++)
		for (int width = 1; width < 130; width += 3)
			for (int height = 1; height < 40; height++) {
				t.page = (enum top_page)page;
				assert_contains(render(width, height), "q");
			}
}

static void two_hundred_members_are_scrolled(void **state)
{
	(void)state;
	top_take_status(&t, large_status(200), clock_ms);
	assert_contains(render(80, 24), "NODE 1-14/200");
	assert_contains(render(80, 24), "\nn009"); /* the first offline member */
	assert_lacks(render(80, 24), "\nn000");
	(void)top_handle_key(&t, KEY_END);
	assert_contains(render(80, 24), "NODE 187-200/200");
	assert_selected("n198");
	(void)top_handle_key(&t, KEY_PAGE_UP);
	(void)top_handle_key(&t, KEY_PAGE_UP);
	assert_contains(render(80, 24), "NODE 174-187/200");
	(void)top_handle_key(&t, KEY_HOME);
	assert_selected("n009");
	/* The selection survives the removal of other members. */
	(void)top_handle_key(&t, KEY_DOWN);
	top_take_status(&t, large_status(30), clock_ms + RECENT_SLOT_MS);
	assert_selected("n019");
	top_take_status(&t, large_status(10), clock_ms + RECENT_SLOT_MS);
	assert_lacks(render(80, 24), ">");
}

static void members_are_sorted_as_asked(void **state)
{
	(void)state;
	top_take_status(&t, large_status(30), clock_ms);
	(void)top_handle_key(&t, 's');
	assert_contains(render(80, 24), "ADDRESS\nn000");
	(void)top_handle_key(&t, 's');
	assert_contains(render(80, 24), "ADDRESS\nn028");
	(void)top_handle_key(&t, 's');
	(void)top_handle_key(&t, 's');
	assert_contains(render(80, 24), "ADDRESS\nn009");
}

/* A plot stays with its member when the member's index changes. */
static void a_plot_follows_its_member(void **state)
{
	json_t *without;

	(void)state;
	top_take_status(&t, status(-1), clock_ms);
	without = status(0.5);
	json_array_remove(json_object_get(without, "members"), 0);
	top_take_status(&t, without, clock_ms + (int64_t)RECENT_SLOT_MS * 6);
	assert_int_equal(recent_at(&t.plots[0], t.slot - 6), TOP_RTT_OFFLINE);
	assert_int_equal(recent_at(&t.plots[0], t.slot), 500);
	assert_int_equal(recent_at(&t.plots[1], t.slot - 6), 8100);
	/* Samples older than five minutes are dropped. */
	top_take_status(&t, status(0.5), clock_ms + (int64_t)RECENT_SLOT_MS * 100);
	assert_lacks(render(80, 24), "x");
}

/* The plots include what the daemon measured before the view was opened. */
static void plots_start_with_the_daemons_history(void **state)
{
	(void)state;
	top_take_status(&t, status(0.5), clock_ms);
	top_take_peers(&t, parse("{\"peers\":[{\"peer_id\":\"other\",\"rtt_recent_ms\":[1]},"
				 "{\"peer_id\":\"" WEB2 "\",\"rtt_recent_ms\":[7.5,null,0.2]}]}"));
	assert_int_equal(recent_at(&t.plots[1], t.slot - 3), 0);
	assert_int_equal(recent_at(&t.plots[1], t.slot - 2), 7500);
	assert_int_equal(recent_at(&t.plots[1], t.slot - 1), 0);
	assert_int_equal(recent_at(&t.plots[1], t.slot), 500);
	assert_int_equal(recent_at(&t.plots[0], t.slot), 0);
}

/* Events are hidden during a pause and shown after it. */
static void a_pause_holds_events_back(void **state)
{
	(void)state;
	lose_web2();
	assert_int_equal(top_handle_key(&t, ' '), TOP_NOTHING);
	top_take_event(&t, parse("{\"time\":\"2026-11-20T11:20:00Z\",\"type\":\"alert\",\"text\":\"news\"}"));
	assert_lacks(render(80, 24), "news");
	assert_contains(render(80, 24), "PAUSED");
	assert_int_equal(top_handle_key(&t, ' '), TOP_REFRESH);
	assert_contains(render(80, 24), "RECENT EVENTS\n11:20:00  news\n");
}

static void a_member_is_explained(void **state)
{
	(void)state;
	lose_web2();
	assert_int_equal(top_handle_key(&t, KEY_DOWN), TOP_NOTHING);
	assert_int_equal(top_handle_key(&t, '\r'), TOP_REFRESH);
	assert_string_equal(t.selected, WEB2);
	top_replace(&t.member,
		parse("{\"peer\":{\"peer_id\":\"" WEB2 "\",\"lines\":[\"" WEB2 " is offline\",\"  for a reason\"]}}"));
	assert_contains(render(80, 24), "\nweb2\n" WEB2 "\n");
	assert_contains(render(80, 24), "\nweb2 is offline\n  for a reason\n");
	assert_lacks(render(80, 24), "db-primary");
	/* The next member has no details until its own response arrives. */
	assert_int_equal(top_handle_key(&t, KEY_DOWN), TOP_REFRESH);
	assert_lacks(render(80, 24), "for a reason");
	assert_int_equal(top_handle_key(&t, KEY_ESCAPE), TOP_NOTHING);
	assert_contains(render(80, 24), "db-primary");
	assert_int_equal(top_handle_key(&t, 'q'), TOP_QUIT);
}

static void a_removed_member_is_reported(void **state)
{
	(void)state;
	top_take_status(&t, large_status(20), clock_ms);
	(void)top_handle_key(&t, '\r');
	assert_contains(render(80, 24), "\nn009\nid-009\n");
	top_take_status(&t, large_status(5), clock_ms);
	assert_contains(render(80, 24), "\nid-009\nis no longer a member\n");
}

/* A lease without a holder must not be among the rows that are omitted. */
static void leases_without_a_holder_come_first(void **state)
{
	json_t *leases = json_array();

	(void)state;
	top_take_status(&t, status(0.5), clock_ms);
	for (int i = 0; i < 9; i++) {
		char name[16];

		(void)snprintf(name, sizeof(name), "l%d", i);
		json_array_append_new(leases, json_pack("{s:s, s:s?, s:s?}", "lease", name, "holder", i < 8 ? WEB2 : NULL,
			"reason", i < 8 ? NULL : "too few answer"));
	}
	top_replace(&t.leases, json_pack("{s:o}", "leases", replies_complete_leases(leases)));
	assert_contains(render(80, 24), "\nLEASE 3/9  STATE      HOLDER  STANDBYS  SINCE\n"
			  "l8         NO HOLDER  -       none      -      too few answer\nl0         held       web2");
	assert_lacks(render(80, 24), "l3 ");
}

static void a_daemon_error_is_shown_above_the_stale_data(void **state)
{
	(void)state;
	lose_web2();
	(void)snprintf(t.daemon_error, sizeof(t.daemon_error), "p2posd has been down for 4 s");
	assert_contains(render(80, 24), "demo  unknown ");
	assert_contains(render(80, 24), "\np2posd has been down for 4 s\n\nSERVICE");
}

static void stale_data_is_replaced_by_its_age_unless_the_view_is_paused(void **state)
{
	(void)state;
	lose_web2();
	assert_contains(render(80, 24), "online");
	t.is_stale = true;
	t.age_ms = 240000;
	assert_contains(render(80, 24), "demo  unknown  last update 4 min ago");
	assert_lacks(render(80, 24), "online");
	assert_lacks(render(80, 24), "running");
	top_handle_key(&t, ' ');
	assert_contains(render(80, 24), "demo  unknown  last update 4 min ago");
	assert_contains(render(80, 24), "\nSERVICE");
}

static void untrusted_text_is_escaped(void **state)
{
	(void)state;
	lose_web2();
	top_take_event(&t, parse("{\"time\":\"2026-11-20T11:20:00Z\",\"type\":\"alert\",\"text\":\"\\u001b[2Jgone\\n\\u0007\"}"));
	assert_contains(render(80, 24), "11:20:00  ?[2Jgone??\n");
}

static void events_call_a_node_by_its_name(void **state)
{
	(void)state;
	top_take_status(&t, parse("{\"node\":{\"peer_id\":\"" WEB1 "\",\"name\":\"web1\"},\"members\":[]}"), clock_ms);
	top_take_event(&t, parse("{\"type\":\"member\",\"state\":\"online\",\"peer_id\":\"" WEB1 "\"}"));
	top_take_event(&t, parse("{\"type\":\"pending\",\"peer_id\":\"" WEB2 "\",\"name\":\"web2\"}"));
	top_take_event(&t, parse("{\"type\":\"pending\",\"peer_id\":\"" WEB3 "\",\"name\":null}"));
	assert_contains(render(80, 24), " 12D3KooWJLo3..hXRXK1a requests to join\n");
	assert_contains(render(80, 24), " web2 requests to join\n");
	assert_contains(render(80, 24), " web1 came online\n");
}

static void a_failover_is_a_sentence_live_and_in_the_history(void **state)
{
	(void)state;
	top_take_status(&t, status(0.5), clock_ms);
	top_take_event(&t, parse("{\"kind\":\"presence\",\"what\":\"service_moved\",\"subject\":\"db\",\"peer_id\":\"" WEB2
				 "\",\"previous\":\"" WEB1 "\",\"cause\":\"offline\",\"gap_ms\":912}"));
	top_take_event(&t, parse("{\"type\":\"service\",\"action\":\"changed\",\"service\":\"db\"}"));
	top_take_event(&t, parse("{\"type\":\"service\",\"action\":\"moved\",\"service\":\"db\",\"from\":\"" WEB2
				 "\",\"to\":\"" WEB3 "\",\"cause\":\"drained\",\"gap_ms\":12}"));
	assert_contains(render(100, 24), " db moved from web1 to web2: web1 went offline, 0.9 s of downtime\n");
	assert_contains(render(100, 24),
		" db moved from web2 to web3: web2 was drained or shut down, 12 ms of downtime\n");
	top_take_event(&t, parse("{\"type\":\"lease\",\"action\":\"moved\",\"lease\":\"ip\",\"from\":\"" WEB2
				 "\",\"peer_id\":\"" WEB3 "\",\"cause\":\"released\",\"gap_ms\":12}"));
	assert_contains(render(100, 24), " ip moved from web2 to web3: web2 released it, 12 ms without a holder\n");
	assert_lacks(render(100, 24), "changed");
	top_take_event(&t, parse("{\"type\":\"lease\",\"action\":\"moved\",\"lease\":\"ip\",\"from\":\"" WEB2
				 "\",\"peer_id\":\"" WEB3 "\",\"cause\":\"expired\"}"));
	top_take_event(&t, parse("{\"kind\":\"presence\",\"what\":\"lease_no_holder\",\"subject\":\"ip\"}"));
	assert_contains(render(100, 24), " lease ip moved from web2 to web3: it expired on web2\n");
	assert_contains(render(100, 24), " lease ip has no holder\n");
}

static void a_name_is_not_repeated(void **state)
{
	static const struct {
		const char *text, *wanted;
	} rows[] = {
		{"web2 (" WEB2 ") is offline", "web2 is offline"},
		{"(" WEB2 ") is offline", "(web2) is offline"},
		{"web3 (" WEB2 ") is offline", "web3 (web2) is offline"},
		{"web2 (" WEB2 ", away)", "web2 (web2, away)"},
		{WEB2, "web2"},
	};

	(void)state;
	top_take_status(&t, status(0.5), clock_ms);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		buf_reset(&out);
		top_put_sentence(&t, rows[i].text, &out);
		assert_string_equal(buf_cstr(&out), rows[i].wanted);
	}
}

static void a_service_in_an_outage_is_down_during_its_next_start(void **state)
{
	json_t *service = parse("{\"state\":\"starting\",\"level\":\"critical\",\"outage\":{\"down_ms\":12000}}");

	(void)state;
	top_take_status(&t, status(0.5), clock_ms);
	top_replace(&t.services, json_pack("{s:o}", "services", replies_complete_services(json_pack("[o]", service))));
	assert_contains(render(80, 24), "\nweb      DOWN ");
	json_object_del(service, "paused");
	assert_contains(render(120, 24), "field 'paused' is missing");
}

static void malformed_responses_are_tolerated(void **state)
{
	(void)state;
	top_take_status(&t, parse("{}"), clock_ms);
	for (int key = 0; key < KEY_OTHER; key++)
		if (top_handle_key(&t, key) != TOP_QUIT)
			assert_contains(render(80, 24), "q quit");
	top_take_status(&t, parse("{\"members\":[7,{},{\"peer_id\":3,\"rtt_ms\":-5,\"address\":\"/ip4\"}],\"alerts\":3}"), clock_ms);
	top_replace(&t.explain, parse("{\"missing\":[{}],\"remedies\":[1]}"));
	top_replace(&t.leases, parse("{\"leases\":[{}]}"));
	top_take_timeline(&t, parse("{}"));
	top_take_event(&t, parse("{\"time\":\"soon\",\"type\":\"lease\"}"));
	t.page = TOP_CLUSTER;
	assert_contains(render(80, 24), "q quit");
}

static void the_sentence_of_the_daemon_is_shown_unchanged(void **state)
{
	(void)state;
	top_take_status(&t, status(0.5), clock_ms);
	top_take_event(&t, parse("{\"type\":\"later\",\"sentence\":\"lease a_" WEB2 " is new\"}"));
	assert_contains(render(120, 24), " lease a_" WEB2 " is new\n");
}

#define RUN "\"type\":\"job\",\"subject\":\"backup\",\"peer_id\":\"" WEB1 "\",\"duration_ms\":5"

static void routine_events_do_not_push_out_a_failure(void **state)
{
	static const char *const routine[] = {"{" RUN ",\"outcome\":\"succeeded\",\"exit_code\":0}",
		"{\"type\":\"lease\",\"action\":\"taken\",\"lease\":\"lock\"}", "{\"type\":\"msg.received\"}"};
	json_t *selected;

	(void)state;
	top_take_event(&t, parse("{" RUN ",\"outcome\":\"failed\",\"exit_code\":3}"));
	for (int i = 0; i < 3 * TOP_EVENTS_MAX; i++)
		top_take_event(&t, parse(routine[i % 3]));
	assert_contains(render(80, 24), "job backup failed");
	assert_contains(render(80, 24), "acquired lease lock");
	selected = top_select_events(&t, NULL, 4, SIZE_MAX);
	assert_int_equal(json_array_size(selected), 4);
	assert_string_equal(json_string_value(json_object_get(json_array_get(selected, 3), "outcome")), "failed");
	json_decref(selected);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_screenshot_in_the_docs_is_current, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_sentence_of_the_daemon_is_shown_unchanged, set_up, tear_down),
		cmocka_unit_test_setup_teardown(routine_events_do_not_push_out_a_failure, set_up, tear_down),
		cmocka_unit_test_setup_teardown(problems_come_first, set_up, tear_down),
		cmocka_unit_test_setup_teardown(servers_that_must_not_fail_are_grouped_and_bounded, set_up, tear_down),
		cmocka_unit_test_setup_teardown(each_problem_is_shown_once_and_notes_apart, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_small_screen_shows_problems_and_members, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_large_screen_has_more_of_each_plot, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_unnamed_member_is_shown_by_its_short_id, set_up, tear_down),
		cmocka_unit_test_setup_teardown(every_size_works, set_up, tear_down),
		cmocka_unit_test_setup_teardown(two_hundred_members_are_scrolled, set_up, tear_down),
		cmocka_unit_test_setup_teardown(members_are_sorted_as_asked, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_plot_follows_its_member, set_up, tear_down),
		cmocka_unit_test_setup_teardown(plots_start_with_the_daemons_history, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_pause_holds_events_back, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_member_is_explained, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_removed_member_is_reported, set_up, tear_down),
		cmocka_unit_test_setup_teardown(leases_without_a_holder_come_first, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			stale_data_is_replaced_by_its_age_unless_the_view_is_paused, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_daemon_error_is_shown_above_the_stale_data, set_up, tear_down),
		cmocka_unit_test_setup_teardown(untrusted_text_is_escaped, set_up, tear_down),
		cmocka_unit_test_setup_teardown(events_call_a_node_by_its_name, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_failover_is_a_sentence_live_and_in_the_history, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_name_is_not_repeated, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			a_service_in_an_outage_is_down_during_its_next_start, set_up, tear_down),
		cmocka_unit_test_setup_teardown(malformed_responses_are_tolerated, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

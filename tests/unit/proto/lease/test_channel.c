/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "proto/base/err.h"
#include "proto/lease/channel.h"

#define CONN 7

static struct channels *cs;

static int setup(void **state)
{
	(void)state;
	cs = channels_new();
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	channels_free(cs);
	return 0;
}

static mono_t at(int64_t ms)
{
	return mono_add_ms((mono_t){NS_PER_SEC}, ms);
}

static void send_at(uint64_t id, const char *name, int64_t ms)
{
	channels_send(cs, &(struct channel_request){CONN, id, CHANNEL_LEASE, name, bytes_str(name)}, at(ms));
}

static struct channel_decision pull(enum channel_action action, const char *text)
{
	struct channel_decision d;

	assert_true(channels_next(cs, &d));
	assert_int_equal(d.action, action);
	assert_true(bytes_eq(d.text, bytes_str(text)));
	return d;
}

static void expect_done(uint64_t id, int err, const char *text)
{
	struct channel_decision d = pull(CHANNEL_DONE, text);

	assert_int_equal(d.id, id);
	assert_int_equal(d.err, err);
}

static void expect_nothing(void)
{
	struct channel_decision d;

	assert_false(channels_next(cs, &d));
}

/* Sends the requests 11 and 12 at time 0. */
static uint64_t open_with_two_requests(void)
{
	uint64_t channel;

	send_at(11, "a", 0);
	send_at(12, "b", 0);
	channel = pull(CHANNEL_OPEN, "").channel;
	assert_int_equal(pull(CHANNEL_WRITE, "1 l a\n2 l b\n").channel, channel);
	expect_nothing();
	return channel;
}

static void requests_share_a_write_and_answers_come_in_any_order(void **state)
{
	uint64_t channel = open_with_two_requests();

	(void)state;
	channels_received(cs, channel, BYTES_LIT("1 v other kind\n9 l unknown\n2 l ye"), at(1));
	expect_nothing();
	assert_false(channels_are_idle(cs));
	channels_received(cs, channel, BYTES_LIT("s\n2 l twice\n1 l \n"), at(2));
	expect_done(12, 0, "yes");
	expect_done(11, P2P_ERR_RESET, "");
	assert_true(channels_are_idle(cs));

	assert_int_equal(channels_deadline(cs).ns, at(CHANNEL_IDLE_MS).ns);
	channels_tick(cs, at(CHANNEL_IDLE_MS));
	pull(CHANNEL_CLOSE, "");
	assert_true(mono_is_never(channels_deadline(cs)));
}

static void each_request_has_its_own_timeout(void **state)
{
	uint64_t channel = open_with_two_requests();

	(void)state;
	send_at(13, "c", 1000);
	pull(CHANNEL_WRITE, "3 l c\n");
	assert_int_equal(channels_deadline(cs).ns, at(CHANNEL_ANSWER_MS).ns);
	channels_tick(cs, at(CHANNEL_ANSWER_MS));
	expect_done(11, P2P_ERR_TIMEOUT, "");
	expect_done(12, P2P_ERR_TIMEOUT, "");
	channels_received(cs, channel, BYTES_LIT("1 l late\n3 l yes\n"), at(CHANNEL_ANSWER_MS + 1));
	expect_done(13, 0, "yes");
	expect_nothing();
}

static void a_repeated_request_leaves_a_silent_channel(void **state)
{
	uint64_t first = open_with_two_requests(), second;

	(void)state;
	send_at(13, "a", 50);
	second = pull(CHANNEL_OPEN, "").channel;
	assert_int_equal(pull(CHANNEL_WRITE, "1 l a\n").channel, second);
	send_at(14, "a", 100); /* CHANNEL_STREAMS_MAX */
	assert_int_equal(pull(CHANNEL_WRITE, "2 l a\n").channel, second);

	channels_received(cs, first, BYTES_LIT("1 l x\n2 l y\n"), at(110));
	expect_done(11, 0, "x");
	expect_done(12, 0, "y");
	assert_int_equal(pull(CHANNEL_CLOSE, "").channel, first);
	channels_received(cs, second, BYTES_LIT("2 l z\n"), at(120));
	expect_done(14, 0, "z");
	send_at(15, "a", 200); /* request 13 is slow, but the channel works */
	assert_int_equal(pull(CHANNEL_WRITE, "3 l a\n").channel, second);
}

static void the_request_after_a_refusal_opens_a_new_channel(void **state)
{
	uint64_t refused = open_with_two_requests(), channel;

	(void)state;
	channels_closed(cs, refused, P2P_ERR_UNSUPPORTED);
	pull(CHANNEL_CLOSE, "");
	expect_done(11, P2P_ERR_UNSUPPORTED, "");
	expect_done(12, P2P_ERR_UNSUPPORTED, "");
	send_at(13, "c", 1);
	channel = pull(CHANNEL_OPEN, "").channel;
	assert_int_not_equal(channel, refused);
	assert_int_equal(pull(CHANNEL_WRITE, "1 l c\n").channel, channel);
}

static void a_broken_channel_fails_its_requests_and_repeats_none(void **state)
{
	static const char *const bad[] = {"\n", "1\n", "1 l\n", " l x\n", "1 x y\n", "1 ll y\n", "4294967297 l x\n", NULL};

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		uint64_t channel = open_with_two_requests();

		if (bad[i])
			channels_received(cs, channel, bytes_str(bad[i]), at(1));
		else
			channels_closed(cs, channel, P2P_ERR_RESET);
		pull(CHANNEL_CLOSE, "");
		expect_done(11, bad[i] ? P2P_ERR_PROTOCOL : P2P_ERR_RESET, "");
		expect_done(12, bad[i] ? P2P_ERR_PROTOCOL : P2P_ERR_RESET, "");
		expect_nothing();
	}
}

static void frames_and_unanswered_requests_are_limited(void **state)
{
	static const uint8_t large[CHANNEL_FRAME_BYTES_MAX];
	uint64_t channel = open_with_two_requests();
	struct channel_decision d;

	(void)state;
	channels_send(cs, &(struct channel_request){CONN, 13, CHANNEL_VALUE, "", bytes_of(large, sizeof(large))}, at(0));
	expect_done(13, P2P_ERR_TOO_LARGE, "");
	for (uint64_t count = 3; count <= CHANNEL_REQUESTS_MAX + 1; count++)
		send_at(count, "c", 0);
	assert_true(channels_next(cs, &d) && d.action == CHANNEL_WRITE);
	expect_done(CHANNEL_REQUESTS_MAX + 1, P2P_ERR_FULL, "");

	channels_received(cs, channel, bytes_of(large, sizeof(large)), at(1));
	expect_nothing();
	channels_received(cs, channel, BYTES_LIT("x"), at(1));
	pull(CHANNEL_CLOSE, "");
	expect_done(11, P2P_ERR_TOO_LARGE, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(requests_share_a_write_and_answers_come_in_any_order, setup, teardown),
		cmocka_unit_test_setup_teardown(each_request_has_its_own_timeout, setup, teardown),
		cmocka_unit_test_setup_teardown(a_repeated_request_leaves_a_silent_channel, setup, teardown),
		cmocka_unit_test_setup_teardown(the_request_after_a_refusal_opens_a_new_channel, setup, teardown),
		cmocka_unit_test_setup_teardown(a_broken_channel_fails_its_requests_and_repeats_none, setup, teardown),
		cmocka_unit_test_setup_teardown(frames_and_unanswered_requests_are_limited, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

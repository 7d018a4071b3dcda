/* SPDX-License-Identifier: Apache-2.0 */
/* The lease messages: whatever parses must encode to something that parses to the same values. */
#include "proto/lease/voters_wire.h"
#include "proto/service/job/job.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct lease_ask ask, ask_again;
	struct lease_answer answer, answer_again;
	struct voters_message *m = NULL, *m_again = NULL;
	struct value_message value, value_again;
	struct job_runs runs, runs_again;
	struct buf text = BUF_INIT;

	if (lease_ask_parse(bytes_of(data, size), &ask) == 0) {
		must(lease_ask_print(&text, &ask) == 0);
		must(lease_ask_parse(buf_bytes(&text), &ask_again) == 0);
		must(ask_again.token == ask.token && ask_again.term_ms == ask.term_ms &&
			ask_again.what == ask.what);
	}
	buf_reset(&text);
	if (lease_answer_parse(bytes_of(data, size), &answer) == 0) {
		must(lease_answer_print(&text, &answer) == 0);
		must(lease_answer_parse(buf_bytes(&text), &answer_again) == 0);
		must(answer_again.vote == answer.vote && answer_again.left_ms == answer.left_ms);
	}
	buf_reset(&text);
	if (voters_message_parse(bytes_of(data, size), &m) == 0) {
		must(voters_message_print(&text, m) == 0);
		must(voters_message_parse(buf_bytes(&text), &m_again) == 0);
		must(m_again->kind == m->kind && m_again->config.voters.count == m->config.voters.count &&
			m_again->export_count == m->export_count && m_again->ballot == m->ballot);
		voters_message_free(m);
		voters_message_free(m_again);
	}
	buf_reset(&text);
	if (value_message_parse(bytes_of(data, size), &value) == 0) {
		must(value_message_print(&text, &value) == 0);
		must(value_message_parse(buf_bytes(&text), &value_again) == 0);
		must(value_again.kind == value.kind && value_again.record.value.len == value.record.value.len &&
			value_ballot_cmp(value_again.record.promised, value.record.promised) == 0);
	}
	buf_reset(&text);
	if (job_runs_parse(bytes_of(data, size), &runs)) {
		job_runs_print(&text, &runs);
		must(text.len <= LEASE_VALUE_BYTES_MAX && job_runs_parse(buf_bytes(&text), &runs_again));
		must(runs_again.count < runs.count ||
			job_summarize(&runs_again, NULL).longest_gap_ms == job_summarize(&runs, NULL).longest_gap_ms);
	}
	buf_deinit(&text);
	return 0;
}

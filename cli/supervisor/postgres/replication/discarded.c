/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/discarded.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/ui/journal.h"
#include "config/file.h"
#include "proto/base/number.h"
#include "proto/service/postgres/status.h"

#define LOSS_FILE  "discarded"
#define COUNT_MS   60000                  /* the commits of more WAL stay uncounted */
#define COMMIT_ROW "\nTransaction/COMMIT" /* also COMMIT_PREPARED */

/* A file that cannot be written must not hold up the repair. The log then has the only record. */
static void save_loss(struct pg_server *s, struct pg_loss loss)
{
	json_t *text = pg_loss_explain(&loss);
	char line[PG_STATUS_SIZE];

	loss.time_ms = (uint64_t)wall_to_ms(cli_now());
	pg_status_encode(&(struct pg_status){.loss = loss}, line);
	(void)pg_write_file(s, s->statedir, LOSS_FILE, bytes_str(line));
	(void)dprintf(STDERR_FILENO, "%swarning: this copy %s\n", journal_warning(), json_string_value(text));
	json_decref(text);
}

/* pg_waldump fails at the end of the WAL, but prints its table first. */
static bool count_commits(struct pg_node *n, uint64_t fork, uint64_t *ret)
{
	struct pg_server *s = &n->server;
	char timeline[16], start[PG_LSN_SIZE];
	const char *argv[] = {"pg_waldump", "--path", s->datadir, "--timeline", timeline, "--start",
		pg_lsn_print(fork, start), "--stats=record", NULL};

	(void)snprintf(timeline, sizeof(timeline), "%" PRIu32, n->copy.timeline);
	(void)pg_run(s, &(struct pg_program){argv, .timeout_ms = COUNT_MS});
	for (const char *row = buf_cstr(&s->output); (row = strstr(row, COMMIT_ROW)); row++)
		*ret += number_first_unsigned(row + strcspn(row, " "), 10);
	return strstr(buf_cstr(&s->output), "\nTotal") != NULL;
}

void pg_note_rewind(struct pg_node *n, uint64_t fork)
{
	struct pg_loss loss = {.bytes = n->copy.position > fork ? n->copy.position - fork : 0};

	if (!count_commits(n, fork, &loss.commits) || loss.commits > 0)
		save_loss(&n->server, loss);
}

void pg_note_forced(struct pg_server *s, const struct pg_record *previous, const struct pg_record *next)
{
	if (previous->timeline == next->timeline || previous->system != next->system)
		return;
	if (previous->position > next->fork)
		save_loss(s, (struct pg_loss){.bytes = previous->position - next->fork, .is_forced = true});
}

struct pg_loss pg_read_loss(const struct pg_server *s)
{
	struct buf line = BUF_WITH_MAX(PG_STATUS_SIZE);
	struct pg_status saved = {0};

	if (file_read(pg_path_in(s->statedir, LOSS_FILE).text, &line, NULL) == 0)
		(void)pg_status_decode(buf_cstr(&line), &saved);
	buf_deinit(&line);
	return wall_to_ms(cli_now()) - (int64_t)saved.loss.time_ms < PG_LOSS_SHOWN_MS ? saved.loss
										      : (struct pg_loss){0};
}

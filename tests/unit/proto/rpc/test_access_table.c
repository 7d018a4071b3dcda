/* SPDX-License-Identifier: Apache-2.0 */
/* The tables in trust.md "Who may do what" agree with the method table. Run from the root of the tree. */
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "proto/rpc/methods.h"
#include "tests/lib/p2ptest.h"

#define PAGE "docs/reference/access.md"

enum column { VIEW, INSPECT, OPERATE, PUBLISH, MESSAGE, BOOTSTRAP, ADMINISTER, COLUMN_COUNT };

static const char *const column_names[COLUMN_COUNT] = {
	"View", "Inspect", "Operate", "Publish", "Message", "Bootstrap", "Administer"};

struct cell {
	char text[1024];
};

/* Returns a cell of the row whose first cell is `title`. The first cell has the index 0. */
static struct cell read_cell(const char *title, unsigned index)
{
	FILE *page = fopen(PAGE, "r");
	char line[2048], start[128];
	const char *at = NULL;
	struct cell cell;

	assert_non_null(page);
	(void)snprintf(start, sizeof(start), "| %s |", title);
	while (!at && fgets(line, sizeof(line), page))
		if (strncmp(line, start, strlen(start)) == 0)
			at = line;
	(void)fclose(page);
	for (unsigned i = 0; at && i < index; i++)
		at = strchr(at + 1, '|');
	assert_that(at && sscanf(at, "| %1023[^|]", cell.text) == 1, title);
	cell.text[strlen(cell.text) - 1] = '\0'; /* the space before the next bar */
	return cell;
}

/* Copies the next name in backticks. Returns the text after it, or NULL if there is none. */
static const char *read_name(const char *at, char ret_name[64])
{
	at = strchr(at, '`');
	if (!at || sscanf(at, "`%63[^`]", ret_name) != 1)
		return NULL;
	return at + strlen(ret_name) + 2;
}

static bool is_listed(enum column column, const struct rpc_method *m)
{
	const struct cell methods = read_cell(column_names[column], 2);
	char pattern[64];

	for (const char *at = methods.text; (at = read_name(at, pattern));)
		if (fnmatch(pattern, m->name, 0) == 0)
			return true;
	return false;
}

static const enum column listing_columns[] = {VIEW, OPERATE, PUBLISH, MESSAGE, BOOTSTRAP};

static enum column find_column(const struct rpc_method *m)
{
	for (size_t i = 0; i < sizeof(listing_columns) / sizeof(listing_columns[0]); i++)
		if (is_listed(listing_columns[i], m))
			return listing_columns[i];
	return m->role == RPC_ROLE_READER ? INSPECT : ADMINISTER;
}

static void check_row(const char *interface, bool (*allows)(const struct rpc_method *m))
{
	const char *allowed[COLUMN_COUNT] = {NULL}, *refused[COLUMN_COUNT] = {NULL};
	const struct rpc_method *m;

	for (unsigned i = 0; (m = rpc_method_at(i)); i++) {
		if (allows(m))
			allowed[find_column(m)] = m->name;
		else
			refused[find_column(m)] = m->name;
	}
	for (unsigned c = 0; c < COLUMN_COUNT; c++) {
		const struct cell cell = read_cell(interface, 2 + c);
		const char *expected = "partly";

		if (!allowed[c])
			expected = "no";
		else if (!refused[c])
			expected = "yes";
		if (strcmp(cell.text, expected) != 0)
			fail_msg(PAGE ": %s has '%s' under %s, but allows %s and refuses %s", interface, cell.text,
				column_names[c], allowed[c] ? allowed[c] : "nothing",
				refused[c] ? refused[c] : "nothing");
	}
}

static bool admin_may_call(const struct rpc_method *m)
{
	return m->role == RPC_ROLE_ADMIN || m->role == RPC_ROLE_READER;
}

static bool reader_may_call(const struct rpc_method *m)
{
	return m->role == RPC_ROLE_READER;
}

/* As is_allowed() in cli/web/server.c. */
static bool local_page_may_call(const struct rpc_method *m)
{
	return rpc_method_is_for_pages(m) || rpc_method_is_for_operators(m) || rpc_method_is_for_local_page(m);
}

/* As is_allowed() in daemon/control/web_rpc.c. */
static bool remote_page_may_call(const struct rpc_method *m)
{
	if (m->id == METHOD_MEMBER_PUBLISH || m->id == METHOD_MEMBER_CONFIRM)
		return true;
	return rpc_method_is_for_pages(m) || rpc_method_is_for_operators(m);
}

static void each_interface_allows_what_its_row_says(void **state)
{
	(void)state;
	for (unsigned c = 0; c < COLUMN_COUNT; c++)
		assert_string_equal(read_cell("Interface", 2 + c).text, column_names[c]);
	check_row("Control socket, role `admin`", admin_may_call);
	check_row("Control socket, role `reader`", reader_may_call);
	check_row("`p2posctl web`", local_page_may_call);
	check_row("`p2posctl web --read-only`", rpc_method_is_for_pages);
	check_row("`/p2pos/ask`, on ports 4100 and 4101", remote_page_may_call);
}

static void every_listed_method_exists(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(listing_columns) / sizeof(listing_columns[0]); i++) {
		const struct cell methods = read_cell(column_names[listing_columns[i]], 2);
		char pattern[64];

		for (const char *at = methods.text; (at = read_name(at, pattern));)
			assert_that(strchr(pattern, '*') || rpc_method_find(pattern), pattern);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_interface_allows_what_its_row_says),
		cmocka_unit_test(every_listed_method_exists),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

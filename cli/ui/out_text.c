/* SPDX-License-Identifier: Apache-2.0 */
/* Text for people: ages, short peer ids, colour, questions. */
#include <assert.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/process/tree.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "cli/ui/wrap.h"
#include "proto/base/mem.h"
#include "proto/base/quantity.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/short_id.h"
#include "proto/rpc/events.h"

#define ANSWER_MAX 128

const char *out_peer(const struct cli *c, const char *peer_id, char *to)
{
	if (!peer_id || !*peer_id)
		return "-";
	return c->tty && short_id_text(peer_id, to) ? to : peer_id;
}

const char *out_name(const json_t *o, const char *key)
{
	return event_name(o, key);
}

static const char *both(const struct cli *c, const char *name, const char *id, char *to)
{
	char shorter[64];

	if (!name)
		return out_peer(c, id, to);
	snprintf(to, OUT_WHO_SIZE, "%.64s (%.80s)", name, out_peer(c, id, shorter));
	return to;
}

const char *out_who(const struct cli *c, const json_t *o, const char *key, char *to)
{
	return both(c, out_name(o, key), out_text(o, key), to);
}

const char *out_place(const struct cli *c, const json_t *o, char *to)
{
	const char *relay = json_string_value(json_object_get(o, "relay_peer_id")), *name = out_name(o, "relay_peer_id");
	char id[64];

	if (!relay)
		return out_text(o, "address");
	snprintf(to, OUT_WHO_SIZE, "through %.80s", name ? name : out_peer(c, relay, id));
	return to;
}

const char *out_who_at(const struct cli *c, const json_t *o, const char *key, size_t i, char *to)
{
	char names[64];

	snprintf(names, sizeof(names), "%s_names", key);
	return both(c, json_string_value(json_array_get(json_object_get(o, names), i)),
		json_string_value(json_array_get(json_object_get(o, key), i)), to);
}

const char *out_first(const struct cli *c, const json_t *o, const char *key, char *to)
{
	const char *name = c->tty ? out_name(o, key) : NULL;

	return name ? name : out_peer(c, out_text(o, key), to);
}

const char *out_last(const struct cli *c, const json_t *o, const char *key, char *to)
{
	const char *name = out_name(o, key);

	if (!name)
		return "-";
	return c->tty ? out_peer(c, out_text(o, key), to) : name;
}

void out_whole(const struct cli *c, const char *label, const json_t *o)
{
	const char *id = out_text(o, "peer_id"), *name = out_name(o, "peer_id");
	int width = (int)strlen(label);

	if (name && c->tty && strlen(label) + strlen(id) + 1 + strlen(name) > 80)
		printf("%s%s\n%*s%s\n", label, id, width, "", name);
	else
		printf("%s%s %s\n", label, id, name ? name : "");
}

void out_contested(const json_t *members)
{
	const json_t *m;
	size_t i;

	json_array_foreach(members, i, m) {
		const char *name = out_name(m, "peer_id");
		int len = name ? (int)strcspn(name, "?") : 0;

		if (name && name[len])
			hint_printf("\n%s: this name belonged to another member; if the change is intended: p2posctl member "
				"accept-name %.*s %s\n",
				name, len, name, out_text(m, "peer_id"));
	}
}

const char *out_span(int64_t s, char *to)
{
	return quantity_format_span(s, to);
}

const char *out_time(const struct cli *c, const char *time, char *to)
{
	wall_t at;

	if (!time)
		return "-";
	if (!c->tty || strlen(time) <= 20 || rfc3339_parse(bytes_str(time), &at))
		return time;
	snprintf(to, 32, "%.19sZ", time);
	return to;
}

const char *out_age(const char *time, char *to)
{
	wall_t at;
	char span[32];
	int64_t ms;

	if (!time || rfc3339_parse(bytes_str(time), &at))
		return "-";
	ms = wall_diff_ms(cli_now(), at);
	if (ms < 0)
		ms = 0;
	snprintf(to, 32, "%.24s ago", out_span(ms / 1000, span));
	return to;
}

const char *out_text(const json_t *o, const char *key)
{
	const char *s = json_string_value(json_object_get(o, key));

	return s && *s ? s : "-";
}

long long out_number(const json_t *o, const char *key)
{
	return (long long)json_integer_value(json_object_get(o, key));
}

const char *out_ms(const json_t *v, char *to)
{
	double ms = json_number_value(v);

	if (!json_is_number(v))
		return "-";
	snprintf(to, 32, ms < 10 ? "%.2f ms" : ms < 100 ? "%.1f ms" : "%.0f ms", ms);
	return to;
}

bool out_has_color(const struct cli *c)
{
	const char *no = getenv("NO_COLOR"), *term = getenv("TERM");

	if (c->color != CLI_COLOR_AUTO)
		return c->color == CLI_COLOR_ALWAYS;
	return c->tty && !(no && *no) && !(term && strcmp(term, "dumb") == 0);
}

const char *out_color(const char *state)
{
	static const struct {
		const char *state, *color;
	} colors[] = {
		{"healthy", "\033[32m"}, {"online", "\033[32m"}, {"degraded", "\033[31m"},
		{"OFFLINE", "\033[31m"}, {"unconfigured", "\033[33m"}, {"at risk", "\033[33m"},
		{"critical", "\033[31m"}, {"running", "\033[32m"}, {"held", "\033[32m"}, {"starting", "\033[33m"},
		{"paused", "\033[33m"}, {"NO HOLDER", "\033[31m"}, {"FAILING", "\033[31m"}, {"DOWN", "\033[31m"},
		{"running without quorum", "\033[33m"}, {"OK", "\033[32m"},
	};

	for (size_t i = 0; i < sizeof(colors) / sizeof(colors[0]); i++)
		if (strcmp(state, colors[i].state) == 0)
			return colors[i].color;
	return NULL;
}

const char *out_member_state(const json_t *m)
{
	const char *state = out_text(m, "state");
	bool drained = json_is_string(json_object_get(m, "drained_at"));

	if (strcmp(state, "offline") == 0)
		return drained ? "away" : "OFFLINE";
	return drained && strcmp(state, "online") == 0 ? "drained" : state;
}

const char *out_state(const struct cli *c, const char *state)
{
	static char colored[64]; /* one at a time is printed */
	const char *word = strcmp(state, "offline") == 0 ? "OFFLINE" : state;
	const char *color = out_has_color(c) ? out_color(word) : NULL;

	if (!color)
		return word;
	snprintf(colored, sizeof(colored), "%s%.40s\033[0m", color, word);
	return colored;
}

bool out_is_typed(const struct cli *c)
{
	if (c->yes || c->no_input || c->quiet || c->field)
		return false;
	if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0) > 0)
		return false; /* the shell is fed a script, whose next line would become the answer */
	return c->tty && isatty(STDERR_FILENO) && tree_is_own_job();
}

static bool ask(const struct cli *c, const char *question, char *answer)
{
	if (c->no_input || !isatty(STDIN_FILENO))
		return false;
	fprintf(stderr, "%s ", question);
	fflush(stderr);
	if (!fgets(answer, ANSWER_MAX, stdin))
		answer[0] = '\0';
	answer[strcspn(answer, "\r\n")] = '\0';
	return true;
}

bool out_confirm(const struct cli *c, const char *question, bool *ret_asked)
{
	char answer[ANSWER_MAX];

	*ret_asked = ask(c, question, answer);
	return *ret_asked && (strcmp(answer, "y") == 0 || strcmp(answer, "yes") == 0);
}

int out_require_consent(struct cli *c, const char *question)
{
	bool was_asked;

	if (out_confirm(c, question, &was_asked))
		return 0;
	if (was_asked)
		return out_fail(c, CLI_FAILED, NULL, "nothing was changed");
	return out_fail(c, CLI_USAGE, "run it on a terminal, or add --yes",
		"confirmation is required, but prompting is not possible");
}

bool out_confirm_word(const struct cli *c, const char *question, const char *word, bool *ret_asked)
{
	char answer[ANSWER_MAX];

	*ret_asked = ask(c, question, answer);
	return *ret_asked && strcmp(answer, word) == 0;
}

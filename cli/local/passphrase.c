/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/passphrase.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "proto/base/err.h"

#define OFFERS_MAX 3 /* after so many mistyped passphrases, the command fails */

/* ---- prompt without echo ---- */

static struct termios saved_termios;

/* Without this handler, Ctrl-C would leave echo turned off. Both calls are async-signal-safe. */
static void restore_echo(int signal_number)
{
	(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved_termios);
	(void)raise(signal_number); /* SA_RESETHAND has restored the default action */
}

int passphrase_prompt(struct cli *c, const char *prompt, struct buf *out)
{
	struct sigaction handler = {.sa_handler = restore_echo, .sa_flags = (int)SA_RESETHAND}, old_int, old_term;
	struct termios hidden;
	uint8_t *line;
	ssize_t n = -1;

	if (tcgetattr(STDIN_FILENO, &saved_termios))
		return out_fail(c, CLI_NOINPUT, NULL, "cannot read from the terminal: %s", strerror(errno));
	(void)sigaction(SIGINT, &handler, &old_int);
	(void)sigaction(SIGTERM, &handler, &old_term);
	hidden = saved_termios;
	hidden.c_lflag = (hidden.c_lflag & ~(tcflag_t)ECHO) | ICANON | ECHONL;
	(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
	fprintf(stderr, "%s: ", prompt);
	line = buf_grow(out, PASSPHRASE_TEXT_MAX);
	if (line)
		n = read(STDIN_FILENO, line, PASSPHRASE_TEXT_MAX);
	buf_truncate(out, n > 0 ? (size_t)n : 0);
	(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved_termios);
	(void)sigaction(SIGINT, &old_int, NULL);
	(void)sigaction(SIGTERM, &old_term, NULL);
	return 0;
}

/* ---- from a file or the terminal ---- */

/* Trailing spaces are part of the passphrase. */
static void strip_line_ending(struct buf *text)
{
	while (text->len && (text->data[text->len - 1] == '\n' || text->data[text->len - 1] == '\r'))
		buf_truncate(text, text->len - 1);
}

static int read_passphrase(struct cli *c, const char *where, const char *prompt, struct buf *out)
{
	int code;

	if (strcmp(where, "-") == 0 && isatty(STDIN_FILENO))
		code = passphrase_prompt(c, prompt, out);
	else
		code = secret_read_bytes(c, "the passphrase", where, SECRET_MARKED, out);
	strip_line_ending(out);
	return code;
}

int passphrase_read(struct cli *c, const char *where, const char *prompt, struct buf *out)
{
	bool is_typed = strcmp(where, "-") == 0 && isatty(STDIN_FILENO);
	struct buf again = BUF_SECRET(PASSPHRASE_TEXT_MAX);
	int code;

	if (is_typed && c->no_input)
		return out_fail(c, CLI_USAGE, NULL, "--no-input forbids the prompt for the password");
	code = read_passphrase(c, where, prompt, out);
	if (code || !is_typed)
		return code;
	code = read_passphrase(c, where, "Repeat the password", &again);
	if (!code && !bytes_eq(buf_bytes(out), buf_bytes(&again)))
		code = out_fail(c, CLI_USAGE, NULL, "the passwords do not match; nothing was changed");
	buf_deinit(&again);
	return code;
}

static int confirm_new(struct cli *c, const char *where, const struct buf *out)
{
	struct buf again = BUF_SECRET(PASSPHRASE_TEXT_MAX);
	int code = 0;

	if (!passphrase_is_strong(buf_bytes(out)))
		return out_fail(c, CLI_USAGE, "use at least 8 characters, preferably several words",
			"the passphrase is too short or too long");
	if (strcmp(where, "-") == 0 && isatty(STDIN_FILENO)) {
		code = passphrase_prompt(c, "Repeat the passphrase", &again);
		strip_line_ending(&again);
		if (!code && !bytes_eq(buf_bytes(out), buf_bytes(&again)))
			code = out_fail(c, CLI_USAGE, NULL, "the passphrases do not match; nothing was written");
	}
	buf_deinit(&again);
	return code;
}

int passphrase_new(struct cli *c, const char *where, const char *prompt, struct buf *out)
{
	int code;

	if (c->no_input && strcmp(where, "-") == 0 && isatty(STDIN_FILENO))
		return out_fail(c, CLI_USAGE, NULL, "--no-input forbids the prompt for the passphrase");
	code = read_passphrase(c, where, prompt, out);
	return code ? code : confirm_new(c, where, out);
}

int passphrase_offer(struct cli *c, const char *prompt, struct buf *out)
{
	int code = CLI_USAGE;

	for (int i = 0; i < OFFERS_MAX && code == CLI_USAGE; i++) {
		buf_reset(out);
		code = read_passphrase(c, "-", prompt, out);
		if (!code && out->len)
			code = confirm_new(c, "-", out);
	}
	return code;
}

int passphrase_unseal(struct cli *c, const char *where, const char *name, struct bytes text, struct admin_bundle *ret)
{
	struct buf passphrase = BUF_SECRET(PASSPHRASE_TEXT_MAX);
	int code = passphrase_unseal_and_keep(c, where, name, text, ret, &passphrase);

	buf_deinit(&passphrase);
	return code;
}

int passphrase_unseal_and_keep(struct cli *c, const char *where, const char *name, struct bytes text,
	struct admin_bundle *ret, struct buf *passphrase)
{
	int code, err;

	if (!where && (c->no_input || !isatty(STDIN_FILENO)))
		return out_fail(c, CLI_USAGE,
			"extract the key first: p2posctl admin import BUNDLE --passphrase @FILE --out DIR",
			"%s is encrypted, and prompting for the passphrase is not possible", name);
	code = read_passphrase(c, where ? where : "-", "Passphrase for the bundle", passphrase);
	if (!code) {
		err = admin_bundle_unseal(text, buf_bytes(passphrase), ret);
		if (err == P2P_ERR_CRYPTO)
			code = out_fail(c, CLI_DATAERR, NULL,
				"cannot decrypt %s: the passphrase is wrong, or the bundle was modified", name);
		else if (err)
			code = out_fail(c, CLI_DATAERR, NULL, "cannot decrypt %s: %s", name, err_text(err));
	}
	return code;
}

/* ---- keys ---- */

static int fail_without_memory(struct cli *c)
{
	return out_fail(c, CLI_TEMPFAIL, NULL, "not enough memory: a passphrase needs 64 MiB");
}

int passphrase_decrypt_key(
	struct cli *c, const char *name, const struct locked_key *key, struct bytes known, struct key_pair *ret)
{
	const char *where = cli_value(c, "key-passphrase");
	struct buf passphrase = BUF_SECRET(PASSPHRASE_TEXT_MAX);
	char prompt[256];
	int code = 0, err = 0;

	name += name[0] == '@';
	(void)snprintf(prompt, sizeof(prompt), "Passphrase for %s", name);
	if (!known.len && !where && (c->no_input || !isatty(STDIN_FILENO)))
		return out_fail(c, CLI_USAGE, "run it on a terminal, or give the passphrase: --key-passphrase @FILE",
			"%s is encrypted, and prompting for the passphrase is not possible", name);
	if (!known.len)
		code = read_passphrase(c, where ? where : "-", prompt, &passphrase);
	if (!code)
		err = locked_key_open(key, known.len ? known : buf_bytes(&passphrase), ret);
	buf_deinit(&passphrase);
	if (err == P2P_ERR_CRYPTO)
		return out_fail(c, CLI_DATAERR, NULL,
			"cannot decrypt %s: the passphrase is wrong, or the file was modified", name);
	return err ? fail_without_memory(c) : code;
}

int passphrase_encrypt_key(struct cli *c, const struct key_pair *key, struct bytes passphrase, struct buf *out)
{
	struct locked_key written;
	struct key_pair again = {0};
	int code;

	if (locked_key_print(out, key, passphrase, c->rng) || locked_key_parse(buf_bytes(out), &written))
		return fail_without_memory(c);
	/* The result may replace the only copy of the key. */
	code = passphrase_decrypt_key(c, "the new key file", &written, passphrase, &again);
	key_pair_deinit(&again);
	return code;
}

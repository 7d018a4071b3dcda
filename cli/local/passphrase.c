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
#include "proto/base/normalize.h"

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

/* Returns what is wrong with a saved passphrase, or NULL. `ret` borrows from `saved`. */
static const char *find_words(struct bytes saved, struct bytes *ret)
{
	struct plain_error flaw;

	if (plain_text(saved, ret, &flaw))
		return flaw.what;
	if (plain_word(*ret, ret))
		return "is empty";
	return memchr(ret->at, '\n', ret->len) || memchr(ret->at, '\r', ret->len) ? "has more than one line" : NULL;
}

static int fail_weak(struct cli *c)
{
	return out_fail(c, CLI_USAGE, "use at least 8 characters, preferably several words",
		"the passphrase is too short or too long");
}

int passphrase_normalize(struct cli *c, struct buf *passphrase)
{
	struct bytes words;
	const char *flaw = find_words(buf_bytes(passphrase), &words);

	if (flaw)
		return out_fail(c, CLI_DATAERR, NULL, "the new passphrase %s; save it as one line of UTF-8", flaw);
	if (!passphrase_is_strong(words))
		return fail_weak(c);
	buf_truncate(passphrase, (size_t)(words.at - passphrase->data) + words.len);
	buf_drop(passphrase, passphrase->len - words.len);
	return 0;
}

/* Earlier releases encrypted with the bytes of the file, so those are tried first. Returns whether another attempt
 * is worthwhile, with the normalized passphrase in `ret`. */
static bool find_second_attempt(struct bytes tried, struct bytes *ret)
{
	return !find_words(tried, ret) && ret->len != tried.len;
}

static int fail_wrong(struct cli *c, const char *name, const char *kind, struct bytes tried)
{
	struct bytes words;
	const char *flaw = find_words(tried, &words);

	if (flaw)
		return out_fail(
			c, CLI_DATAERR, NULL, "cannot decrypt %s: the passphrase is wrong, and it %s", name, flaw);
	return out_fail(
		c, CLI_DATAERR, NULL, "cannot decrypt %s: the passphrase is wrong, or the %s was modified", name, kind);
}

static int confirm_new(struct cli *c, const char *where, const struct buf *out)
{
	struct buf again = BUF_SECRET(PASSPHRASE_TEXT_MAX);
	int code = 0;

	if (!passphrase_is_strong(buf_bytes(out)))
		return fail_weak(c);
	if (strcmp(where, "-") == 0 && isatty(STDIN_FILENO)) {
		struct bytes words;

		/* The web UI would not open the bundle with what the user has typed here. */
		if (find_second_attempt(buf_bytes(out), &words))
			return out_fail(c, CLI_USAGE, NULL, "the passphrase must not begin or end with a space");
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
	struct bytes words;
	int code, err;

	if (!where && (c->no_input || !isatty(STDIN_FILENO)))
		return out_fail(c, CLI_USAGE,
			"extract the key first: p2posctl admin import BUNDLE --passphrase @FILE --out DIR",
			"%s is encrypted, and prompting for the passphrase is not possible", name);
	code = read_passphrase(c, where ? where : "-", "Passphrase for the bundle", passphrase);
	if (code)
		return code;
	err = admin_bundle_unseal(text, buf_bytes(passphrase), ret);
	if (err == P2P_ERR_CRYPTO && find_second_attempt(buf_bytes(passphrase), &words)) {
		err = admin_bundle_unseal(text, words, ret);
		if (!err) /* a renewal must keep the passphrase that has worked */
			return passphrase_normalize(c, passphrase);
	}
	if (err == P2P_ERR_CRYPTO)
		return fail_wrong(c, name, "bundle", buf_bytes(passphrase));
	return err ? out_fail(c, CLI_DATAERR, NULL, "cannot decrypt %s: %s", name, err_text(err)) : 0;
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
	struct bytes words;
	char prompt[256];
	int code = 0, err = 0;

	name += name[0] == '@';
	(void)snprintf(prompt, sizeof(prompt), "Passphrase for %s", name);
	if (!known.len && !where && (c->no_input || !isatty(STDIN_FILENO)))
		return out_fail(c, CLI_USAGE, "run it on a terminal, or give the passphrase: --key-passphrase @FILE",
			"%s is encrypted, and prompting for the passphrase is not possible", name);
	if (!known.len)
		code = read_passphrase(c, where ? where : "-", prompt, &passphrase);
	if (!known.len)
		known = buf_bytes(&passphrase);
	if (!code)
		err = locked_key_open(key, known, ret);
	if (err == P2P_ERR_CRYPTO && find_second_attempt(known, &words))
		err = locked_key_open(key, words, ret);
	if (err == P2P_ERR_CRYPTO)
		code = fail_wrong(c, name, "file", known);
	else if (err)
		code = fail_without_memory(c);
	buf_deinit(&passphrase);
	return code;
}

int passphrase_encrypt_key(struct cli *c, const struct key_pair *key, struct bytes passphrase, struct buf *out)
{
	struct buf words = BUF_SECRET(0);
	struct locked_key written;
	struct key_pair again = {0};
	int code;

	(void)buf_put(&words, passphrase); /* the buffer has no maximum */
	code = passphrase_normalize(c, &words);
	if (!code &&
		(locked_key_print(out, key, buf_bytes(&words), c->rng) || locked_key_parse(buf_bytes(out), &written)))
		code = fail_without_memory(c);
	if (!code) /* the result may replace the only copy of the key */
		code = passphrase_decrypt_key(c, "the new key file", &written, buf_bytes(&words), &again);
	buf_deinit(&words);
	key_pair_deinit(&again);
	return code;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* release sign and release verify: sign and check release manifests. They need no daemon. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "proto/base/err.h"
#include "proto/release/manifest.h"

static void print_manifest(struct cli *c, json_t *r)
{
	(void)c;
	fputs(out_text(r, "manifest"), stdout);
}

/* Copies the manifest with LF line endings; true if it had CRLF. The copy only serves to explain a failure. */
static bool strip_crlf(struct bytes manifest, struct buf *out)
{
	for (size_t i = 0; i < manifest.len; i++)
		if (!bytes_starts(bytes_from(manifest, i), BYTES_LIT("\r\n")))
			(void)buf_put_u8(out, manifest.at[i]); /* no longer than the original */
	return out->len < manifest.len;
}

static const char *explain_unsignable(struct bytes manifest)
{
	return bytes_starts(manifest, BYTES_LIT("p2pos release 1\r\n"))
		       ? "has CRLF line endings, but a release manifest needs LF"
		       : "is not a release manifest";
}

static const char *explain_unsigned(struct bytes manifest, const struct release_host *host)
{
	struct buf fixed = BUF_INIT;
	bool is_crlf = strip_crlf(manifest, &fixed) &&
		       manifest_signers(buf_bytes(&fixed), host->keys, host->key_count) >= MANIFEST_SIGNERS_MIN;

	buf_deinit(&fixed);
	return is_crlf ? "its line endings were changed to CRLF after it was signed; with LF, the signatures are valid"
		       : release_describe_verdict(RELEASE_UNSIGNED).text;
}

int cmd_release_sign(struct cli *c)
{
	const char *where = cli_value(c, "key");
	struct buf text = BUF_WITH_MAX(MANIFEST_BYTES_MAX);
	struct key_pair key;
	int code, err;

	if (!where)
		return out_fail(c, CLI_USAGE, "specify the key file: --key @FILE",
			"release sign needs a release key");
	code = secret_read_bytes(c, "the manifest", c->argv[0], SECRET_PLAIN, &text);
	if (!code)
		code = secret_read_key(c, "the release key", where, &key);
	if (!code) {
		err = manifest_sign(&text, &key);
		key_pair_deinit(&key);
		if (err && err != P2P_ERR_EXISTS) /* already signed with this key is not an error */
			code = out_fail(c, CLI_DATAERR, NULL, "%s %s", c->argv[0],
				err == P2P_ERR_INVALID ? explain_unsignable(buf_bytes(&text))
				: "already has the maximum number of signatures");
	}
	if (!code)
		code = out_result(c, json_pack("{s:s%}", "manifest", buf_bytes(&text).at, buf_bytes(&text).len), CLI_OK, print_manifest);
	buf_deinit(&text);
	return code;
}

/* Reads the trusted keys, which are lines of the form `key PUBLIC-KEY`. */
static int read_keys(struct cli *c, const char *path, struct release_host *host)
{
	struct buf text = BUF_WITH_MAX(MANIFEST_BYTES_MAX);
	int code = secret_read(c, "the release keys", path, SECRET_PLAIN, &text);
	struct bytes rest = buf_bytes(&text);

	while (!code && rest.len > 0) {
		const uint8_t *end = memchr(rest.at, '\n', rest.len);
		struct bytes line = bytes_head(rest, end ? (size_t)(end - rest.at) : rest.len);

		rest = bytes_from(rest, line.len + 1);
		if (!bytes_starts(line, BYTES_LIT("key ")))
			continue;
		if (host->key_count == RELEASE_KEYS_MAX ||
			key_public_parse_text(bytes_from(line, 4), &host->keys[host->key_count]) != 0)
			code = out_fail(c, CLI_DATAERR, "use up to 8 lines of the form: key CAESI...",
				"%s contains an invalid key, or too many keys", path);
		else
			host->key_count++;
	}
	buf_deinit(&text);
	return code;
}

static void print_verdict(struct cli *c, json_t *r)
{
	(void)c;
	printf("%s: %s\nversion  %s\n", out_text(r, "verdict"), out_text(r, "text"), out_text(r, "version"));
	if (out_number(r, "size") > 0)
		printf("file     %s\nsize     %lld\nsha256   %s\n", out_text(r, "file"), out_number(r, "size"), out_text(r, "sha256"));
}

static struct bytes option_or(struct cli *c, const char *name, const char *fallback)
{
	return bytes_str(cli_value(c, name) ? cli_value(c, name) : fallback);
}

int cmd_release_verify(struct cli *c)
{
	struct release_host host = {.channel = option_or(c, "channel", "stable"),
		.system = option_or(c, "system", "linux-amd64"),
		.installed = option_or(c, "installed", ""),
		.seen = option_or(c, "seen", ""),
		.now = cli_now()};
	struct buf text = BUF_WITH_MAX(MANIFEST_BYTES_MAX);
	enum release_verdict verdict;
	struct release_verdict_info info;
	struct release r = {0};
	int code;

	if (!cli_given(c, "trust"))
		return out_fail(c, CLI_USAGE, "use --trust with a file that lists the public release keys",
			"release verify needs the trusted release keys");
	code = read_keys(c, cli_value(c, "trust"), &host);
	if (!code)
		code = secret_read_bytes(c, "the manifest", c->argv[0], SECRET_PLAIN, &text);
	if (!code) {
		verdict = release_validate(buf_bytes(&text), &host, &r);
		info = release_describe_verdict(verdict);
		if (verdict == RELEASE_UNSIGNED)
			info.text = explain_unsigned(buf_bytes(&text), &host);
		if (verdict == RELEASE_NEWER || verdict == RELEASE_CURRENT)
			code = out_result(c,
				json_pack("{s:s, s:s, s:s%, s:s%, s:I, s:s%}", "verdict", info.word, "text", info.text,
					"version", r.version.at, r.version.len, "file", r.size ? (const char *)r.file.at : "", r.file.len, "size",
					(json_int_t)r.size, "sha256", r.size ? (const char *)r.sha256.at : "", r.sha256.len),
				CLI_OK, print_verdict);
		else
			code = out_fail_reason(c, CLI_DATAERR, CLI_DATAERR, info.word, info.hint, NULL, "%s: %s",
				c->argv[0], info.text);
	}
	buf_deinit(&text);
	return code;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/release/manifest.h"

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/rfc3339.h"
#include "proto/release/version.h"

#define FIRST_LINE     "p2pos release 1\n"
#define NAME_MAX_BYTES 128

struct release_verdict_info release_describe_verdict(enum release_verdict v)
{
	static const struct release_verdict_info all[] = {
#define X(id, word, text, hint) {word, text, hint},
		RELEASE_VERDICTS(X)
#undef X
	};
	return all[v];
}

/* Splits off the text before `end`, and consumes `end`. Returns false if `end` does not occur. */
static bool take_until(struct bytes *in, char end, struct bytes *ret)
{
	const uint8_t *at = in->len ? memchr(in->at, end, in->len) : NULL;

	if (!at)
		return false;
	*ret = bytes_of(in->at, (size_t)(at - in->at));
	*in = bytes_from(*in, ret->len + 1);
	return true;
}

/* ---- signatures ---- */

/* Returns the lines that signatures cover. For an unsigned manifest, these are all lines. */
static struct bytes signed_part(struct bytes manifest)
{
	struct bytes rest = manifest, line;

	while (!bytes_starts(rest, BYTES_LIT("signed ")) && take_until(&rest, '\n', &line))
		;
	return bytes_head(manifest, manifest.len - rest.len);
}

/* Parses the next signature line. Returns false at the end or at any other line. */
static bool take_signature(struct bytes *rest, struct key_public *ret_key, uint8_t ret_sig[KEY_SIGNATURE_BYTES])
{
	struct bytes line, word;

	return take_until(rest, '\n', &line) && take_until(&line, ' ', &word) && bytes_eq(word, BYTES_LIT("signed")) &&
	       take_until(&line, ' ', &word) && key_public_parse_text(word, ret_key) == 0 &&
	       key_signature_parse(line, ret_sig) == 0;
}

static bool is_signed_by(struct bytes manifest, const struct key_public *key)
{
	struct bytes text = signed_part(manifest), rest = bytes_from(manifest, text.len);
	uint8_t sig[KEY_SIGNATURE_BYTES];
	struct key_public k;

	for (int i = 0; i < MANIFEST_SIGNED_MAX && take_signature(&rest, &k, sig); i++)
		if (memcmp(k.at, key->at, sizeof(k.at)) == 0 && key_verify(key, text, bytes_of(sig, sizeof(sig))) == 0)
			return true;
	return false;
}

size_t manifest_signers(struct bytes manifest, const struct key_public *keys, size_t count)
{
	size_t found = 0, i, before;

	if (manifest.len > MANIFEST_BYTES_MAX || !bytes_starts(manifest, BYTES_LIT(FIRST_LINE)))
		return 0;
	for (i = 0; i < count; i++) {
		/* A key that is listed twice counts only once. */
		for (before = 0; before < i && memcmp(keys[before].at, keys[i].at, sizeof(keys[i].at)) != 0; before++)
			;
		found += before == i && is_signed_by(manifest, &keys[i]);
	}
	return found;
}

int manifest_sign(struct buf *manifest, const struct key_pair *key)
{
	uint8_t sig[KEY_SIGNATURE_BYTES];
	char sig_text[KEY_TEXT_SIZE], key_text[KEY_TEXT_SIZE];
	struct key_public public;
	int err = 0;

	if (!bytes_starts(buf_bytes(manifest), BYTES_LIT(FIRST_LINE)))
		return P2P_ERR_INVALID;
	if (buf_bytes(manifest).at[buf_bytes(manifest).len - 1] != '\n')
		err = buf_put(manifest, BYTES_LIT("\n"));
	key_public_of(key, &public);
	if (is_signed_by(buf_bytes(manifest), &public))
		return P2P_ERR_EXISTS;
	key_sign(key, signed_part(buf_bytes(manifest)), sig);
	return err ? err
		   : buf_printf(manifest, "signed %s %s\n", key_public_text(&public, key_text),
			     key_signature_text(sig, sig_text));
}

/* ---- lines ---- */

static bool take_line(struct bytes *rest, struct bytes word, struct bytes *ret)
{
	struct bytes was = *rest, first;

	if (take_until(rest, '\n', ret) && take_until(ret, ' ', &first) && bytes_eq(first, word))
		return true;
	*rest = was;
	return false;
}

static bool is_made_of(struct bytes text, const char *extra, size_t max)
{
	for (size_t i = 0; i < text.len; i++) {
		char at = (char)text.at[i];

		if (!(at >= '0' && at <= '9') && !(at >= 'a' && at <= 'z') && !(at && strchr(extra, at)))
			return false;
	}
	return text.len > 0 && text.len <= max;
}

/* The file name is checked strictly, because it becomes a path on the installing host. */
static bool read_file(struct bytes line, struct bytes system, struct release *r)
{
	struct bytes is_for, name, size;
	uint64_t n;

	if (!take_until(&line, ' ', &is_for) || !take_until(&line, ' ', &name) || !take_until(&line, ' ', &size) ||
		!is_made_of(name, "._-", NAME_MAX_BYTES) || name.at[0] == '.' || name.at[0] == '-' ||
		!number_parse(size, MANIFEST_FILE_MAX, &n) || n == 0 || !is_made_of(line, "", 64) || line.len != 64)
		return false;
	if (!r->size && bytes_eq(is_for, system)) {
		r->file = name;
		r->size = (int64_t)n;
		r->sha256 = line;
	}
	return true;
}

static bool has_word(struct bytes words, struct bytes word)
{
	struct bytes one;

	while (take_until(&words, ' ', &one))
		if (bytes_eq(one, word))
			return true;
	return bytes_eq(words, word);
}

static bool read_lines(
	struct bytes text, const struct release_host *host, struct release *r, struct bytes *ret_channels)
{
	struct bytes rest = bytes_from(text, sizeof(FIRST_LINE) - 1), line, from;

	*r = (struct release){0};
	if (!take_line(&rest, BYTES_LIT("version"), &r->version) || !version_rank(r->version) ||
		r->version.at[0] == 'v' || !take_line(&rest, BYTES_LIT("channels"), ret_channels))
		return false;
	if (take_line(&rest, BYTES_LIT("since"), &r->since) && !version_rank(r->since))
		return false;
	if (!take_line(&rest, BYTES_LIT("valid"), &line) || !take_until(&line, ' ', &from) ||
		rfc3339_parse(from, &r->from) || rfc3339_parse(line, &r->until) ||
		wall_cmp(r->until, wall_add_sec(r->from, MANIFEST_VALID_SEC)) > 0)
		return false;
	while (take_line(&rest, BYTES_LIT("file"), &line))
		if (!read_file(line, host->system, r))
			return false;
	return rest.len == 0;
}

enum release_verdict release_validate(struct bytes manifest, const struct release_host *host, struct release *ret)
{
	struct bytes channels;
	int64_t rank, installed = version_rank(host->installed);
	struct release r;

	if (manifest_signers(manifest, host->keys, host->key_count) < MANIFEST_SIGNERS_MIN)
		return RELEASE_UNSIGNED;
	if (!read_lines(signed_part(manifest), host, &r, &channels))
		return RELEASE_MALFORMED;
	rank = version_rank(r.version);
	if (!has_word(channels, host->channel) ||
		(version_is_dev(rank) && bytes_eq(host->channel, BYTES_LIT("stable"))))
		return RELEASE_CHANNEL;
	if (wall_cmp(host->now, r.from) < 0)
		return RELEASE_EARLY;
	if (wall_cmp(host->now, r.until) >= 0)
		return RELEASE_EXPIRED;
	if (rank < version_rank(host->seen))
		return RELEASE_OLDER;
	if (installed && rank > installed && installed < version_rank(r.since))
		return RELEASE_GAP;
	if (rank > installed && !r.size)
		return RELEASE_SYSTEM;
	*ret = r;
	return rank > installed ? RELEASE_NEWER : RELEASE_CURRENT;
}

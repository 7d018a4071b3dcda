/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/public_key.h"

#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/keys/openssh.h"

#define PEM_BEGIN BYTES_LIT("-----BEGIN PUBLIC KEY-----")
#define PEM_END   BYTES_LIT("-----END PUBLIC KEY-----")
/* In an Ed25519 SubjectPublicKeyInfo (RFC 8410), 12 constant bytes precede the key. They fill whole base64 digits. */
#define PEM_ED25519   BYTES_LIT("MCowBQYDK2VwAyEA")
#define PEM_KEY_CHARS 44

bool public_key_is_openssh(struct bytes text)
{
	struct key_public key;

	return openssh_parse_key(text, &key) != OPENSSH_UNKNOWN;
}

static bool parse_pem(struct bytes text, struct key_public *ret)
{
	struct bytes body = text_trim(bytes_from(text, PEM_BEGIN.len));
	struct buf raw = BUF_INIT;
	bool is_valid;

	if (!bytes_starts(text, PEM_BEGIN) || !bytes_starts(body, PEM_ED25519))
		return false;
	body = bytes_from(body, PEM_ED25519.len);
	if (!bytes_eq(text_trim(bytes_from(body, PEM_KEY_CHARS)), PEM_END))
		return false;
	is_valid = text_unbase64(&raw, bytes_head(body, PEM_KEY_CHARS)) == 0 && raw.len == sizeof(ret->at);
	if (is_valid)
		memcpy(ret->at, raw.data, raw.len);
	buf_deinit(&raw);
	return is_valid;
}

static int refuse_type(struct cli *c, const char *name, const char *what)
{
	return out_fail(c, CLI_DATAERR, "create a key with ssh-keygen -t ed25519",
		"%s is %s, but only plain Ed25519 keys are supported", name, what);
}

static int refuse_file(struct cli *c, const char *name, const char *flaw)
{
	return out_fail(c, CLI_DATAERR, "use the key's .pub file, which has one line that starts with ssh-ed25519",
		"%s %s", name, flaw);
}

static int parse_other_format(struct cli *c, const char *name, struct bytes text, struct key_public *ret)
{
	struct key_pair pair;

	if (key_public_parse_text(text, ret) == 0 || parse_pem(text, ret))
		return 0;
	if (bytes_starts(text, PEM_BEGIN))
		return refuse_type(c, name, "a PEM key that is damaged or of another type");
	if (!bytes_starts(text, BYTES_LIT("-----BEGIN PRIVATE KEY")) && key_private_parse_text(text, &pair))
		return refuse_file(c, name, "is not a public key in OpenSSH, PEM or libp2p format");
	key_pair_deinit(&pair);
	return refuse_file(c, name, "is a private key");
}

int public_key_parse(struct cli *c, const char *name, struct bytes text, struct key_public *ret)
{
	switch (openssh_parse_key(text, ret)) {
	case OPENSSH_ED25519: break;
	case OPENSSH_UNKNOWN: return parse_other_format(c, name, text_trim(text), ret);
	case OPENSSH_DAMAGED: return refuse_file(c, name, "is a damaged or incomplete OpenSSH public key");
	case OPENSSH_SEVERAL: return refuse_file(c, name, "has further keys or other lines after the first key");
	case OPENSSH_RSA: return refuse_type(c, name, "an RSA key");
	case OPENSSH_DSA: return refuse_type(c, name, "a DSA key");
	case OPENSSH_ECDSA: return refuse_type(c, name, "an ECDSA key");
	case OPENSSH_SECURITY_KEY: return refuse_type(c, name, "a FIDO security key (sk-)");
	case OPENSSH_CERTIFICATE: return refuse_file(c, name, "is an OpenSSH certificate");
	case OPENSSH_RFC4716: return refuse_file(c, name, "is in RFC 4716 format, which ssh-keygen -i converts");
	case OPENSSH_PRIVATE: return refuse_file(c, name, "is an OpenSSH private key, which needs ssh-agent");
	case OPENSSH_ENCRYPTED: return refuse_file(c, name, "is an encrypted private key, which needs ssh-agent");
	}
	return 0;
}

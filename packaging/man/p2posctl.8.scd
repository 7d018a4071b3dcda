p2posctl(8)

# NAME

p2posctl - inspect and manage a p2pos node and its cluster

# SYNOPSIS

*p2posctl* [options] [_COMMAND_]

# DESCRIPTION

*p2posctl* connects to *p2posd*(8) through its control socket. It also signs membership changes; admin keys are never
sent to a daemon. When run on a terminal without a command, it shows *status*.

The text output may change between versions. Scripts should use *--json*, to which fields are only added. Each JSON
document is one object. With *--json*, an error is printed on standard output as
{"error": {code, reason, message, hint, data}}, and the exit status is as listed below.

Secrets are not accepted as command-line arguments. Pass them as @_FILE_, or as - to read standard input.

Three commands help with troubleshooting. *explain* gives the cause of the node's state in its first line, even if the
daemon is not running. *doctor* checks the node and the host, and suggests a fix for each problem. *timeline --cluster*
merges the events of all members in time order.

@commands@

# OFFLINE SIGNING

A membership change can be planned, reviewed, signed and published on four different machines.

Plan it on a node: *p2posctl member plan --add* _ID_ > draft.json

Review it anywhere: *p2posctl member diff* draft.json

Sign it on the machine that has the admin key, which needs no network and no daemon:
*p2posctl member sign* draft.json *--admin-key* @admin.key > signed.json

Publish it on a node: *p2posctl member publish* @signed.json

Or publish it from any machine that can reach a node: *p2posctl member publish* @signed.json *--to* _ADDR_

With *--expect-hash* _HASH_, publishing fails if the current snapshot is not the one that the review was based on.

If *--admin-key* names an OpenSSH public key, *ssh-agent*(1) signs. If another program holds the key, use
*--signer* _CMD_ instead. It runs twice: for the link to the previous snapshot, and for the snapshot.
The command receives the text to sign on standard input. It must print the 64-byte Ed25519 signature of exactly those
bytes in base64. The admin proof is not secret; it is taken from *--admin-proof* or from the current snapshot.

# EXIT STATUS

|[ *0*
:[ Success, or nothing to do
|  *1*
:  Refused or failed; for *health*, degraded; for *doctor*, a check failed
|  *2*
:  For *health* only: the node is unconfigured
|  *64*
:  Usage error, or confirmation is required and there is no terminal
|  *65*
:  Malformed data or an invalid signature
|  *66*
:  An input file does not exist
|  *69*
:  The daemon is not running, or a peer is unreachable
|  *70*
:  Internal error
|  *73*, *74*
:  Cannot write output; storage error
|  *75*
:  Temporary failure (timeout, not ready, busy); try again
|  *76*
:  A peer violated the protocol or does not support it
|  *77*
:  Permission denied
|  *78*
:  Invalid configuration

# ENVIRONMENT

_P2POS\_SOCKET_
	The path of the control socket. *--socket* overrides it.

_NO\_COLOR_
	If set and not empty, disables colour.

# SEE ALSO

*p2pos*(7), *p2posd*(8), *p2pos-config*(5), *p2pos-rpc*(7), *p2pos-protocols*(7)

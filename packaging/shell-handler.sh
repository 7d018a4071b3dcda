#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# p2pos-shell-handler: runs the body of an admin-signed message as a shell script, for p2pos-shell.service
# (docs/guides/messages.md, SECURITY.md).
set -eu

refuse() {
  echo "not run: $1" >&2
  exit 126
}

# The unit already filters the senders. This check also holds if the script is started with another filter.
[ -n "${P2POS_MSG_SIGNED_BY:-}" ] || refuse "the command is not signed by an admin"
# With --file, the body is the name of a file, which must not be mistaken for a command.
[ "$P2POS_MSG_TYPE" != application/vnd.p2pos.file ] || refuse "this handler does not accept --file"
# A command can wait on this server for any time while the handler is off.
[ "$(date +%s)" -lt "$(date -d "$P2POS_MSG_EXPIRES_AT" +%s)" ] || refuse "the command expired at $P2POS_MSG_EXPIRES_AT"

# If the shell read the script from standard input, a command that reads its input would consume the rest of it.
script=$(mktemp)
trap 'rm -f "$script"' EXIT
cat >"$script"
# The shell would take these bytes as part of a word, and go on as root after `cd` or an assignment has gone wrong.
case $(head -n 1 "$script") in
  *"$(printf '\r')") refuse "the script has Windows line endings (CRLF); save it with LF" ;;
  "$(printf '\357\273\277')"*) refuse "the script starts with a byte-order mark; save it without one" ;;
esac

# The same environment and working directory as sshd gives a command. With an empty HOME, $HOME/bin would be /bin.
account=$(getent passwd "$(id -u)") || refuse "user $(id -u) is not in the password database"
IFS=: read -r USER _ _ _ _ HOME SHELL <<END
$account
END
export USER LOGNAME="$USER" HOME="${HOME:-/}" SHELL="${SHELL:-/bin/sh}" PATH
unset STATE_DIRECTORY
cd "$HOME" || cd /
/bin/sh "$script" </dev/null

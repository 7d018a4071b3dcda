#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# p2pos-shell-handler: runs the body of an admin-signed message as a script, for p2pos-shell.service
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
[ -s "$script" ] || refuse "the script is empty"
# The shell would take these bytes as part of a word, and go on as root after `cd` or an assignment has gone wrong.
case $(head -c 4 "$script" | od -An -tx1) in
  ' ef bb bf'*) refuse "the script starts with a byte-order mark; save it without one" ;;
  ' ff fe'* | ' fe ff'* | *' 00'*) refuse "the script is UTF-16 or binary; save it as UTF-8" ;;
esac

# A script from a template often has indentation, empty lines or comments before its interpreter line.
cr=$(printf '\r')
shebang=
is_first=true
while read -r line || [ -n "$line" ]; do
  case $line in
    *"$cr" | '#'*"$cr"*) refuse "the script has Windows or Mac line endings (CRLF or CR); save it with LF" ;;
    '#!!'*) ! "$is_first" || shebang=$line ;; # a banner, even if it mentions a path
    '#!'*/* | '#!'[[:lower:]]*) shebang=${shebang:-$line} ;;
    '#!'*) ! "$is_first" || shebang=$line ;;
    '#'*) ;;
    '') continue ;;
    *) break ;;
  esac
  is_first=false
done <"$script"

# The file is not executed, because /tmp may be mounted noexec. As in Linux, the rest of the line is one argument.
shebang=${shebang:-'#!/bin/sh'}
read -r interpreter argument <<END
${shebang#??}
END
case $interpreter in
  /*) ;;
  *) refuse "the interpreter line needs an absolute path, such as #!/bin/bash" ;;
esac
[ -f "$interpreter" ] || refuse "the interpreter $interpreter is not installed"

# The same environment and working directory as sshd gives a command. With an empty HOME, $HOME/bin would be /bin.
account=$(getent passwd "$(id -u)") || refuse "user $(id -u) is not in the password database"
IFS=: read -r USER _ _ _ _ HOME SHELL <<END
$account
END
export USER LOGNAME="$USER" HOME="${HOME:-/}" SHELL="${SHELL:-/bin/sh}" PATH
unset STATE_DIRECTORY
cd "$HOME" || cd /
"$interpreter" ${argument:+"$argument"} "$script" </dev/null

p2pos-config(5)

# NAME

p2pos-config - configuration file of p2posd

# SYNOPSIS

_/etc/p2pos/config.json_

# DESCRIPTION

The file contains one JSON object. A key that is omitted has its default value. If the file does not exist, *p2posd*(8)
creates it. A dot in a key name below stands for a nested object: *log.level* is written as {"log": {"level": "info"}}.
Durations are strings such as "500ms", "30s", "1m30s" and "2h".

An unknown key is an error, and the message suggests the closest known key. Keys that start with x- and the key $schema
are ignored. Each error is reported with its JSON pointer, and a syntax error with its line and column. *p2posd --check*
and *p2posctl config check* validate the file without starting the daemon.

*p2posctl config set* _KEY_ _VALUE_ changes one key. *p2posctl config apply* _FILE_ shows the differences and then
replaces the whole file. Both commands reload the daemon, and restore the old file if the daemon rejects the new one.
Some keys take effect only after a restart; *p2posctl config diff* lists the changes that are still pending.

@config@

# FILES

_/usr/share/p2pos/config.schema.json_
	The JSON schema, for use in editors. *p2posctl config schema* prints it.

# SEE ALSO

*p2pos*(7), *p2posd*(8), *p2posctl*(8)

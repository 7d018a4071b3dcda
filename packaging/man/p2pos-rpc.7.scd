p2pos-rpc(7)

# NAME

p2pos-rpc - JSON-RPC interface of the p2posd control socket

# DESCRIPTION

*p2posd*(8) serves JSON-RPC 2.0 on the Unix stream socket _/run/p2pos/p2posd.sock_. Each request and each response is
one line of JSON. Parameters are passed by name. An unknown or missing parameter is an error that names the parameter.
A request without an id is executed but not answered. A batch may contain up to 32 requests.

Access depends on the peer credentials of the socket. Root, the service user and members of the group p2pos have the
role *admin* and may call every method. The group named by _control.read\_only\_group_ has the role *reader* and may
call only read-only methods, even if that group is p2pos. The systemd sandbox hides other groups from p2posd, so such a
group connects to a separate socket, _/run/p2pos-readers/p2posd.sock_.

From a shell, *p2posctl rpc list* lists the methods and *p2posctl rpc call* _METHOD_ _JSON_ calls one.

Every error has a stable reason code in data.reason, and a hint. Programs should test the reason code, not the number or
the message. Every result is an object; later versions may add fields to it.

# LIMITS

A line may contain at most 1600 KiB, 16 levels of nesting and 16,896 values. The daemon accepts 64 readers and 192 admins,
not counting those that own a lease, with 16 outstanding calls each.
It disconnects a client that has 8 MiB of unread responses, and a client without a subscription
that has been idle for five minutes.

# NOTIFICATIONS

After *events.subscribe*, the daemon sends *event* notifications. Each has the fields subscription, seq, time and type,
plus the fields of its type. The types include state, member, membership, peer, lease, alert, pending and log. A gap in
seq means that events were dropped because the client read too slowly. Long-running calls send *progress* notifications
with the fields id, num, total, stage and message.

@methods@

@errors@

# SEE ALSO

*p2pos*(7), *p2posd*(8), *p2posctl*(8)

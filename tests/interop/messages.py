# SPDX-License-Identifier: Apache-2.0
"""p2posd exchanges messages with an independent client that was written from docs/internals/messages.proto alone."""
import uuid

from js_rows import JS, P2POSD, scene
from p2pos import strangers, wait_until
from peer import Js
from rows import chapter, check, row

DENIED = 4


@chapter
def messages() -> None:
    with scene() as (_, node, js, _admin):
        with row(JS, "a message is confirmed, and read here"):
            sent = js.do("message", peer=node.peer_id, body="Grüße", topic="hello")
            check(sent["taken"] == [sent["message_id"]] and not sent["refused"], sent)
            got = node.json("msg", "watch", "--topic", "hello", "--once")
            check((got["body"], got["peer_id"]) == ("Grüße", js.peer_id), got)
            check(uuid.UUID(got["id"]).hex == sent["message_id"], got, sent)
        with row(JS, "a duplicate is acknowledged and stored once"):
            again = js.do("message", peer=node.peer_id, body="Grüße", topic="hello", message_id=sent["message_id"])
            check(again["taken"] == sent["taken"], again)
            check(len(node.json("msg", "list", "--topic", "hello")["messages"]) == 1)
        with row(JS, "a forged sender is refused"):
            a = js.do("message", peer=node.peer_id, body="it was not me", **{"from": strangers(1)[0]})
            check(a["refused"] == [{"message_id": a["message_id"], "why": DENIED}] and not a["taken"], a)
        with row(P2POSD, "a message is delivered when js acknowledges it"):
            told = node.json("msg", "send", js.peer_id, "to js", "--topic", "back", "--wait", "delivered")["messages"][0]
            heard = js.wait("message", topic="back")
            check(told["state"] == "delivered" and heard["body"] == "to js", told, heard)
        with row(JS, "a reply is linked to its request"):
            js.do("message", peer=node.peer_id, body="it was js", in_reply_to=heard["message_id"])
            wait_until("it is there", lambda: any(
                m["preview"] == "it was js" for m in node.json("msg", "list")["messages"]))
            answer = next(m for m in node.json("msg", "list")["messages"] if m["preview"] == "it was js")
            check(node.json("msg", "show", answer["id"])["message"]["in_reply_to"] == told["id"], answer, told)
        with row(JS, "a non-member is refused"), Js() as non_member:
            non_member.do("dial", addr=node.addr)
            non_member.refused("message", peer=node.peer_id, body="let me in")

# SPDX-License-Identifier: Apache-2.0
"""A sender filter follows the tags at once."""
from lib.handlers import HandlerCase
from lib.members import set_name_and_tags
from p2pos import Line


class Tags(HandlerCase):
    def test_a_waiting_reader_follows_a_tag_that_moves(self) -> None:
        former, recipient, new = self.cluster
        set_name_and_tags(former, recipient, "former", role="ci")
        with Line(recipient) as line:
            line.send({"jsonrpc": "2.0", "id": 2, "method": "msg.take", "params": {"topic": "job", "from": ["role=ci"], "wait_ms": 50000}})
            set_name_and_tags(new, recipient, "new", role="ci")
            set_name_and_tags(former, recipient, "former", role="web")
            for sender in former, new:
                sender.ctl("msg", "send", recipient.peer_id, "x", "--topic", "job", "--wait", "delivered", check=False)
            self.assertEqual([m["peer_id"] for m in line.read()["result"]["messages"]], [new.peer_id])
        self.assertEqual([(m["peer_id"], m["reason"]) for m in self.dead(recipient, "job")], [(former.peer_id, "sender_not_wanted")])

# SPDX-License-Identifier: Apache-2.0
"""The HTTP API: authentication, event streams in four modes (H-01 to H-07), path assist and relay sessions."""
import base64
import contextlib
import json
import os
import re
import select
import socket
import subprocess
import threading
import time
import unittest
from typing import Any

from lib.abilities import needs
from lib.advice import mark_followed, runs
from lib.certificates import Authority
from lib.http_api import HELLO, NGINX, ApiClient, Nginx, Reply, Socket, WithApi, enable_api
from p2pos import PATIENCE, Answer, Cluster, Net, Node, ctl, run, strangers, wait_until
from signing import Key

MODES = ("binary", "stream", "sse", "long-poll", "websocket")


def auth_param(text: str, name: str) -> str:
    return re.findall(rf'{name}="([^"]*)"', text)[0]


def request_as_peer(api: ApiClient, key: Key, path: str, method: str = "GET", body: bytes | None = None) -> Reply:
    asked = ApiClient(api.port).ask("/events")
    text = next(v for k, v in asked.headers.items() if k == "WWW-Authenticate" and "libp2p-PeerID" in v)
    server = base64.urlsafe_b64decode(auth_param(text, "public-key"))
    parts = (b"challenge-client=" + auth_param(text, "challenge-client").encode(), b"hostname=127.0.0.1", b"server-public-key=" + server)
    signed = b"libp2p-PeerID" + b"".join(bytes([len(p)]) + p for p in parts)
    say = {"public-key": base64.urlsafe_b64encode(b"\x08\x01\x12\x20" + key.public).decode(), "opaque": auth_param(text, "opaque"),
           "challenge-server": "s" * 32, "sig": base64.urlsafe_b64encode(key.sign_bytes(signed)).decode()}
    return ApiClient(api.port).ask(path, method, body, Host=f"127.0.0.1:{api.port}", Authorization="libp2p-PeerID " + ", ".join(
        f'{k}="{v}"' for k, v in say.items()))


class EventReader(threading.Thread):
    """Collects the events of one mode in a background thread."""

    def __init__(self, api: ApiClient, mode: str, query: str = HELLO) -> None:
        super().__init__(daemon=True)
        self.events: list[dict[str, Any]] = []
        self.numbers: list[int] = []
        self.head: dict[str, Any] | None = None
        self.error: Exception | None = None
        self.source = api.read(mode, query)
        self.start()

    def run(self):
        try:
            self.head = next(self.source)
            for e in self.source:
                if e.get("type"):
                    self.events.append(e)
                if greeting := re.search(r"version=n(\d+):", e.get("text", "")):
                    self.numbers.append(int(greeting[1]))
        except Exception as e:  # the node stops before its readers do
            self.error = e


class Events(WithApi):
    def test_h01_ten_thousand_events_are_the_same_in_every_mode(self):
        readers = {mode: EventReader(self.api, mode) for mode in MODES}
        wait_until("all read", lambda: all(r.head for r in readers.values()))
        total, step = 10000, 200
        for first in range(0, total, step):
            self.emit_events(first, step)
            wait_until("all have read", lambda n=first + step - 1: all(r.numbers[-1:] == [n] for r in readers.values()))
        expected = [(e["seq"], e["text"]) for e in readers["binary"].events if "version=n" in e["text"]]
        self.assertEqual(len(expected), total)
        for mode, r in readers.items():
            with self.subTest(mode=mode):
                self.assertEqual(r.numbers, list(range(total)))
                self.assertEqual([(e["seq"], e["text"]) for e in r.events if "version=n" in e["text"]], expected)
        self.assertEqual([e["sse"]["id"] for e in readers["sse"].events[:3]], [str(e["seq"]) for e in readers["sse"].events[:3]])

    def test_h01_filters_match_those_of_p2posctl(self):
        mine = EventReader(self.api, "stream", "type=log&type=state&level=debug&module=CONTROL")
        wait_until("it reads", lambda: mine.head)
        self.emit_events(0, 8)
        wait_until("greetings", lambda: len(mine.numbers) == 8)
        self.assertEqual({(e["type"], e["level"], e["module"]) for e in mine.events}, {("log", "debug", "CONTROL")})
        a = self.api.ask("/events?type=weather")
        self.assertEqual((a.status, a.json["error"]["reason"]), (400, "filter"))

    def test_h02_an_unknown_mode_is_rejected_with_the_list_of_modes(self):
        for path, headers in (("/events?mode=pigeon", {}), ("/connect", {"X_Connect_Mode": "pigeon"})):
            a = self.api.ask(path, **headers)
            self.assertEqual(a.status, 400)
            for mode in ("binary", "sse", "long-poll", "websocket"):
                self.assertIn(mode, a.json["error"]["message"])

    def test_h03_response_headers_disable_caching_and_proxy_buffering(self):
        with self.api.send("/events", Accept="text/event-stream") as r:
            self.assertEqual((r.headers["Cache-Control"], r.headers["X-Accel-Buffering"], r.headers["X-P2pos-Connect-Mode"]),
                             ("no-store", "no", "sse"))

    @unittest.skipUnless(os.path.exists(NGINX), "no nginx here: apt install nginx-light")
    def test_h03_nginx_forwards_events_without_delay(self):
        with Nginx(self.cluster.dir, self.api) as proxy:
            readers = {mode: EventReader(proxy.api, mode) for mode in ("binary", "stream", "sse", "long-poll")}
            wait_until("all read", lambda: all(r.head for r in readers.values()))
            for i in range(3):  # each batch must arrive before the next is produced
                self.emit_events(8 * i, 8)
                wait_until("greetings", lambda n=8 * i + 7: all(r.numbers[-1:] == [n] for r in readers.values()))
            self.assertEqual(readers["sse"].head["x-p2pos-connect-mode"], "sse")

    def test_h04_sse_resumes_from_the_last_event_id(self):
        source = self.api.read("sse", HELLO)
        next(source)
        ready = next(source)["sse"]
        self.assertEqual(ready[""], "ready")
        self.emit_events(0, 8)  # before the client has received any event
        source.close()
        again = self.api.read("sse", HELLO, Last_Event_ID=ready["id"])
        next(again)
        seen = [e for e in (next(again) for _ in range(9)) if "data" in e["sse"]]
        self.assertEqual(len(seen), 8)
        self.assertEqual((seen[0]["sse"]["event"], seen[0]["sse"]["id"]), ("log", str(seen[0]["seq"])))
        again.close()
        lost = self.api.read("sse", HELLO, Last_Event_ID="5")
        next(lost)
        next(lost)
        self.assertEqual(next(lost)["sse"]["event"], "gap")

    def test_h04_an_idle_stream_carries_pings(self):
        began = time.monotonic()
        sources = {mode: self.api.send(f"/events?mode={mode}&type=lease") for mode in ("sse", "stream", "binary")}
        self.assertEqual(sources["stream"].readline(), b"\n")
        self.assertGreaterEqual(time.monotonic() - began, 4.5)
        self.assertEqual(sources["binary"].read(4), bytes(4))
        received = b"".join(sources["sse"].readline() for _ in range(4))
        self.assertRegex(received, rb"^:ready\nid: \d+\n\n:ping\n")

    def test_h05_a_long_poll_returns_at_the_first_event_or_after_25_s(self):
        began = time.monotonic()
        empty = EventReader(self.api, "long-poll", "type=lease")
        source = self.api.read("sse")
        after = [next(source), next(source)][1]["sse"]["id"]
        source.close()
        self.emit_events(0, 8)
        a = self.api.ask(f"/events?mode=poll&after={after}&{HELLO}").json
        self.assertIn("version=n", json.dumps(a["events"]))
        self.assertGreaterEqual(a["after"], a["events"][-1]["seq"])
        with self.api.send("/events?mode=poll&type=lease") as r:
            self.assertEqual(json.loads(r.read())["events"], [])
        self.assertGreaterEqual(time.monotonic() - began, 24.5)
        self.assertIsNone(empty.error)

    def test_h06_a_slow_reader_gets_a_gap_event(self):
        stopped = {mode: socket.socket() for mode in ("sse", "binary")}
        for mode, s in stopped.items():
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            s.settimeout(PATIENCE)
            s.connect(("127.0.0.1", self.api.port))
            s.sendall(f"GET /events?mode={mode}&{HELLO}&token={self.api.token} HTTP/1.1\r\nHost: 127.0.0.1:{self.api.port}\r\n\r\n".encode())
            self.assertIn(b"200 OK", s.recv(15))
        on_time = EventReader(self.api, "stream")
        wait_until("it reads", lambda: on_time.head)
        count = 1000
        for first in range(0, count, 200):
            self.emit_events(first, 200, "x" * 900)
            wait_until("the other one is on time", lambda n=first + 199: on_time.numbers[-1:] == [n])
        self.assertEqual(on_time.numbers, list(range(count)))
        for mode, s in stopped.items():
            received = b""
            while b'"type":"gap"' not in received:
                received = received[-100:] + s.recv(65536)
            with self.subTest(mode=mode):
                self.emit_events(count, 8)
                while b"version=n%d:" % count not in received:
                    received = received[-2000:] + s.recv(65536)
            s.close()

    def test_h07_an_oversized_frame_closes_the_websocket(self):
        s = Socket(self.api, "/events?type=lease")
        self.assertEqual(s.status, 101)
        self.assertIn("X-P2pos-Connect-Mode: websocket", s.head)
        s.send(b"x" * 65536)  # the node discards it
        s.send(b"are you there", 0x89)
        self.assertEqual(s.frame(), (10, b"are you there"))
        with contextlib.suppress(ConnectionError):
            s.send(b"x" * 65537)
        self.assertEqual(s.frame(), (8, (1009).to_bytes(2, "big")))
        s.close()


class Assist(unittest.TestCase):
    """Path assist (H-10 to H-12): the addresses at which a member can be reached."""

    def test_working_paths_are_listed_best_first(self):
        with Cluster(2) as c:
            c.form()
            c.wait_mesh()
            n, other = c
            api = enable_api(n)
            c.wait_mesh()

            def ask(**wishes: object) -> Reply:
                return api.ask("/api/p2p/assist", "POST", json.dumps(wishes).encode())

            def probe_both_paths() -> Reply | None:
                """A path is omitted if its pings take more than 200 ms, or if its address is not known yet."""
                reply = ask(peer=other.peer_id, reality=True, fec={"k": 3}, mood="curious")
                self.assertEqual(reply.status, 200, reply.body)
                return reply if len(reply.json["paths"]) >= 2 else None

            a = wait_until("both paths respond in time", probe_both_paths)
            paths = a.json["paths"]
            self.assertEqual([p["priority"] for p in paths], list(range(1, len(paths) + 1)))
            self.assertEqual({p["transport"] for p in paths}, {"quic-v1", "tcp"})
            for p in paths:
                self.assertRegex(p["address"], rf"^/ip4/127.0.0.1/(udp|tcp)/{other.port}(/quic-v1)?$")
                self.assertTrue(1 <= p["answered"] <= p["tries"] <= 3 and 0 < p["rtt_ms"] <= 200, p)
            order = [(-p["answered"] / p["tries"], p["rtt_ms"]) for p in paths]
            self.assertEqual(order, sorted(order))
            self.assertEqual((a.json["unsupported"], a.json["keep_alive_s"], a.json["reconnect"]),
                             (["reality", "fec"], 30, {"first_ms": 1000, "max_ms": 60000}))
            self.assertEqual(n.rpc("assist.get", peer=other.peer_id)["peer_id"], other.peer_id)
            c.wait_mesh()  # the probes have not closed any connection

            # H-11: the node probes neither arbitrary addresses nor unknown peers.
            self.assertEqual(ask(addresses=["/ip4/192.0.2.1/tcp/22"]).status, 403)
            self.assertEqual(ask(peer=strangers(1)[0]).status, 404)
            self.assertEqual(api.ask("/api/p2p/assist", "POST", b"[]").status, 400)

            # Names work like peer IDs, and no field of a CommuCat request is silently ignored.
            other.ctl("config", "set", "node.name", "web2")
            wait_until("the name is known", lambda: ask(peer="web2").status == 200)
            for fields in ({"peer": "web2"}, {"peer": other.peer_id[:20]},
                           {"peer_hint": "web2", "paths": [], "min_paths": None, "fec": None}):
                a = ask(**fields)
                self.assertEqual((a.status, a.json["peer_id"], a.json["unsupported"]), (200, other.peer_id, []))
            wait_until("a path responds in time", lambda: ask(peer="web2", min_paths=1).status == 200)
            for status, reason, word, fields in (
                    (404, "not_found", "Member", {"peer_hint": "nobody"}),
                    (409, "ambiguous", "more than one", {"peer": "@all"}),
                    (409, "too_few_paths", "min_paths", {"peer": "web2", "min_paths": 8}),
                    (400, "invalid", "min_paths", {"min_paths": 9}),
                    (400, "invalid", "min_paths", {"min_paths": "2"}),
                    (400, "invalid", "peer_hint", {"peer_hint": 7}),
                    (400, "invalid", "peer_hint", {"peer_hint": "web2", "peer": n.peer_id}),
                    (400, "invalid", "paths", {"paths": [{"address": "127.0.0.1", "port": other.port}]})):
                a = ask(**fields)
                self.assertEqual((a.status, a.json["error"]["reason"]), (status, reason), fields)
                self.assertIn(word, a.json["error"]["message"])

            # A contact can ask about this node, but learns nothing about other members.
            def status_for(node: Node, peer: str) -> int:
                body = json.dumps({"peer": peer}).encode()
                return request_as_peer(api, Key.load(node.dir / "node.key"), "/api/p2p/assist", "POST", body).status

            contact = c.add()
            contact.init("elsewhere")
            n.ctl("contact", "add", contact.peer_id)
            for peer in ("web2", "@all", other.peer_id, other.peer_id[:20]):
                self.assertEqual(status_for(contact, peer), 404, peer)
            self.assertEqual((status_for(contact, n.peer_id), status_for(other, "web2")), (200, 200))

            other.stop()
            self.assertEqual(ask(peer=other.peer_id).json["paths"], [])


class RelaySessions(WithApi):
    """Relay sessions (H-20 to H-22): two HTTP clients exchange frames through the node."""

    def setUp(self) -> None:
        self.clients = {}
        for name in ("anna", "bob", "eve"):
            name = f"{name}-{self.id().rsplit('.', 1)[1]}"[:40]
            secret = self.node.json("http", "token", "create", name, "--scope", "relay")["secret"]
            self.clients[name.partition("-")[0]] = (name, ApiClient(self.api.port, secret))
        self.open: list[Socket] = []

    def tearDown(self) -> None:
        for s in self.open:
            s.close()

    def create_session(self, maker: str, *peers: str) -> Reply:
        names = [self.clients[p][0] for p in peers]
        return self.clients[maker][1].ask("/p2p/session", "POST", json.dumps({"peers": names}).encode())

    def join_session(self, who: str, word: str) -> Socket:
        s = Socket(self.clients[who][1], "/p2p")
        self.assertEqual(s.status, 101)
        self.open.append(s)
        s.send(word.encode())
        return s

    def connect_pair(self) -> tuple[Socket, Socket]:
        tokens = self.create_session("anna", "anna", "bob").json["tokens"]
        first, second = (self.join_session(who, tokens[self.clients[who][0]]) for who in ("anna", "bob"))
        self.assertEqual((first.frame(), second.frame()), ((1, b"OK"), (1, b"OK")))
        return first, second

    def test_h20_a_session_token_admits_only_its_own_client(self):
        self.assertEqual(self.create_session("eve", "anna", "bob").status, 403)
        made = self.create_session("anna", "bob", "anna")
        self.assertEqual(made.status, 201)
        tokens = made.json["tokens"]
        self.assertEqual(self.join_session("eve", tokens[self.clients["bob"][0]]).frame(), (8, (1008).to_bytes(2, "big")))
        self.assertEqual(self.join_session("bob", "0" * 32).frame(), (8, (1008).to_bytes(2, "big")))
        bob = self.join_session("bob", tokens[self.clients["bob"][0]])
        self.assertEqual(self.join_session("bob", tokens[self.clients["bob"][0]]).frame(), (8, (1008).to_bytes(2, "big")))
        anna = self.join_session("anna", tokens[self.clients["anna"][0]])
        self.assertEqual((anna.frame(), bob.frame()), ((1, b"OK"), (1, b"OK")))

    def test_h21_frames_are_forwarded_unchanged_in_both_directions(self):
        anna, bob = self.connect_pair()
        anna.send("café".encode())
        bob.send(bytes(range(256)), 0x82)
        bob.send(b"half", 0x01)
        bob.send(b"", 0x80)
        self.assertEqual(bob.frame(), (1, "café".encode()))
        self.assertEqual([anna.frame() for _ in range(3)], [(2, bytes(range(256))), (1, b"half"), (0, b"")])

    def test_h22_slow_readers_cause_backpressure_and_lose_nothing(self):
        anna, bob = self.connect_pair()
        count = 1000
        sent = []

        def send() -> None:
            for i in range(count):
                anna.send(i.to_bytes(4, "big") * 16000, 0x82)
                sent.append(i)

        sender = threading.Thread(target=send, daemon=True)
        sender.start()
        wait_until("it is held up", lambda: self.is_stalled(sent))
        self.assertLess(len(sent), count)
        for i in range(count):
            kind, content = bob.frame()
            self.assertEqual((kind, content[:4], len(content)), (2, i.to_bytes(4, "big"), 64000))
        sender.join(PATIENCE)
        anna.close()
        self.assertEqual(bob.frame(), (8, (1000).to_bytes(2, "big")))  # closing one side closes the other

    @staticmethod
    def is_stalled(sent: list[int]) -> bool:
        before = len(sent)
        time.sleep(0.3)
        return 0 < before == len(sent)

    def test_h22_sessions_and_their_traffic_are_limited(self):
        for _ in range(4):
            self.assertEqual(self.create_session("anna", "anna", "bob").status, 201)
        self.assertEqual(self.create_session("anna", "anna", "bob").status, 503)
        self.assertEqual(self.create_session("bob", "anna", "bob").status, 201)
        metrics = self.node.ctl("metrics").out
        self.assertGreaterEqual(int(re.findall(r"^p2pos_http_sessions (\d+)", metrics, re.M)[0]), 5)
        tokens = self.create_session("eve", "eve", "bob").json["tokens"]
        eve, bob = (self.join_session(who, tokens[self.clients[who][0]]) for who in ("eve", "bob"))
        self.assertEqual((eve.frame(), bob.frame()), ((1, b"OK"), (1, b"OK")))
        self.node.ctl("config", "set", "http.relay_limit", "0")
        eve.send(b"x")
        self.assertEqual((eve.frame(), bob.frame()), ((8, (1013).to_bytes(2, "big")),) * 2)
        self.node.ctl("config", "set", "http.relay_limit", "2048")


class Access(WithApi):
    @runs("to create a token, run on the node: p2posctl http token create --scope %s")
    def test_requests_without_a_token_get_a_hint_to_create_one(self):
        a = ApiClient(self.api.port).ask("/events")
        self.assertEqual(a.status, 401)
        command = a.json["error"]["hint"].partition(": ")[2]
        self.assertTrue(command.startswith("p2posctl "), command)
        token = self.node.json(*command.split()[1:])
        mark_followed(a.json["error"]["hint"])
        self.assertNotIn(token["secret"], self.node.ctl("--json", "http", "token").out)
        with ApiClient(self.api.port, token["secret"]).send("/events?mode=binary&type=lease") as r:
            self.assertEqual(r.status, 200)
            self.node.ctl("http", "token", "revoke", token["token"]["name"])
            self.assertEqual(r.read(), b"")  # revoking a token closes its streams
        self.assertEqual(ApiClient(self.api.port, token["secret"]).ask("/events").status, 401)

    def test_a_token_has_scopes_and_an_expiry_and_survives_a_restart(self):
        with Cluster(1) as c:
            n = c[0]
            n.init()
            api = enable_api(n)
            other = n.json("http", "token", "create", "other", "--scope", "relay")["secret"]
            brief = n.json("http", "token", "create", "brief", "--ttl", "1s")["secret"]
            a = ApiClient(api.port, other).ask("/events")
            self.assertEqual((a.status, a.json["error"]["reason"]), (403, "permission_denied"))
            wait_until("it is over", lambda: ApiClient(api.port, brief).ask("/events?mode=x").status == 401)
            states = {t["name"]: t["state"] for t in n.json("http", "token", "list")["tokens"]}
            self.assertEqual((states["other"], states["brief"]), ("valid", "over"))
            for at_once in (True, False):
                n.kill() if not at_once else n.stop()
                n.start()
                n.wait_state("healthy")
                self.assertEqual(api.ask("/events?mode=x").status, 400)

    def test_a_peer_authenticates_with_its_key(self):
        known = request_as_peer(self.api, Key.load(self.node.dir / "node.key"), "/events?mode=x")
        self.assertEqual(known.status, 400)  # authenticated, but the mode is invalid
        bearer = auth_param(known.headers["Authentication-Info"], "bearer")
        self.assertEqual(ApiClient(self.api.port).ask("/events?mode=x", Authorization=f'libp2p-PeerID bearer="{bearer}"').status, 400)
        non_member = request_as_peer(self.api, Key(bytes(32)), "/events?mode=x")
        self.assertEqual((non_member.status, non_member.json["error"]["reason"]), (403, "permission_denied"))

    def test_a_contact_reads_events_only_with_a_token(self):
        with Cluster(1) as c:
            n = c[0]
            n.init()
            api = enable_api(n)
            contact = c.add()
            contact.init("elsewhere")
            n.ctl("contact", "add", contact.peer_id)
            key = Key.load(contact.dir / "node.key")
            for path in ("/events?mode=x", "/connect?mode=x"):  # an authorized client gets 400 for this mode
                a = request_as_peer(api, key, path)
                self.assertEqual((a.status, a.json["error"]["reason"]), (403, "permission_denied"))
                self.assertIn("--scope events", a.json["error"]["hint"])
            self.assertEqual(request_as_peer(api, key, "/api/p2p/assist", "POST", b"{}").status, 200)
            session = request_as_peer(api, key, "/p2p/session", "POST", json.dumps({"peers": [contact.peer_id, "bob"]}).encode())
            self.assertEqual(session.status, 201)
            bearer = auth_param(session.headers["Authentication-Info"], "bearer")
            self.assertEqual(ApiClient(api.port, bearer).ask("/events?mode=x").status, 403)
            token = n.json("http", "token", "create", "friend", "--scope", "events")["secret"]
            with ApiClient(api.port, token).send("/events") as r:
                self.assertEqual(r.status, 200)

    def test_other_hosts_and_origins_are_rejected(self):
        self.assertEqual(self.api.ask("/events", Host="evil.example").status, 421)
        self.assertEqual(self.api.ask("/events?mode=x", Host=f"localhost:{self.api.port}").status, 400)
        self.assertEqual(self.api.ask("/events", Origin="https://evil.example").status, 403)
        a = self.api.ask("/events", "OPTIONS", Origin="https://status.example.org")
        self.assertEqual((a.status, a.headers["Access-Control-Allow-Origin"]), (204, "https://status.example.org"))
        self.assertIn("Authorization", a.headers["Access-Control-Allow-Headers"])
        with self.api.send("/events", Origin="https://status.example.org") as r:
            self.assertEqual((r.status, r.headers["Access-Control-Allow-Origin"]), (200, "https://status.example.org"))
            self.assertIsNone(r.headers["Set-Cookie"])

    def test_request_size_and_client_count_are_limited(self):
        self.assertEqual(self.api.ask("/events", X="x" * 8192).status, 431)
        self.assertEqual(self.api.ask("/events", "POST", b"x" * 16385).status, 413)
        self.assertEqual(self.api.ask("/nothing").status, 404)
        self.assertEqual(self.api.ask("/events", "DELETE").status, 405)
        idle = [socket.create_connection(("127.0.0.1", self.api.port), timeout=PATIENCE) for _ in range(9)]
        self.assertEqual(idle[8].recv(1), b"")  # one address may have eight incomplete requests
        idle[0].sendall(b"GET /nothing HTTP/1.1\r\n\r\n")
        self.assertIn(b" 421 ", idle[0].recv(100))
        while not select.select([idle[1]], [], [], 0.2)[0]:
            idle[1].sendall(b"G")  # sending single bytes does not extend the deadline
        with contextlib.suppress(ConnectionResetError):  # closing with an unread byte resets the connection
            self.assertEqual(idle[1].recv(1), b"")
        self.assertEqual(idle[2].recv(1), b"")
        for s in idle:
            s.close()

    def test_metrics_can_share_the_listen_address(self):
        with Cluster(1) as c:
            n = c[0]
            n.init()
            api = enable_api(n)
            n.configure(metrics={"listen": f"127.0.0.1:{api.port}"})
            n.stop()
            n.start()
            a = ApiClient(api.port).ask("/metrics")
            self.assertEqual(a.status, 200)
            self.assertIn(b"p2pos_http_requests_total", a.body)
            self.assertEqual(ApiClient(api.port).ask("/events").status, 401)
            by_name = f"{os.uname().nodename}:{api.port}"
            self.assertEqual([ApiClient(api.port).ask(p, Host=by_name).status for p in ("/metrics", "/events")], [200, 421])


@needs("netns")
class Exposed(unittest.TestCase):
    def test_a_listener_beyond_loopback_requires_tls(self):
        with Net(1) as net, Cluster(1, hosts=net.hosts, netns=net.names) as c:
            n, host = c[0], net.hosts[0]
            n.init()
            authority = Authority(c.dir)
            authority.sign(n.dir / "cert.pem", n.dir / "key.pem", f"DNS:node.example,IP:{host}")
            n.configure(http={"listen": f"{host}:4103"})
            a = ctl("--json", "config", "check", n.dir / "config.json", check=False)
            self.assertIn("/http/listen", a.out)
            n.configure(http={"listen": f"{host}:4103", "expose": True}, wss={"cert": "cert.pem", "key": "key.pem"})
            n.start()
            n.wait_state("healthy")
            token = n.json("http", "token", "create")["secret"]

            def curl(url: str, *more: str) -> Answer:
                return run(["curl", "-s", "-m", "20", "-o", "/dev/null", "-w", "%{http_code}", "--cacert", authority.path, "-H",
                            f"Authorization: Bearer {token}", *more, url], netns=n.netns, check=False)
            self.assertEqual(curl(f"https://{host}:4103/events?mode=x").out, "400")
            self.assertEqual(curl("https://node.example:4103/events?mode=x", "--resolve", f"node.example:4103:{host}").out, "400")
            self.assertEqual(curl("https://node.example:4103/events?mode=x", "--resolve", f"node.example:4103:{host}", "-H",
                                  "Host: other.example").out, "421")
            self.assertEqual(curl(f"http://{host}:4103/events").out, "000")
            with subprocess.Popen(["ip", "netns", "exec", n.netns, "curl", "-sN", "-m", str(PATIENCE), "--cacert", authority.path,  # noqa: S603
                                   f"https://{host}:4103/events?mode=sse&token={token}"], stdout=subprocess.PIPE) as reader:
                first = reader.stdout.readline()
                reader.kill()
            self.assertEqual(first, b":ready\n")

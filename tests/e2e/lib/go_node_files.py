# SPDX-License-Identifier: Apache-2.0
"""Creates the files of a node of the Go implementation, and the admin bundle that its installer printed.

The files are derived from a p2posd node, and have the same key, cluster and members.
"""
import base64
import json
import pathlib
import shutil
import sqlite3
import tempfile

from p2pos import Node

PEERS = ("CREATE TABLE `peers` (`peer_id` text NOT NULL,`last_remote_addr` text,`last_seen_at` datetime,"
         "`last_ping_rtt_ms` real,`last_ping_ok` numeric,`last_ping_at` datetime,`reachability` text,"
         "`observed_by` text,PRIMARY KEY (`peer_id`))")
ZERO = {"cluster_id": "", "peer_id": "", "role": "", "valid_from": "", "valid_to": "", "sig": ""}


def write_database(directory: pathlib.Path, members: dict[str, str]) -> None:
    """Writes the database as a stopped node leaves it, with the rows only in the write-ahead log. `members` maps
    each peer ID to its last address.
    """
    with tempfile.TemporaryDirectory() as there:
        db = sqlite3.connect(pathlib.Path(there) / "sqlite.db", isolation_level=None)
        db.execute("PRAGMA journal_mode=WAL")
        db.execute("PRAGMA wal_autocheckpoint=0")
        db.execute(PEERS)
        db.executemany("INSERT INTO peers VALUES (?, ?, '2026-02-21 11:11:01.5+00:00', NULL, 0, NULL, 'online', '')",
                       members.items())
        for path in pathlib.Path(there).iterdir():
            shutil.copy(path, directory)
        db.close()


def write_directory(directory: pathlib.Path, config: dict[str, object], key: str, members: dict[str, str]) -> None:
    """Converts a p2posd configuration and node.key. The Go implementation stores the key in its world-readable
    configuration.
    """
    directory.mkdir(parents=True, exist_ok=True)
    kept = {k: v for k, v in config.items() if k in ("cluster_id", "system_pubkey", "init_connections", "listen")}
    kept |= {"network_mode": "auto", "update_channel": "stable", "admin_proof": ZERO, "node_private_key": key.strip(),
             "auto_tls": {"mode": "auto", "user_email": "", "port": 4101, "cache_dir": ".autotls-cache", "forge_auth": ""}}
    (directory / "config.json").write_text(json.dumps(kept, indent=2))
    (directory / "config.json").chmod(0o644)
    write_database(directory, members)


def bundle(admin: pathlib.Path) -> str:
    """Converts an admin directory to the Go implementation's bundle, which has no system key and a multi-line proof."""
    proof = json.loads((admin / "admin.proof").read_text())
    text = json.dumps({"v": 1, "cluster_id": proof["cluster_id"], "bootstrap": "/dnsaddr/init.example.org",
                       "admin_priv": (admin / "admin.key").read_text().strip()})
    text = text[:-1] + f', "admin_proof":{json.dumps(proof, indent=2)}}}'
    return "p2pos-admin://" + base64.b64encode(text.encode()).decode() + "\n"


def convert_to_go_node(node: Node, members: dict[str, str], **config: object) -> pathlib.Path:
    """Replaces the node's files with a directory of the Go implementation, and returns that directory."""
    there = node.dir.parent / f"old-{node.name}"
    write_directory(there, {**node.config, **config}, (node.dir / "node.key").read_text(), members)
    for path in node.dir.iterdir():
        if path.is_file():
            path.unlink()
    return there

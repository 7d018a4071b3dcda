# SPDX-License-Identifier: Apache-2.0
# Three nodes for trying p2pos: `docker compose up --wait`. See docs/guides/containers.md.
# Every node can read all of the cluster's keys, so do not use this layout in production.
x-confined: &confined
  image: localhost/p2pos
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

x-node: &node
  <<: *confined
  depends_on:
    setup: {condition: service_completed_successfully}
  restart: unless-stopped
  healthcheck:
    test: [CMD, p2posctl, health]
    interval: 2s
    start_period: 1m

services:
  # Generates the keys and the membership. A second run changes nothing.
  setup:
    <<: *confined
    build:
      context: .
      dockerfile: Containerfile
      args: {BASE: "${P2POS_BASE:-debian:13-slim}"}
    entrypoint: [sh, -ec]
    command:
      - |
        printf '%s\n' 'node1 node1' 'node2 node2' 'node3 node3' >/data/hosts
        p2posctl init --cluster demo --hosts @/data/hosts --out /cluster/demo
    volumes: ["cluster:/cluster"]
  node1:
    <<: *node
    hostname: node1
    environment: {P2POS_ARCHIVE: /cluster/demo/servers/node1.tar.gz}
    volumes: ["node1:/data", "cluster:/cluster:ro"]
  node2:
    <<: *node
    hostname: node2
    environment: {P2POS_ARCHIVE: /cluster/demo/servers/node2.tar.gz}
    volumes: ["node2:/data", "cluster:/cluster:ro"]
  node3:
    <<: *node
    hostname: node3
    environment: {P2POS_ARCHIVE: /cluster/demo/servers/node3.tar.gz}
    volumes: ["node3:/data", "cluster:/cluster:ro"]

volumes:
  cluster:
  node1:
  node2:
  node3:

---
# SPDX-License-Identifier: Apache-2.0
p2pos_keys_dir: "~/p2pos-{{ p2pos_cluster | default('') }}"
p2pos_ctl: p2posctl
p2pos_package: ""
p2pos_repository: ""
p2pos_repository_key: ""
p2pos_channel: stable
p2pos_upgrade: false
p2pos_listen: []
p2pos_member_role: ""
p2pos_tags: {}
p2pos_removed_tags: []
p2pos_services: {}
p2pos_removed_services: []
p2pos_disable_units: false
p2pos_wait_for_services: true
p2pos_postgres_primary: ""
p2pos_postgres_networks: []
p2pos_postgres_user: ""
p2pos_postgres_password: ""
p2pos_metrics: {}
p2pos_notify_hooks: {}
p2pos_notify_environment: {}
p2pos_notify_overrides: {}
p2pos_state_hooks: {}
p2pos_hook_states: [healthy, degraded]
p2pos_removed_hooks: []
p2pos_removed_system_keys: []
p2pos_replace: false
p2pos_timeout: 300

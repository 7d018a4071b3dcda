---
# SPDX-License-Identifier: Apache-2.0
# Names with two underscores are internal.
p2pos__keys: "{{ p2pos__settings.keys_dir }}"
p2pos__ctl: p2posctl --wait-daemon={{ p2pos_timeout }}s --timeout {{ p2pos_timeout }}s
p2pos__listen_options: "{{ p2pos_listen | map('regex_replace', '^', '--listen=') | list }}"
p2pos__service_turns: "{{ ansible_play_batch | p2pos_service_turns(hostvars) }}"
p2pos__source_file: /etc/apt/sources.list.d/p2pos.sources
p2pos__source: "{{ lookup('ansible.builtin.template', 'p2pos.sources.j2') if p2pos_repository else '' }}"
p2pos__package_file: /var/cache/p2pos.deb
# This file tells an interrupted upgrade from a drain by the operator.
p2pos__drain_file: /var/lib/p2pos-ansible.drained

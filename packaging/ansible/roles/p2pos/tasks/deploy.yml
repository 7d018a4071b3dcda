---
# SPDX-License-Identifier: Apache-2.0
# Changes the services for which this server is the holder, or is not, according to p2pos__is_holder.
- name: Remove services from the {{ 'holders' if p2pos__is_holder else 'standbys' }}
  ansible.builtin.command:
    cmd: "{{ p2pos__ctl }} service remove {{ item | quote }}"
    removes: /etc/p2pos/services/{{ item }}.json
  loop: "{{ p2pos_removed_services }}"
  when: (item in p2pos__now.held) == p2pos__is_holder

- name: Add or change services on the {{ 'holders' if p2pos__is_holder else 'standbys' }}
  ansible.builtin.command:
    cmd: "{{ p2pos__ctl }} service add {{ item }} - {{ '--dry-run' if ansible_check_mode else '' }}"
    stdin: "{{ p2pos_services[item] | to_json }}"
  loop: "{{ p2pos_services | list }}"
  loop_control:
    index_var: p2pos__index
  when:
    - (item in p2pos__now.held) == p2pos__is_holder
    - p2pos__tried.results[p2pos__index].stdout == 'true' or item not in p2pos__now.supervised
  throttle: 1
  check_mode: false
  changed_when: true

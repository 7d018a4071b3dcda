---
# SPDX-License-Identifier: Apache-2.0
- name: Prepare the PostgreSQL primary, and the copies that have their service
  p2pos_postgres:
    step: existing
    definitions: "{{ p2pos_services }}"
    primary: "{{ p2pos_postgres_primary }}"
    networks: "{{ p2pos_postgres_networks }}"
    user: "{{ p2pos_postgres_user }}"
    password: "{{ p2pos_postgres_password }}"
    timeout: "{{ p2pos_timeout }}"
  register: p2pos__existing_copies
  when: p2pos_postgres_primary | length > 0

- name: Prepare the new PostgreSQL standbys
  p2pos_postgres:
    step: new
    definitions: "{{ p2pos_services }}"
    primary: "{{ p2pos_postgres_primary }}"
    networks: "{{ p2pos_postgres_networks }}"
    user: "{{ p2pos_postgres_user }}"
    password: "{{ p2pos_postgres_password }}"
    timeout: "{{ p2pos_timeout }}"
  register: p2pos__new_copies
  when: p2pos_postgres_primary | length > 0

# A definition that one server refuses is deployed on none.
- name: Try the definitions
  p2pos_service:
    step: plan
    names: "{{ p2pos_services | reject('in', p2pos__unprepared) | list }}"
    removed: "{{ p2pos_removed_services }}"
    definitions: "{{ p2pos_services }}"
    disable_units: "{{ p2pos_disable_units }}"
    timeout: "{{ p2pos_timeout }}"
  vars:
    p2pos__unprepared: "{{ p2pos__existing_copies.pending | default([]) + p2pos__new_copies.pending | default([]) }}"
  register: p2pos__services

- name: Remove services from the standbys
  p2pos_service:
    step: remove
    names: "{{ p2pos_removed_services | difference(p2pos__services.held) }}"
    timeout: "{{ p2pos_timeout }}"
  when: p2pos_removed_services | length > 0

- name: Remove services from the holders
  p2pos_service:
    step: remove
    names: "{{ p2pos_removed_services | intersect(p2pos__services.held) }}"
    timeout: "{{ p2pos_timeout }}"
  when: p2pos_removed_services | length > 0

# Otherwise, each repetition of a failed run would deploy a broken definition on one more server.
- name: Check the servers that already have a new definition
  p2pos_service:
    step: verify
    names: "{{ p2pos__deployed }}"
    timeout: "{{ p2pos_timeout }}"
  vars:
    p2pos__due_anywhere: "{{ p2pos__service_turns | map(attribute='names') | flatten }}"
    p2pos__deployed: "{{ p2pos_services | list | intersect(p2pos__due_anywhere) | difference(p2pos__services.due) }}"
  when: p2pos_wait_for_services | bool and p2pos__deployed | length > 0 and not ansible_check_mode

- name: Change the services of one server at a time
  ansible.builtin.include_tasks: deploy.yml
  loop: "{{ p2pos__service_turns }}"
  loop_control:
    loop_var: p2pos__turn
    label: "{{ p2pos__turn.host }}"

- name: Wait until every service runs
  p2pos_service:
    step: verify
    names: "{{ p2pos_services | list }}"
    is_complete: true
    timeout: "{{ p2pos_timeout }}"
  when: p2pos_wait_for_services | bool and p2pos_services | length > 0 and not ansible_check_mode

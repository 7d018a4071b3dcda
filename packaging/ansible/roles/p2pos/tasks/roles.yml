---
# SPDX-License-Identifier: Apache-2.0
- name: Read the peer ID of a node that this run has started
  ansible.builtin.command: "{{ p2pos__ctl }} node id --field peer_id"
  register: p2pos__role_id
  changed_when: false
  when: not p2pos__server.peer_id
  any_errors_fatal: true

# In check mode, it only reads, and needs a server that is already a running member.
- name: Grant tags, and the services of non-voting members
  p2pos_grants:
    check_only: "{{ ansible_check_mode }}"
    timeout: "{{ p2pos_timeout }}"
  check_mode: false
  register: p2pos__grants
  when:
    - inventory_hostname == p2pos__plan.seed and p2pos__plan.grants
    - not ansible_check_mode or (not p2pos__plan.is_new and p2pos__server.node_state != 'stopped')
  any_errors_fatal: true

# Only a quorum has confirmed the change. An older p2posd fails the command, and needs no grant.
- name: Wait until the server has received its grants
  ansible.builtin.command: "{{ p2pos__ctl }} cluster export --field description.revision"
  register: p2pos__revision
  changed_when: false
  failed_when: p2pos__revision.stdout == hostvars[p2pos__plan.seed].p2pos__grants.revision
  until: p2pos__revision.stdout != hostvars[p2pos__plan.seed].p2pos__grants.revision
  retries: "{{ p2pos_timeout }}"
  delay: 1
  when: inventory_hostname in hostvars[p2pos__plan.seed].p2pos__grants.hosts | default([]) and not ansible_check_mode
  any_errors_fatal: true

- name: Promote and demote members
  p2pos_roles:
    timeout: "{{ p2pos_timeout }}"
  when: inventory_hostname == p2pos__plan.seed and p2pos__plan.roles | length > 0
  any_errors_fatal: true

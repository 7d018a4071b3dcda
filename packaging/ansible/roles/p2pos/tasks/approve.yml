---
# SPDX-License-Identifier: Apache-2.0
# Sets up p2pos__hosts with p2pos__join_string, and adds them in one snapshot. Their peer IDs come over Ansible's
# connection, so another host's join request is never approved.
- name: Set up the new nodes
  when: inventory_hostname in p2pos__hosts
  any_errors_fatal: true
  block:
    - name: Create the node key and the configuration
      ansible.builtin.command:
        argv: "{{ ['p2posctl', 'join', p2pos__join_string] + p2pos__listen_options }}"
      changed_when: true
      when: not p2pos__server.cluster

    - name: Start the node
      ansible.builtin.systemd:
        name: p2posd
        enabled: true
        state: started

    - name: Read the peer ID
      ansible.builtin.command: "{{ p2pos__ctl }} node id --field peer_id"
      register: p2pos__id
      changed_when: false

- name: Approve the new nodes
  p2pos_approve:
    hosts: "{{ p2pos__hosts }}"
    timeout: "{{ p2pos_timeout }}"
  when: inventory_hostname == p2pos__plan.seed
  any_errors_fatal: true

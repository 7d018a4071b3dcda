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
  when: inventory_hostname == p2pos__plan.seed
  any_errors_fatal: true
  vars:
    p2pos__ids: "{{ p2pos__hosts | map('extract', hostvars, ['p2pos__id', 'stdout']) | list }}"
    p2pos__new_ids: "{{ p2pos__ids | difference((p2pos__members.stdout | from_json).members | map(attribute='peer_id') | list) }}"
  block:
    - name: Read the members
      ansible.builtin.command: "{{ p2pos__ctl }} --json member list"
      register: p2pos__members
      changed_when: false

    - name: Change the membership
      when: p2pos__new_ids | length > 0
      block:
        - name: Wait for the join requests, which need port 4100 to be open
          ansible.builtin.command: "{{ p2pos__ctl }} --json member pending"
          register: p2pos__pending
          changed_when: false
          until: p2pos__new_ids | reject('in', p2pos__pending.stdout) | list | length == 0
          retries: "{{ p2pos_timeout | int // 2 + 1 }}"
          delay: 2
          when: inventory_hostname not in p2pos__hosts

        - name: Plan the membership
          ansible.builtin.command: "{{ p2pos__ctl }} member plan --add {{ p2pos__new_ids | map('quote') | join(' --add ') }}"
          register: p2pos__draft
          changed_when: false

        - name: Sign the membership on the control machine
          ansible.builtin.command:
            argv: ["{{ p2pos__settings.ctl }}", member, sign, "-", --admin-key, "@{{ p2pos__keys }}/admin.key"]
            stdin: "{{ p2pos__draft.stdout | string }}"
          register: p2pos__snapshot
          changed_when: false
          delegate_to: localhost
          vars:
            ansible_become: false

        - name: Publish the membership
          ansible.builtin.command:
            cmd: "{{ p2pos__ctl }} member publish -"
            stdin: "{{ p2pos__snapshot.stdout | string }}"
          changed_when: true

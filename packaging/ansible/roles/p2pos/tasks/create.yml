---
# SPDX-License-Identifier: Apache-2.0
# `p2posctl init` would create the keys on the server. Here the first server joins a cluster that has no member yet.
- name: Create the keys on the control machine
  when: inventory_hostname == p2pos__plan.seed
  delegate_to: localhost
  any_errors_fatal: true
  vars:
    ansible_become: false
  block:
    - name: Create the directory of the keys
      ansible.builtin.file:
        path: "{{ p2pos__keys }}"
        state: directory
        mode: "0700"

    - name: Record the first server for a run that resumes this one
      ansible.builtin.copy:
        content: "{{ p2pos__plan.seed }}"
        dest: "{{ p2pos__keys }}/creating"
        mode: "0600"

    - name: Generate the system key
      ansible.builtin.command:
        argv: ["{{ p2pos__settings.ctl }}", key, generate, --out, "{{ p2pos__keys }}/system.key"]
        creates: "{{ p2pos__keys }}/system.key"

    - name: Generate the admin key
      ansible.builtin.command:
        cmd: "{{ p2pos__settings.ctl | quote }} admin new --cluster={{ p2pos_cluster }} --system-key @system.key --out ."
        chdir: "{{ p2pos__keys }}"
        creates: admin.proof

    - name: Read the public system key
      ansible.builtin.command:
        argv: ["{{ p2pos__settings.ctl }}", key, show-id, "@{{ p2pos__keys }}/system.key", --field, public_key]
      register: p2pos__system_key
      changed_when: false

- name: Make the first server the only member
  ansible.builtin.import_tasks: approve.yml
  vars:
    p2pos__hosts: ["{{ p2pos__plan.seed }}"]
    p2pos__token: {v: 1, cluster_id: "{{ p2pos__settings.cluster }}", system_pubkey: "{{ p2pos__system_key.stdout }}", bootstrap: []}
    p2pos__join_string: "p2pos-join://{{ p2pos__token | to_json | b64encode | replace('+', '-') | replace('/', '_') }}"

- name: Record that the cluster exists
  ansible.builtin.file:
    path: "{{ p2pos__keys }}/creating"
    state: absent
  when: inventory_hostname == p2pos__plan.seed
  delegate_to: localhost
  vars:
    ansible_become: false

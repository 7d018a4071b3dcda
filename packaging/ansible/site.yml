---
# SPDX-License-Identifier: Apache-2.0
# Ansible reports success for a play without hosts. This play connects to no host. It always has one, unless --limit is
# applied to an empty inventory.
- name: Check that a server is selected
  hosts: "{{ 'p2pos,all,localhost' if groups.all or ansible_limit is undefined else undef('the inventory is empty') }}"
  gather_facts: false
  tasks:
    - name: Fail without a server
      ansible.builtin.fail:
        msg: "{{ '--limit matches' if groups.get('p2pos') else 'the inventory has' }} no host in the group p2pos"
      run_once: true # noqa: run-once[task]
      when: ansible_play_hosts_all | intersect(groups.get('p2pos', [])) | length == 0

- name: Set up p2pos
  hosts: p2pos
  become: true
  gather_facts: false
  roles:
    - p2pos

---
# SPDX-License-Identifier: Apache-2.0
- name: Set up p2pos
  hosts: p2pos
  become: true
  gather_facts: false
  roles:
    - p2pos

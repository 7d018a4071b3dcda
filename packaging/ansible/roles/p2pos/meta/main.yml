---
# SPDX-License-Identifier: Apache-2.0
galaxy_info:
  author: p2pos maintainers
  description: Installs p2pos, forms a cluster, deploys services and upgrades one server at a time
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
dependencies: []

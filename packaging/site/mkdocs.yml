# SPDX-License-Identifier: Apache-2.0
# The configuration of `make site`. hooks.py selects the pages and sets the navigation.
site_name: p2pos
docs_dir: ../../docs
use_directory_urls: false # a browser opens no index.html for a directory at file://
strict: true
validation: {anchors: warn, absolute_links: warn, unrecognized_links: warn, omitted_files: ignore}
hooks: [hooks.py]
markdown_extensions: [sane_lists, toc: {permalink: "#"}]
theme: {name: readthedocs, custom_dir: theme, highlightjs: false, search_index_only: true, sticky_navigation: false}

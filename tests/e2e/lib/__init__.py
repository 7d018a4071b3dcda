# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the end-to-end tests. README.md lists them."""

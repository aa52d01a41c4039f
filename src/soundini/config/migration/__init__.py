"""Migrate records that earlier releases stored. Only this package knows the old formats, which docs/api.md lists."""

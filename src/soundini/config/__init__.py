"""The settings of an edit, their presets, and the migration of records that earlier releases stored."""

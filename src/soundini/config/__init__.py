"""The settings of an edit, their presets, and the migration of stored records."""

"""Every setting, declared once, with the presets and the migration of what users have stored."""

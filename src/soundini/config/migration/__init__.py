"""Open what earlier releases stored. Nothing outside this package knows them; docs/api.md lists their formats."""

"""The route by which the page migrates a draft that the browser has stored."""

from typing import Any

from fastapi import APIRouter

from soundini.config.migration.records import migrate
from soundini.errors import ConfigError
from soundini.web.views import MigratedDraft


def add_draft_route(router: APIRouter, models: str) -> None:
    @router.post("/drafts", tags=["settings"])
    def migrate_draft(draft: dict[str, Any]) -> MigratedDraft:
        """Bring a draft that the page stored to today's format. The server keeps nothing of it."""
        try:
            migrated, dropped = migrate("draft", draft, models)
        except AttributeError, LookupError, TypeError, ValueError:
            raise ConfigError("this is no draft of the page; start over") from None
        return MigratedDraft(draft=migrated, dropped=dropped)

"""``soundini web``: check the options and the models, and then serve the web app until Ctrl-C."""

from contextlib import closing
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated

from tyro.conf import FlagCreatePairsOff, UseAppendAction, arg

from soundini.base.memory import share_one_heap
from soundini.cli.fetching import offer_models
from soundini.cli.options import Device, OwnModel, check_device, option
from soundini.config.presets import PIPELINE, override, preset_of
from soundini.editing.request.edit import preset_for
from soundini.editing.request.starting import starting_fields
from soundini.errors import ConfigError
from soundini.models.config import EMBEDDED
from soundini.models.store import SMALL_PACK


@dataclass(frozen=True)
class Web:
    """Open the web app in the browser; Ctrl-C stops it.

    Only this machine can open it, unless --host allows others. Programs use its HTTP API: docs/http-api.md.
    """

    host: Annotated[str, arg(metavar="HOST")] = "127.0.0.1"
    """Address of the server. Any other than this machine's own needs --auth."""
    port: Annotated[int | None, option("INT")] = None
    """Port; by default 7860, or any that is free."""
    auth: Annotated[str | None, option("USER:PASSWORD|FILE")] = None
    """Name and password of visitors, or a file that holds them."""
    folder: Annotated[Path | None, option("FOLDER")] = None
    """Folder of uploads and jobs. Default: in soundini's home."""
    no_browser: FlagCreatePairsOff[bool] = False
    """Open no browser."""
    models: Annotated[str | None, option("PACK")] = None
    """The model pack of all edits without a description. With embedded, only a form that asks for the paper's method gets it."""
    prior: OwnModel = None
    """The diffusion model of the paper's method, as for soundini edit. Stable Diffusion has never run with real weights."""
    keep_days: Annotated[float | None, option("DAYS")] = None
    """Days after which an upload that nobody used, and no job needs, is deleted; by default it is kept for ever."""
    keep_jobs_days: Annotated[float | None, option("DAYS")] = None
    """Days after which a job that ended is deleted, with its results; by default it is kept for ever."""
    set: UseAppendAction[Annotated[tuple[str, ...], option("KEY=VALUE")]] = ()
    """A limit on visitors, such as video_mib=2000; GET /api/v1/limits lists them. May be repeated."""
    device: Device = "auto"
    """Where to sample and to follow objects. auto is CUDA or the CPU; soundini doctor says whether to use mps on a Mac."""

    def run(self) -> int:
        missing = [name for name in ("fastapi", "uvicorn") if find_spec(name) is None]
        if missing:
            raise ConfigError(
                'the web app needs {names}, not installed here; in your clone of soundini, run: pip install ".[web]"',
                names=" and ".join(missing),
            )
        from soundini.web.app import address_of, listen, make_app, open_browser, serve
        from soundini.web.guard import read_credentials, require_password_for_other_machines
        from soundini.web.jobs import Keep
        from soundini.web.limits import OWN_MACHINE, Limits
        from soundini.web.service import EditService

        credentials = read_credentials(self.auth)
        require_password_for_other_machines(self.host, credentials)
        self._check_days()
        offer_models(self.prior)
        prior = starting_fields(prior=self.prior)["prior"]
        limits = OWN_MACHINE if credentials is None else Limits()
        models = self.models or EMBEDDED
        # The size limit for visitors must be large enough for the server's own presets.
        presets = preset_for(models, preset_of(models)), preset_for(SMALL_PACK, PIPELINE, prior)
        size = max(limits.region_size, *(preset.region.size for preset in presets))
        limits = override(limits.replace(region_size=size), self.set)
        check_device(self.device)
        if models != EMBEDDED:
            from soundini.models.packs.networks import load_encoders

            load_encoders(models)  # missing models are reported before the server listens
        share_one_heap()
        with listen(self.host, self.port) as socket:
            keep = Keep(self.keep_days, self.keep_jobs_days)
            service = EditService(self.folder, limits, self.models, keep, self.device, prior)
            address = address_of(socket)

            def announce() -> None:
                print(f"the page is at {address} (Ctrl-C stops it)", flush=True)
                if not self.no_browser:
                    open_browser(address)

            with closing(service):
                serve(make_app(service, credentials, [self.host]), socket, announce)
        print("stopped; unfinished edits can be resumed on the page when it is opened again")
        return 0

    def _check_days(self) -> None:
        for name, days in (
            ("--keep-days", self.keep_days),
            ("--keep-jobs-days", self.keep_jobs_days),
        ):
            if days is not None and not 0 < days < float("inf"):
                raise ConfigError(
                    "{name} {days:g} is not a number of days above 0; leave it out to keep all",
                    name=name,
                    days=days,
                )

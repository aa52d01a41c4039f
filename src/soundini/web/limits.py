"""The limits that the server sets on uploads, edits and requests. ``soundini web --set`` changes them."""

from pydantic import Field

from soundini.config.section import Section

MIB = 2**20


class Limits(Section):
    """Amounts that no request exceeds."""

    video_mib: float = Field(default=512, gt=0, le=65536)
    """MiB of a video that is uploaded."""
    sound_mib: float = Field(default=128, gt=0, le=65536)
    """MiB of a sound that is uploaded."""
    picture_mib: float = Field(default=32, gt=0, le=1024)
    """MiB of a painted mask that is uploaded."""
    recipe_mib: float = Field(default=512, gt=0, le=65536)
    """MiB of a recipe that is uploaded, or of a video that carries one."""
    side: int = Field(default=4096, ge=16, le=8192)
    """Pixels of the longer side of a frame or a mask."""
    pixels: int = Field(default=4096 * 2304, ge=256)
    """Pixels of a frame or a mask."""
    video_seconds: float = Field(default=600, gt=0)
    """Seconds of a video."""
    sound_seconds: float = Field(default=600, gt=0)
    """Seconds of a sound."""
    region_size: int = Field(default=512, ge=32, le=2048)
    """Maximum of ``region.size``. Memory grows with its square."""
    window_frames: int = Field(default=64, ge=1, le=1024)
    """Maximum number of frames that are sampled together."""
    steps: int = Field(default=1000, ge=1)
    """Maximum number of sampling steps of a window, and of iterations of the baselines that optimise."""
    views: int = Field(default=32, ge=1, le=64)
    """Maximum of ``guidance.augment.views``."""
    files: int = Field(default=200, ge=1)
    """Files that one visitor may have here at once."""
    storage_mib: float = Field(default=4096, gt=0)
    """MiB of all uploads of one visitor."""
    total_mib: float = Field(default=32768, gt=0)
    """MiB of everything in the server's folder; when it is full, uploads and jobs are refused."""
    models_mib: float = Field(default=0, ge=0)
    """MiB of a model that a visitor may have the server download. CLIP takes 578."""
    waiting: int = Field(default=8, ge=1)
    """Edits of one visitor that may wait or run at once."""
    waiting_in_all: int = Field(default=64, ge=1)
    """Edits of all visitors that may wait or run at once."""
    watchers: int = Field(default=16, ge=1)
    """Streams of events that one visitor may have open."""
    requests_a_second: float = Field(default=50, gt=0)
    """Requests of one address in the long run."""
    burst: int = Field(default=600, ge=1)
    """Requests of one address at once: a page is made of many files."""
    guesses_a_minute: float = Field(default=6, gt=0)
    """Wrong passwords of one address in the long run, after a few at once."""

    def upload_bytes(self, kind: str) -> int:
        """Return the maximum upload size for a kind (``video``, ``sound``, ``mask`` or ``recipe``), in bytes."""
        sizes = {"video": self.video_mib, "sound": self.sound_mib, "mask": self.picture_mib}
        return round(sizes.get(kind, self.recipe_mib) * MIB)

    @property
    def body_bytes(self) -> int:
        """The maximum size of a request in bytes: the largest file, plus room for headers."""
        kinds = ("video", "sound", "mask", "recipe")
        return max(map(self.upload_bytes, kinds)) + MIB


OWN_MACHINE = Limits(
    video_mib=32 * 1024,
    sound_mib=4 * 1024,
    picture_mib=256,
    recipe_mib=32 * 1024,
    side=8192,
    pixels=8192 * 8192,
    video_seconds=24 * 3600,
    sound_seconds=24 * 3600,
    region_size=2048,
    window_frames=1024,
    files=2000,
    storage_mib=64 * 1024,
    total_mib=256 * 1024,
    models_mib=1024,
    waiting=64,
    requests_a_second=1000,
    burst=10_000,
)
"""Limits of a server without a password, which is only reachable locally. They are far above what a clip needs."""

"""The routes that say which models are installed, and download them."""

from fastapi import APIRouter

from soundini.web.downloads import can_generate
from soundini.web.service import EditService
from soundini.web.views import ClipView


def add_model_routes(router: APIRouter, service: EditService) -> None:
    @router.get("/clip", tags=["settings"])
    def clip() -> ClipView:
        """Say whether CLIP is installed, which a description needs. Without torch, this is an error that says what to install."""
        return service.clip.view()

    @router.post("/clip/download", status_code=202, tags=["settings"])
    def download() -> ClipView:
        """Begin to download CLIP. Nothing is downloaded unasked."""
        service.clip.download()
        return service.clip.view()

    @router.delete("/clip/download", status_code=204, tags=["settings"])
    def stop_download() -> None:
        """Stop that download."""
        service.clip.cancel()

    @router.get("/sam", tags=["settings"])
    def sam() -> ClipView:
        """Say whether SAM is installed, which follows objects exactly, and load it if so."""
        service.warm_network()
        return service.sam.view()

    @router.post("/sam/download", status_code=202, tags=["settings"])
    def download_sam() -> ClipView:
        """Begin to download SAM."""
        service.sam.download()
        return service.sam.view()

    @router.delete("/sam/download", status_code=204, tags=["settings"])
    def stop_sam_download() -> None:
        """Stop that download."""
        service.sam.cancel()

    @router.get("/generates", tags=["settings"])
    def generates() -> bool:
        """Say whether this installation has the packages for the paper's method."""
        return can_generate()

    @router.get("/recommended", tags=["settings"])
    def recommended() -> ClipView:
        """Say whether all models of the paper's method are installed: CLIP, SAM and DINOv2."""
        return service.recommended.view()

    @router.post("/recommended/download", status_code=202, tags=["settings"])
    def download_recommended() -> ClipView:
        """Begin to download those of them that are missing."""
        service.recommended.download()
        return service.recommended.view()

    @router.delete("/recommended/download", status_code=204, tags=["settings"])
    def stop_recommended_download() -> None:
        """Stop that download."""
        service.recommended.cancel()

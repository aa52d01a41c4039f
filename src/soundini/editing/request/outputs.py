"""Check and claim the files that an edit will write."""

from contextlib import AbstractContextManager

from soundini.base.files import check_output, check_target, check_writable
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.own_files import CLAIM_WAIT_SECONDS, claiming
from soundini.editing.request.paths import sidecar_path
from soundini.media.layer import check_layer


def check_outputs(request: EditRequest, *, new_folder: bool = False) -> None:
    """Check that the video, the layer and the record can be written, before any work is done.

    Args:
        new_folder: whether their folder may be missing, because it is created before the edit runs.
    """
    output = request.output
    if new_folder and not output.parent.exists():
        check_writable(next(parent for parent in output.parents if parent.exists()) / output.name)
        return
    if request.has_film:
        check_output(output, request.inputs)
    if request.layer is not None:
        check_layer(request.layer, request.inputs)
    check_target(sidecar_path(output), request.inputs)


def claiming_outputs(
    request: EditRequest, timeout: float = CLAIM_WAIT_SECONDS
) -> AbstractContextManager[None]:
    """Check the outputs of an edit, and claim them. Do so before any slow work, in which another edit could finish unseen."""
    check_outputs(request)
    return claiming(request.written[:-1], request.inputs, timeout)

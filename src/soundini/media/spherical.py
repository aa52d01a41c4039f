"""Carry the flag of a 360-degree video into an MP4, in the box of Google's Spherical Video RFC.

PyAV cannot set this flag. So the video track gets the box's text as its title, and the title's header is overwritten afterwards.
"""

import struct
from pathlib import Path

from soundini.media.containers import boxes, moov_box
from soundini.media.opening import find_video, open_input

_UUID = bytes.fromhex("ffcc8263f8554a938814587a02521fdd")
_PLACEHOLDER = "soundini"
"""Eight bytes that, with the header of the title's box, make room for :data:`_UUID`."""
_STEREO_MODES = {1: "left-right", 2: "top-bottom"}
"""The RFC's names for FFmpeg's ``AVStereo3DType``."""


def spherical_title(source: Path) -> str:
    """Return the title that :func:`turn_title_into_flag` needs. Only a whole equirectangular sphere gets one."""
    with open_input(source) as container:
        stream = find_video(container)
        sides = stream.codec_context.coded_side_data if stream and stream.codec_context else {}
    if "spherical" not in sides:
        return ""
    projection, *angles = struct.unpack_from("4i", sides["spherical"])
    if projection:
        return ""
    tags = {"Spherical": "true", "Stitched": "true", "StitchingSoftware": "soundini"}
    tags["ProjectionType"] = "equirectangular"
    if mode := _STEREO_MODES.get(struct.unpack_from("i", sides.get("stereo_3d", bytes(4)))[0]):
        tags["StereoMode"] = mode
    yaw, pitch, roll = (round(angle / 2**16) for angle in angles)
    views = {"Heading": yaw % 360, "Pitch": pitch, "Roll": roll}
    tags |= {f"InitialView{name}Degrees": str(degrees) for name, degrees in views.items()}
    body = "".join(f"<GSpherical:{name}>{x}</GSpherical:{name}>" for name, x in tags.items())
    return (
        f'{_PLACEHOLDER}<?xml version="1.0"?><rdf:SphericalVideo '
        'xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#" '
        f'xmlns:GSpherical="http://ns.google.com/videos/1.0/spherical/">{body}</rdf:SphericalVideo>'
    )


def turn_title_into_flag(path: Path, title: str) -> None:
    """Rename the box ``udta`` that holds a title of :func:`spherical_title`, in a finished MP4. No byte moves."""
    moov = next(at for name, at, _ in boxes(path) if name == b"moov")
    with path.open("r+b") as file:
        file.seek(moov + moov_box(path).index(title.encode()) - len(b"udta....name"))
        file.write(b"uuid" + _UUID)

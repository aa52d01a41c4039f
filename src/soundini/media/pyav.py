"""Adapters for PyAV, the binding of FFmpeg: its ratios, metadata, video filters and packets."""

from collections.abc import Iterator
from fractions import Fraction
from typing import cast

import av.filter
from av.container import InputContainer
from av.packet import Packet
from av.rational import AVRational
from av.stream import Stream
from av.video.frame import VideoFrame
from av.video.stream import VideoStream

ANIMATION_FORMATS = ("gif", "apng")
"""Formats whose shortest delays browsers lengthen, and FFmpeg does not. In WebP, it misses only the last frame."""


def as_fraction(ratio: AVRational | None, default: Fraction = Fraction(1)) -> Fraction:
    """Convert a time base, a rate or an aspect ratio. PyAV gives 0 if the file states none, which becomes ``default``."""
    return Fraction(ratio.numerator, ratio.denominator) if ratio else default


def printable(text: str) -> str:
    """Remove the bytes that are not UTF-8 from a tag. PyAV keeps them as surrogates, which can be copied but not printed."""
    return text.encode(errors="ignore").decode()


class Filters:
    """A chain of FFmpeg's video filters. The first frame sets the size and the pixel format for all that follow.

    Args:
        filters: the name and the options of each filter.
    """

    def __init__(self, *filters: tuple[str, dict[str, str]]) -> None:
        self._filters = filters
        self._graph: av.filter.Graph | None = None

    def __call__(self, frame: VideoFrame) -> VideoFrame:
        if self._graph is None:
            self._graph = graph = av.filter.Graph()
            source = graph.add_buffer(
                width=frame.width,
                height=frame.height,
                format=frame.format,
                time_base=as_fraction(frame.time_base, Fraction(1, 25)),
            )
            nodes = [graph.add(name, **options) for name, options in self._filters]
            graph.link_nodes(source, *nodes, graph.add("buffersink")).configure()
        self._graph.push(frame)
        return cast("VideoFrame", self._graph.pull())


def packets_of(container: InputContainer, *streams: Stream) -> Iterator[Packet]:
    """Yield the packets of some streams, and at the end an empty one for each, which flushes its decoder.

    PyAV fails at the first packet of a stream that the header does not list, but can continue after that packet.
    """
    is_animation = container.format.name in ANIMATION_FORMATS
    while True:
        try:
            packets = container.demux(*streams)
            yield from _as_browsers_show(packets) if is_animation else packets
            return
        except IndexError:
            continue


def shown_delay(seconds: Fraction) -> Fraction:
    """Return how long browsers show a frame of an animation. They replace 10 ms or less by 100 ms."""
    return seconds if seconds > Fraction(1, 100) else Fraction(1, 10)


def _as_browsers_show(packets: Iterator[Packet]) -> Iterator[Packet]:
    added = 0
    for packet in packets:
        if packet.pts is not None:
            tick, stated = as_fraction(packet.time_base), packet.duration or 0
            packet.pts = packet.dts = packet.pts + added
            packet.duration = shown = round(shown_delay(stated * tick) / tick)
            added += shown - stated
        yield packet


def frames_of(container: InputContainer, stream: VideoStream) -> Iterator[VideoFrame]:
    for packet in packets_of(container, stream):
        yield from stream.decode(packet)

"""Adapters for PyAV, the binding of FFmpeg: its ratios, metadata, video filters and packets."""

from collections.abc import Iterator
from fractions import Fraction
from typing import cast

import av.filter
from av.audio.stream import AudioStream
from av.container import InputContainer
from av.packet import Packet
from av.rational import AVRational
from av.video.frame import VideoFrame
from av.video.stream import VideoStream


def as_fraction(ratio: AVRational | None, default: Fraction = Fraction(1)) -> Fraction:
    """Convert a time base, a rate or an aspect ratio. PyAV gives 0 if the file states none, which becomes ``default``."""
    return Fraction(ratio.numerator, ratio.denominator) if ratio else default


def drop_invalid_utf8(tags: dict[str, str]) -> None:
    """Remove the bytes that are not UTF-8 from metadata. PyAV keeps them as surrogates, which cannot be printed or stored."""
    valid = {_valid_utf8(name): _valid_utf8(value) for name, value in tags.items()}
    tags.clear()
    tags.update(valid)


def _valid_utf8(text: str) -> str:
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


def packets_of(container: InputContainer, *streams: VideoStream | AudioStream) -> Iterator[Packet]:
    """Yield the packets of some streams, and at the end an empty one for each, which flushes its decoder.

    PyAV fails at the first packet of a stream that the header does not list, but can continue after that packet.
    """
    while True:
        try:
            yield from container.demux(*streams)
            return
        except IndexError:
            continue


def frames_of(container: InputContainer, stream: VideoStream) -> Iterator[VideoFrame]:
    for packet in packets_of(container, stream):
        yield from stream.decode(packet)

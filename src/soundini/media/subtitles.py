"""Carry the subtitles of a source into an MP4, cut and shifted to the range of the output.

A *cue* is one subtitle. Cues in MP4's own format are copied with their styles. Other text becomes plain, and subtitles that are
pictures, as on DVDs, are left out. So is a *log*: drones and dashcams write their GPS position as subtitles.
"""

from collections.abc import Iterator
from contextlib import suppress
from fractions import Fraction
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import av.error
from av.container import OutputContainer
from av.packet import Packet
from av.subtitles.stream import SubtitleStream
from av.subtitles.subtitle import AssSubtitle

from soundini.media.decoding import first_frame_time, track_tags
from soundini.media.opening import contents_of, open_input
from soundini.media.pyav import as_fraction, packets_of

_MP4_TEXT = "mov_text"
TEXT_CODECS = {_MP4_TEXT, "subrip", "srt", "ass", "ssa", "webvtt", "text"}
TICK = Fraction(1, 1000)
"""Seconds per tick of the cues' times."""
_MAX_TEXT_BYTES = 0xFFFF
"""MP4 states the length of a cue's text in two bytes, before the text."""
_MIN_LOG_DIGITS = 8
"""Any notation of a position needs this many digits."""
_MIN_SCRAMBLED_SHARE = 0.3
"""Share of a cue in MP4 that is not text, from which it counts as the scrambled log of a dashcam."""


class _Cue(NamedTuple):
    begin: int
    end: int
    data: bytes


def add_subtitles(
    output: OutputContainer, path: Path, start: Fraction, end: Fraction | None
) -> list[Packet]:
    """Add a track for each text track of a source that has cues between two times. Return their packets, the earliest first."""
    if not TEXT_CODECS.intersection(contents_of(path).subtitle_codecs):
        return []
    origin, packets = (first_frame_time(path) or 0) + start, []
    with open_input(path) as container:
        tracks = [x for x in container.streams.subtitles if x.cctx and x.name in TEXT_CODECS]
        found: dict[int, list[_Cue]] = {track.index: [] for track in tracks}
        with suppress(av.error.FFmpegError):  # decoding the frames reports damage
            for packet in packets_of(container, *tracks):
                if packet.pts is None:
                    continue
                tick = as_fraction(packet.time_base)
                begins, ends = (x * tick - origin for x in (packet.pts, _end_of(packet)))
                ends = ends if end is None else min(ends, end - start)
                first, stop = round(max(0, begins) / TICK), round(ends / TICK)
                if data := _data_of(packet):
                    found[packet.stream_index].append(_Cue(first, stop, data))
        for track in tracks:
            is_plain, cues = track.name != _MP4_TEXT, found[track.index]
            is_log = 2 * sum(_is_log_entry(cue.data, is_plain=is_plain) for cue in cues) > len(cues)
            if is_log or not (cues := [cue for cue in cues if cue.end > cue.begin]):
                continue
            stream = _add_track(output, track)
            for cue in _without_overlaps(cues, is_plain=is_plain):
                packet = Packet(cue.data)
                packet.stream, packet.time_base = stream, TICK
                packet.pts = packet.dts = cue.begin
                packet.duration = cue.end - cue.begin
                packets.append(packet)
    return sorted(packets, key=lambda packet: packet.pts or 0)


def _end_of(packet: Packet) -> int:
    return (packet.pts or 0) + (packet.duration or 0)


def _data_of(packet: Packet) -> bytes:
    """Return a cue of MP4 as it is stored, and the plain text of any other. A pause gives nothing."""
    data = bytes(packet)
    if packet.stream and packet.stream.name == _MP4_TEXT:
        return data if any(data[:2]) else b""
    with suppress(av.error.FFmpegError):  # text that is not UTF-8 keeps its bytes
        return b"\n".join(x.dialogue for x in packet.decode() if isinstance(x, AssSubtitle))
    return data


def _is_log_entry(data: bytes, *, is_plain: bool) -> bool:
    text = (data if is_plain else data[2 : 2 + int.from_bytes(data[:2])]).decode(errors="replace")
    is_scrambled = not is_plain and text.count("\ufffd") > _MIN_SCRAMBLED_SHARE * len(text)
    return is_scrambled or sum(map(str.isdigit, text)) >= _MIN_LOG_DIGITS


def _add_track(output: OutputContainer, track: SubtitleStream) -> SubtitleStream:
    if track.name == _MP4_TEXT:
        stream = output.add_stream_from_template(track)
    else:
        stream = output.add_stream(_MP4_TEXT)
        stream.codec_context.subtitle_header = b"[Script Info]\n"  # the default style
    stream.time_base, stream.disposition = TICK, track.disposition
    stream.metadata.clear()
    stream.metadata.update(track_tags(track, is_only_track=False))
    return stream


def _without_overlaps(cues: list[_Cue], *, is_plain: bool) -> Iterator[_Cue]:
    """Yield cues in the form of MP4, which shows one at a time. Plain texts that overlap are shown one below the other."""
    waiting, shown = sorted(cues, key=lambda cue: cue.begin)[::-1], []
    for begin, end in pairwise(sorted({time for cue in cues for time in cue[:2]})):
        shown = [cue for cue in shown if cue.end > begin]
        while waiting and waiting[-1].begin == begin:
            shown.append(waiting.pop())
        if shown:
            text = b"\n".join(cue.data for cue in shown)[:_MAX_TEXT_BYTES]
            yield _Cue(begin, end, len(text).to_bytes(2) + text if is_plain else shown[-1].data)

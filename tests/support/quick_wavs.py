"""Open WAV files without FFmpeg's search for a hidden codec, such as DTS, which takes longer than most requests."""

from pathlib import Path

import av


def probe_wavs_briefly(replace=setattr):
    """Go by a file's content, since the server stores uploads without their suffix."""
    open_file = av.open

    def opened(file, *arguments, **named):
        path = Path(str(file).removeprefix("file:"))
        if arguments == ("r",) and path.is_file():
            with path.open("rb") as stream:
                if stream.read(12)[8:] == b"WAVE":
                    named["options"] = {**named.get("options", {}), "max_probe_packets": "1"}
        return open_file(file, *arguments, **named)

    replace(av, "open", opened)

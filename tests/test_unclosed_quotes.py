"""No table that people write loses rows to an unclosed quote."""

import pytest

from soundini.config.parsing import with_curve
from soundini.editing.batch.file import read_batch
from soundini.errors import SoundiniError
from soundini_lab.data import read_manifest
from soundini_lab.ear.sources import read_sources
from soundini_lab.sound_encoder import read_manifest as read_clips

UNCLOSED = "line 2: a double quote is not closed"


@pytest.mark.parametrize(
    ("read", "text", "words"),
    [
        (read_batch, 'video,sound,name\na.mp4,a.wav,"one\nb.mp4,b.wav,two\n', UNCLOSED),
        (
            lambda path: with_curve(f"sound.envelope={path}"),
            'time,value,notes\n0,0,"a\n1,1,b\n',
            UNCLOSED,
        ),
        (read_manifest, 'path,label\na.png,"fire\nb.png,rain\n', UNCLOSED),
        (read_clips, 'a,1,fire,train\nb,1,"rain,train\nc,1,"wind",test\n', UNCLOSED),
        (
            read_sources,
            'repository,commit,split,licence\na/b,1,train,"MIT\nc/d,2,dev,MIT\n',
            "no list of sources",
        ),
    ],
)
def test_a_table_with_an_unclosed_quote_is_refused(tmp_path, read, text, words):
    (tmp_path / "a.csv").write_text(text)
    with pytest.raises(SoundiniError, match=words):
        read(tmp_path / "a.csv")

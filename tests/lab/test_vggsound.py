import pytest

from soundini.errors import MediaError
from soundini_lab.sound_encoder import VggSoundClip, find_clips, read_manifest


def manifest(folder, text):
    path = folder / "vggsound.csv"
    path.write_text(text)
    return path


def test_rows_to_train_on_are_read_once(tmp_path):
    rows = ["---g-f_I2yQ,1,people marching,train", 'x,30,"wind, rustling",train', "y,2,rain,test"]
    path = manifest(tmp_path, "\n".join([*rows, rows[0]]) + "\n")
    first, second = read_manifest(path)
    assert first == VggSoundClip("---g-f_I2yQ", 1, "people marching")
    assert first.stem == "---g-f_I2yQ_000001"
    assert second.label == "wind, rustling"


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("a,1,rain,train\nb,1,rain\n", "line 2 is not a clip"),
        ("a,one,rain,train\n", "line 1 is not a clip"),
        ("a,1,rain,dev\n", "line 1 is not a clip"),
        ("../a,1,rain,train\n", "line 1 is not a clip"),
        ("a,1,,train\n", "line 1 is not a clip"),
        ("a,1,rain,test\n", "no clip to train on"),
        ("", "no clip to train on"),
    ],
)
def test_a_list_that_is_none_is_told_in_one_line(tmp_path, text, says):
    with pytest.raises(MediaError, match=says) as error:
        read_manifest(manifest(tmp_path, text))
    assert "\n" not in str(error.value)


def test_files_are_found_wherever_they_lie_under_the_folder(tmp_path):
    path = manifest(tmp_path, "".join(f"{name},5,rain,train\n" for name in "cab"))
    for name in ("video/a_000005.mp4", "audio/a_000005.wav", "b_000005.WEBM", "c_000005.wav"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    a, b, c = find_clips(path, tmp_path)
    assert (a.video, a.sound) == (tmp_path / "video/a_000005.mp4", tmp_path / "audio/a_000005.wav")
    assert b.video == b.sound == tmp_path / "b_000005.WEBM"
    assert c == VggSoundClip("c", 5, "rain")  # a sound alone has no frame
    with pytest.raises(MediaError, match="no folder"):
        find_clips(path, tmp_path / "nowhere")

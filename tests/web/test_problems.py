import json
from importlib import resources

import pytest

from soundini.errors import MediaError, Message, Option
from soundini.web.form import EditForm
from soundini.web.translation import MAX_MESSAGE_CHARS, translator_for
from soundini.web.views import JobView, SavedMessage, Summary, from_json, to_json

ENGLISH, KOREAN = translator_for("en"), translator_for("ko")
TABLE = json.loads((resources.files("soundini.web") / "page/texts/problems/ko.json").read_text())
UNKNOWN = TABLE["unknown"].removesuffix("{message}")
EMPTY = "{file}: is empty (0 bytes); copy or export it again"
HOSTILE = [
    "<img src=x onerror=alert(1)>.mp4",
    "{file}{look.end}{0}.mp4",
    "a: is empty (0 bytes); copy or export it again",
    "\\1\\g<0>$1%s.mp4",
    "을(를).mp4",
]


def setting(name, wrong, value):
    values = {"setting": name, "wrong": wrong, "value": value}
    return Message("{setting}: {wrong}, got {value!r}", values)


@pytest.mark.parametrize(
    ("message", "english", "korean"),
    [
        (
            Message(EMPTY, {"file": "a.mp4"}),
            "a.mp4: is empty (0 bytes); copy or export it again",
            "a.mp4: 비어 있습니다(0바이트). 다시 복사하거나 내보내세요.",
        ),
        (
            Message(
                "no {region} is seen in the video; there is {parts}",
                {"region": "person or animal", "parts": "sky, water"},
            ),
            "not in sight here: people, animals; what is seen: sky, water",
            "여기에 보이는 것은 하늘, 물입니다. 사람, 동물은 보이지 않습니다.",
        ),
        (
            Message(
                "the part from {start} to {end} is empty; {later} lies after {earlier}",
                {"start": "3", "end": "2", "later": Option("end"), "earlier": Option("start")},
            ),
            "the part from 3 to 2 is empty; let “end” be later than “start”",
            "3부터 2까지는 빈 구간입니다. ‘끝’ 값을 ‘시작’ 값보다 크게 쓰세요.",
        ),
        (
            Message(
                "the mask video {file} ends before frame {frame}, which the video has; make it as long, "
                "or edit a part with {option}",
                {"file": "a.mp4", "frame": 3, "option": Option("end")},
            ),
            "the mask video a.mp4 ends before frame 3, which the video has; make it as long, "
            "or edit a part with “end”",
            "마스크 영상 a.mp4가 프레임 3 앞에서 끝나 영상보다 짧습니다. "
            "길이를 맞추거나 ‘끝’으로 구간을 줄이세요.",
        ),
        (
            Message(
                "{file}: {what}, more than the limit of {most:g} {unit}; cut it shorter, or raise the "
                "limit with {variable}",
                {
                    "file": "a.wav",
                    "what": Message("its sound lasts {seconds:.0f} s", {"seconds": 9.0}),
                    "most": 5.0,
                    "unit": "seconds",
                    "variable": "SOME_NAME",
                },
            ),
            "a.wav: its sound lasts 9 s, more than the limit of 5 seconds; cut it shorter",
            "a.wav: 소리의 길이가 9초입니다. 한도는 5초이니 짧게 자르세요.",
        ),
        (
            Message(
                "{problems}",
                {
                    "problems": (
                        setting(
                            "sampling.steps",
                            Message("input should be greater than or equal to {ge}", {"ge": 1}),
                            0,
                        ),
                        setting("seed", Message("input should be a valid integer"), []),
                    )
                },
            ),
            "sampling.steps: input should be greater than or equal to 1, got 0; "
            "Variant: input should be a valid integer, got []",
            "sampling.steps: 1 이상인 수를 쓰세요(받은 값: 0). 변형: 정수를 쓰세요(받은 값: []).",
        ),
        (Message("a dragon flew by"), "a dragon flew by", UNKNOWN + "a dragon flew by"),
        (Message(""), "", ""),
    ],
)
def test_messages_are_given_in_the_words_of_the_page(message, english, korean):
    assert ENGLISH.text(message) == english
    assert KOREAN.text(message) == korean
    assert from_json(json.loads(json.dumps(to_json(message)))) == message


@pytest.mark.parametrize("name", HOSTILE)
@pytest.mark.parametrize("translator", [ENGLISH, KOREAN])
def test_a_file_keeps_its_name_whatever_it_is(translator, name):
    message = MediaError("{file}: is a still image; give a video file", file=name).message
    assert translator.text(message).startswith(f"{name}: ")


@pytest.mark.parametrize("text", ["; " * 10_000, "{file}" * 5000, "x" * 10**6])
def test_what_is_too_long_is_cut(text):
    for translator in (ENGLISH, KOREAN):
        for message in (
            Message(text),
            Message("{why}", {"why": text}),
            Message(EMPTY, {"file": text}),
        ):
            assert 0 < len(translator.text(message)) <= MAX_MESSAGE_CHARS


def test_a_long_value_is_cut_where_the_words_are_known():
    wrong = Message(
        "string should have at most {max_length} character{expected_plural}",
        {"max_length": 9, "expected_plural": "s"},
    )
    shown = KOREAN.text(setting("settings.0", wrong, "x" * 5000))
    assert shown.startswith("settings.0: 9자까지 쓸 수 있습니다(받은 값: 'xxx")
    assert len(shown) < 250


def test_a_job_is_worded_too_and_stays_what_it_was():
    warning = Message(
        "{file}: has no sound that can be read; the output is silent", {"file": "a.mp4"}
    )
    summary = Summary[SavedMessage](
        frames=1, seconds=1.0, temporal=None, seams=None, losses={}, warnings=(warning,)
    )
    job = JobView[SavedMessage](
        id="a" * 32,
        label="a.mp4 + b.wav",
        scope="all",
        state="failed",
        step=0,
        steps=0,
        eta_seconds=None,
        losses={},
        masks=None,
        queue_place=None,
        error=Message("there is no such file; upload it again"),
        created="2026-01-01T00:00:00Z",
        summary=summary,
        form=EditForm(),
        preview_frame=None,
        preview_box=None,
    )
    shown = KOREAN.job(job)
    assert shown.error == "그런 파일이 없습니다. 다시 올리세요."
    assert shown.summary is not None
    assert shown.summary.warnings == ("a.mp4: 읽을 수 있는 소리가 없어 결과에 소리가 없습니다.",)
    assert job.summary == summary
    again = JobView[SavedMessage].model_validate_json(job.model_dump_json())
    assert KOREAN.job(again) == shown

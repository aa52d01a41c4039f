"""Films, cookies and canvases as browsers treat them, where they differ from what one might expect."""

import numpy as np
from PIL import Image

import media_factory as make

PLAYS_INLINE = (
    "[...document.querySelectorAll('video')].map(film => film.hasAttribute('playsinline'))"
)


def test_links_masks_and_films(visit, media, tmp_path):
    visitor = visit()
    visitor.choose("video", media[0])
    visitor.frame(0)
    a_link_from_elsewhere_leads_to_ones_own_work(visitor, tmp_path)
    a_mask_may_be_almost_opaque(visitor, tmp_path)
    films_play_in_the_page_and_in_a_tab_of_their_own(visitor)


def a_link_from_elsewhere_leads_to_ones_own_work(visitor, folder):
    before = visitor.context.cookies()
    elsewhere = folder / "chat.html"
    elsewhere.write_text(f'<a href="{visitor.address}">my edit</a>')
    visitor.page.goto(elsewhere.as_uri())
    visitor.page.get_by_text("my edit").click()
    visitor.frame(0)
    assert visitor.context.cookies() == before


def a_mask_may_be_almost_opaque(visitor, folder):
    """Safari's private windows change the alpha of a canvas a little."""
    image = np.zeros((120, 160, 4), np.uint8)
    image[..., 3] = 252
    image[:, :80, :3] = 255
    Image.fromarray(image).save(folder / "mask.png")
    visitor.drop_mask(folder / "mask.png")
    visitor.until_painted((0.25, 0.5))
    assert visitor.painted((0.75, 0.5)) == [0]


def films_play_in_the_page_and_in_a_tab_of_their_own(visitor):
    films = visitor.page.evaluate(PLAYS_INLINE)
    assert films
    assert all(films)  # an iPhone covers the page with others
    address = visitor.page.evaluate("document.querySelector('.stage .source').src")
    tab = visitor.tab()
    tab.goto(address)
    tab.wait_for_selector("video")
    tab.evaluate(
        "document.querySelector('video').muted = true"
    )  # a browser may not begin with sound
    tab.evaluate("document.querySelector('video').play()")  # fails if the film cannot be played


def test_what_only_the_server_reads_is_played(visit, tmp_path):
    prores = {"codec": "prores_ks", "pixel_format": "yuv422p10le", "options": {}}
    clip = make.write_video(tmp_path / "clip.mov", 24, fps=12, audio=make.tone(2.0), **prores)
    sound = make.write_video(
        tmp_path / "sound.avi", 24, fps=12, audio=make.tone(2.0), audio_codec="ac3"
    )
    visitor = visit().bring((clip, sound))
    visitor.click("Play the edit")
    visitor.until(
        "(v => v.videoWidth > 0 && !v.paused && !v.muted)(document.querySelector('.stage .source'))"
    )
    visitor.until("document.querySelector('.timeline audio').currentTime > 0.05")
    assert visitor.trouble == []

"""The table of classes, and the shares of effects that follow from it."""

from dataclasses import replace

import pytest

from soundini.errors import ConfigError
from soundini.sound.hearing.table import SAMPLED, TABLE, read_table

HEAD = "class,effect,phrases,parts,motion\n"


def test_the_shipped_table_describes_many_classes_and_says_who_wrote_it():
    table = read_table()
    assert len(table) >= 120
    assert all(2 <= len(each.phrases) <= 3 for each in table.values())
    assert "model-written" in TABLE.read_text(encoding="utf-8").splitlines()[0]
    assert table["Speech"].effect == table["Silence"].effect == "none"
    assert table["Frog"].effect == SAMPLED


def test_every_new_effect_has_a_class():
    new = "music fireworks siren shatter birds night applause smoke sparks quake gust impact"
    assert set(new.split()) <= {each.effect for each in read_table().values()}


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("name,effect\nDog,\n", "no column class"),
        (HEAD + ",fire,fur,ground,still\n", "line 2 has no class"),
        (HEAD + "Dog,,fur,moon,still\n", "'moon' is none of sky, ground"),
        (HEAD + "Dog,,fur,ground,jump\n", "'jump' is none of still"),
        (HEAD + "Frogs,,moss,ground,still\n", "the nearest is Frog"),
    ],
)
def test_a_wrong_table_says_what_is_wrong(text, why):
    with pytest.raises(ConfigError, match=why):
        read_table(text)


def test_own_rows_replace_those_of_their_classes():
    table = read_table("Class;Phrases\nFrog;wet moss | slime\n")
    assert table["Frog"].phrases == ("wet moss", "slime")
    assert table["Dog"] == read_table()["Dog"]


def test_a_row_needs_only_the_columns_that_it_uses():
    table = read_table("class,effect,thing,notes\nDog,Fireworks,,loud\nFrog,None,jade,\n")
    assert table["Dog"] == replace(read_table()["Dog"], effect="fireworks")
    assert table["Frog"] == replace(read_table()["Frog"], effect="none", thing="jade")


def test_own_phrases_replace_the_shipped_thing():
    assert all(each.thing for each in read_table().values())
    assert read_table(HEAD + "Frog,,slime,Water,Flow\n")["Frog"].thing == ""


@pytest.mark.parametrize(
    ("row", "said"),
    [
        ("Dog,wet,", "none of"),
        ("Dog,,red", "three numbers"),
        ("Dog,,0 0 9", "three numbers"),
        ("Dog,drawn,", "no effect"),
    ],
)
def test_a_bad_picture_or_colour_is_refused(row, said):
    with pytest.raises(ConfigError, match=said):
        read_table(f"class,picture,colour\n{row}\n")

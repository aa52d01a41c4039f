"""Print labelled lines and warnings. Options that a message recommends are spelled as the running command accepts them."""

from soundini.cli.flags import FLAG_OF, running_command
from soundini.errors import Message, Option, shell_command

LABEL_WIDTH = 12


def shown(message: Message | str) -> str:
    """Format a message in English, with options such as ``--heard-as rain`` or ``--set sampling.steps=8``."""
    return message.text(_spell_option) if isinstance(message, Message) else message


def print_line(label: str, text: Message | str, width: int = LABEL_WIDTH) -> None:
    print(f"{label:{width}}{shown(text)}", flush=True)


def print_warning(message: Message | str, width: int = LABEL_WIDTH) -> None:
    print_line("warning", message, width)


def format_span(seconds: float) -> str:
    return f"{max(1, seconds):.0f} s" if seconds < 120 else f"{seconds / 60:.0f} min"


def format_count(number: int, noun: str) -> str:
    return f"1 {noun}" if number == 1 else f"{number} {noun}s"


def _spell_option(option: Option) -> str:
    """Spell an option for the running command, or prefix it with a command that has it: ``soundini edit --heard-as rain``."""
    command = running_command()
    name, value = FLAG_OF.get(option.name, option.name), option.value
    flag = "--and" if name == "also" else f"--{name.replace('_', '-')}"
    can_be_set = option.name in FLAG_OF and "--set" in command.flags
    if "." in name or (can_be_set and command.other_command_with(flag)):
        if not value:
            return option.name
        name, flag, value = "set", "--set", str(option)
    elif value:
        value = shell_command(value)
    other = command.other_command_with(flag)
    if (command.name, other) == ("batch", "edit"):  # the options of an edit are the keys of a row
        return f"{name}: {value}" if value else name
    return " ".join(filter(None, (other and f"soundini {other}", flag, value)))

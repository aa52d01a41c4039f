"""The commands ``soundini study make`` and ``study tally``, which let viewers compare the edits of a benchmark blindly."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import tyro
from tyro.conf import Positional, arg

from soundini.cli.failures import Failures
from soundini.cli.messages import print_warning
from soundini.cli.options import Force
from soundini.editing.request.own_files import refuse_foreign_files
from soundini.errors import Message
from soundini_lab.commands.shared import check_page


@dataclass(frozen=True, kw_only=True)
class Make:
    """Make a page of anonymous pairs from a benchmark, on which viewers vote without a server."""

    suite: Positional[Annotated[Path, arg(metavar="SUITE.yaml")]]
    """The suite of the benchmark. Its first variant is compared with each of the others."""
    run_folder: Annotated[Path, arg(name="run", metavar="FOLDER")]
    """The folder of the benchmark's run."""
    output: Annotated[Path, arg(metavar="PAGE.html", aliases=("-o",))]
    """The page. The names of the variants are written to a .key.json next to it, which viewers must not see."""
    data: Annotated[Path | None, arg(metavar="FOLDER")] = None
    """Folder of the suite's videos and sounds. Default: the folder of the suite."""
    models: Annotated[str | None, arg(metavar="PACK")] = None
    """The models of the benchmark's run, if they were not those of the suite."""
    seed: int = 0
    """Seed for the order of the pairs."""
    force: Force = False
    """Replace a page that soundini did not write."""

    def run(self) -> int:
        from soundini_lab.study import find_edits, key_path, write_study
        from soundini_lab.suite import read_suite

        check_page(self.output, "HTML", ".html")
        if not self.force:
            refuse_foreign_files([self.output, key_path(self.output)])
        folder = self.data or self.suite.parent
        suite = read_suite(self.suite, folder, self.models)
        count = write_study(find_edits(suite, folder, self.run_folder), self.output, self.seed)
        print(f"{self.output}: {count} pairs; the names of the variants: {key_path(self.output)}")
        return 0


@dataclass(frozen=True, kw_only=True)
class Tally:
    """Count the votes that viewers saved."""

    key: Positional[Annotated[Path, arg(metavar="STUDY.key.json")]]
    """The key file with the names of the variants."""
    votes: Positional[Annotated[tuple[Path, ...], arg(metavar="VOTES.json...")]]
    """The files that viewers saved."""

    def run(self) -> int:
        from soundini_lab.study import read_answers, read_key, tally

        pairs, failures = read_key(self.key), Failures()
        votes, file_of_viewer = [], {}
        for path in self.votes:
            with failures.reported(path):
                answers = read_answers(path, pairs)
                if first := file_of_viewer.get(answers.viewer):
                    files = {"file": path, "other": first}
                    print_warning(
                        Message("{file}: ignored, because it has the same votes as {other}", files)
                    )
                else:
                    file_of_viewer[answers.viewer] = path
                    votes += answers.votes
        for result in tally(pairs, votes):
            interval = f"{result.low:.0%} to {result.high:.0%}, {result.votes} votes"
            names = f"{result.variant} preferred to {result.other}"
            print(f"{result.question:<10}{names}: {result.share:.0%} ({interval})")
        return failures.exit_code


@dataclass(frozen=True)
class Study:
    """Ask viewers which edit they prefer."""

    what: (
        Annotated[Make, tyro.conf.subcommand("make")]
        | Annotated[Tally, tyro.conf.subcommand("tally")]
    )

    def run(self) -> int:
        return self.what.run()

"""Shows that the comparison with the previous release can fail."""

import io
import unittest
from contextlib import redirect_stdout
from pathlib import Path
from unittest import mock

from checkout import failed_tests
from cluster import Failure
from help_texts import differences, of_api, page
from previous import ACCEPTED, accepted, check, problems

HELP = """Move VMs

Usage: holm move [OPTIONS] <VM> [COMMAND]

Commands:
  plan  Show the
        moves
  help  Print this message

Arguments:
  <VM>
          The name

Options:
  -g, --min-gain <POINTS>
          The gain of a move, see
          --apply

          [default: 1]

      --apply
          Move them
"""


def changed(before: str, now: str) -> list[str]:
    return list(differences(page("holm move", HELP)[0], page("holm move", HELP.replace(before, now))[0]))


class HelpTexts(unittest.TestCase):
    def test_page_has_options_and_subcommands(self) -> None:
        texts, subcommands = page("holm move", HELP)
        self.assertEqual(
            ([part for _, part in texts], subcommands), (["", "argument 1", "--min-gain", "--apply"], ["plan"])
        )

    def test_additions_and_wrapping_are_allowed(self) -> None:
        self.assertEqual(changed("Options:\n", "Options:\n      --new\n          Text\n"), [])
        self.assertEqual(changed("see\n          --apply", "see --apply"), [])

    def test_each_change_has_its_own_key(self) -> None:
        keys = changed("a move", "all moves") + changed("default: 1", "default: 2") + changed("--min-gain", "--gain")
        self.assertEqual([key.split(" #")[0] for key in set(keys)], ["holm move --min-gain"] * 3)

    def test_changed_field_is_found(self) -> None:
        old, new = (
            of_api({"paths": {}, "components": {"schemas": {"Plan": {"properties": {"gain": {"default": number}}}}}})
            for number in (1, 2)
        )
        self.assertEqual([key.split(" #")[0] for key in differences(old, new)], ["Plan gain"])


class Verdicts(unittest.TestCase):
    def test_unexplained_and_stale_entries_fail(self) -> None:
        self.assertEqual(problems({"a": "", "b": "text"}, {"a", "c"}), ['unexplained: "b"\ntext', 'stale: "c"'])

    def test_only_a_failure_that_repeats_is_a_difference(self) -> None:
        runs = [({"steady"}, {"racy", "changed"}), ({"racy"}, {"changed"})]
        with (
            mock.patch("checkout.is_built"),
            mock.patch("previous.version", return_value="1"),
            mock.patch("checkout.run_tests", side_effect=runs),
            redirect_stdout(io.StringIO()) as output,
        ):
            self.assertFalse(check(Path(), Path(), ["tests"], []))
        named = [line for line in output.getvalue().splitlines() if '"' in line]
        self.assertEqual(named, ['failed, and then passed alone: "racy"', 'unexplained: "changed"'])

    def test_entry_needs_a_reason(self) -> None:
        self.assertRaises(Failure, accepted, '[["1 to 2"]]\ntests = ["a"]', "1 to 2", "tests")

    def test_entry_counts_only_for_its_pair(self) -> None:
        self.assertTrue(accepted(ACCEPTED.read_text(), "0.5.0 to 0.6.0", "help"))
        self.assertFalse(accepted(ACCEPTED.read_text(), "0.5.0 to 0.5.1", "help"))

    def test_failures_come_from_the_summary(self) -> None:
        output = "    noise\n\nfailures:\n    a::b\n\ntest result: FAILED. 3 passed; 1 failed; 0 ignored\n\n"
        self.assertEqual(failed_tests(output), {"a::b"})
        self.assertEqual(failed_tests("test a ... ok\n\ntest result: ok. 1 passed; 0 failed; 0 ignored\n"), set())

    def test_crash_of_the_tests_is_not_a_success(self) -> None:
        self.assertRaises(Failure, failed_tests, "test result: ok. 1 passed; 0 failed\ntest a::b ... ")

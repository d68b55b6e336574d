"""Reads a test program's result from its exit code and its output.

A program prints libcheck's line `100%: Checks: 12, Failures: 0, Errors: 0`, or `N passed, M failed[, K skipped]` and a
line `skip NAME: REASON` for each skip. With exit code 77 the whole program is skipped, and its last line is the reason.
The line of a failed assertion begins with `FAIL`, unless libcheck, a simulation or a sanitizer prints it.
"""

import dataclasses
import re

LIBCHECK = re.compile(r'(?m)^\d+%: Checks: (\d+), Failures: (\d+), Errors: (\d+)')
OWN = re.compile(r'(?m)^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?\s*$')
COLOUR = re.compile(r'\x1b\[[0-9;]*m')  # Maven ends with such a code, and no newline
ASSERTION = re.compile(
    r'(?m)^(?:FAIL(?:ED(?! \S+::))?\b:? *(.+)'  # pytest's own summary cuts the assertion short
    r'|(\S+:\d+:[FE]:.*|seed \d+: .*|SUMMARY: .*|.*(?:invariant does not hold|runtime error): .*))'
)
ASSERTIONS_MAX, ASSERTION_CHARS_MAX, LAST_LINES = 10, 500, 3
SKIPPED, PYTEST_RAN_NOTHING = 77, 5


@dataclasses.dataclass
class Totals:
    passed: int = 0
    failed: int = 0
    skips: list = dataclasses.field(default_factory=list)
    assertions: list = dataclasses.field(default_factory=list)  # those that have failed
    note: str = ''  # the cause of a failure that the program has not counted

    def add(self, other):
        self.passed += other.passed
        self.failed += other.failed
        self.skips += other.skips
        self.assertions += other.assertions

    def __str__(self):
        return f'{self.passed} passed, {self.failed} failed' + (f', {len(self.skips)} skipped' if self.skips else '')


def read(code, text):
    text = COLOUR.sub('', text)
    found = counted(code, text)

    if found.failed:
        lines = [own or other for own, other in ASSERTION.findall(text)] or text.strip().splitlines()[-LAST_LINES:]
        found.assertions = [line[:ASSERTION_CHARS_MAX] for line in dict.fromkeys(lines)][:ASSERTIONS_MAX]
    return found


def counted(code, text):
    found = Totals()

    for checks, failures, errors in LIBCHECK.findall(text):
        bad = int(failures) + int(errors)
        found.add(Totals(int(checks) - bad, bad))

    for passed, failed, skipped in OWN.findall(text)[-1:]:
        count = int(skipped or 0)
        reasons = ['no reason given'] * count + re.findall(r'(?m)^skip:? (.*)', text)
        found.add(Totals(int(passed), int(failed), reasons[len(reasons) - count :]))

    if code == SKIPPED and found == Totals():
        return Totals(skips=text.strip().splitlines()[-1:] or ['no reason given'])
    if found.failed or (code == PYTEST_RAN_NOTHING and found.skips and not found.passed):
        return found

    if code != 0:
        found.failed, found.note = 1, f'exit code {code}'
    elif found == Totals():
        found.failed, found.note = 1, 'it reports no test'
    return found

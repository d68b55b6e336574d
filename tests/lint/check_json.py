"""C code writes JSON with base/json_writer.h, and places no commas, quotes or brackets by hand. Whole constant texts are allowed."""

import re
from pathlib import Path

from lib import ROOT

EXEMPT = {
    'lib/storage/backup/owner.c': 'the file is compared byte for byte, and has blanks',
    'lib/sql/executor/answer.c': 'one table of separators serves JSON, CSV and binary rows',
    'lib/schemas/decode/connect.h': 'it recognizes a beginning, and writes no JSON',
    'lib/schemas/schema/proto_guess.c': 'decoders write through schema/output.h, which counts values and depth',
    'server/chronikd/main.c': 'a line of the log is printed even without memory',
    'server/ctl/print.c': 'it is the JSON writer for terminals, with escapes of its own',
}
STRING = r'"(?:\\.|[^"\\\n])*"'
# Comments, macros and characters are matched too, so that they are passed over.
TOKEN = re.compile(
    rf"/\*.*?\*/|//[^\n]*|#define(?:\\\n|[^\n])*|'(?:\\.|[^'\\\n])*'|(?P<strings>{STRING}(?:[\s\\]*(?:[A-Z_]\w*[\s\\]*)*{STRING})*)",
    re.DOTALL,
)
# A name with a conversion as its value, a conversion as a name, a name without a value, or a member behind a comma.
BY_HAND = re.compile(r'\\":(\[| ?\\")?%|%s\\":(?! )|\w\\":[\[{]?(\\")?$|^(%s)?,(\\n)?\{?\\"[^"]*\\":')


def faults(source: str) -> list[int]:
    """The lines on which a string has a piece of JSON."""
    return [
        source.count('\n', 0, token.start()) + 1
        for token in TOKEN.finditer(source)
        if BY_HAND.search(''.join(piece[1:-1] for piece in re.findall(STRING, token['strings'] or '')))
    ]


def test_no_json_is_placed_by_hand(_: str) -> None:
    root = Path(ROOT)
    found = {
        str(path.relative_to(root)): lines
        for folder in ('lib', 'server')
        for path in sorted(root.glob(f'{folder}/**/*.[ch]'))
        if (lines := faults(path.read_text('utf-8')))
    }
    places = [f'{name}:{line}' for name, lines in found.items() if name not in EXEMPT for line in lines]
    assert not places, '\n'.join(['write this JSON with base/json_writer.h:', *places])
    assert EXEMPT.keys() <= found.keys(), f'these need no exemption: {EXEMPT.keys() - found.keys()}'


def test_faults_are_found(_: str) -> None:
    for bad in (
        r'"{\"a\":%" PRId64 "}"',
        r'"{\"a\":" "\"%s\"}"',
        r'"\"%s\":null"',
        r'"{\"error\":"',
        r'"{\"rows\":["',
        r'",\"a\":true"',
    ):
        assert faults(f'\nput({bad});') == [2], bad
    for good in (r'"{\"a\":1," "\"b\":[]}"', r'/* "{\"a\":%d}" */', r'"in \"%s\": %d"', r'#define A "\"a\":" b'):
        assert faults(good) == [], good

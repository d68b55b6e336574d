"""Each rule that a comment or a Markdown page cites by number, such as T8, is defined exactly once.

A definition is a row `| T8 | … |` under "## Rules" in a README below lib/. The letters stand for the C API (A), forwarding (E),
the host of Raft (H), Kafka (K), replication (R), storage (S) and threads (T)."""

import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from lib import ROOT

FOLDERS = ('include', 'lib', 'server', 'tests')
RULE = r'[AEHKRST][1-9][0-9]?'
# T61 is a type of string in certificates. S3 is Amazon's store, unless it stands alone in parentheses.
CITATION = re.compile(rf'\b(?!T61\b|S3\b){RULE}\b|(?<=\()S3(?=\))')
# String literals are matched too, so that a comment sign within one begins no comment.
STRING = r'"(?:\\.|[^"\\\n])*"' + r"|'(?:\\.|[^'\\\n])*'"
C = re.compile(rf'(?P<prose>/\*.*?\*/|//[^\n]*)|{STRING}', re.DOTALL)
SCRIPT = re.compile(rf'(?P<prose>""".*?"""|#[^\n]*)|{STRING}', re.DOTALL)
SYNTAX = {'.c': C, '.h': C, '.java': C, '.py': SCRIPT, '.sh': SCRIPT, '': SCRIPT, '.md': re.compile(r'(?P<prose>.+)')}


def citations(path: Path) -> Iterator[tuple[str, int]]:
    """The rules that a file cites, each with its line number."""
    if path.suffix not in SYNTAX or not path.is_file():
        return
    text = path.read_text('utf-8', 'replace')
    if not path.suffix and not text.startswith('#!'):
        return
    for piece in SYNTAX[path.suffix].finditer(text):
        for cited in CITATION.finditer(piece['prose'] or ''):
            yield cited[0], text.count('\n', 0, piece.start() + cited.start()) + 1


def definitions(root: Path) -> dict[str, list[str]]:
    """The READMEs that define each rule."""
    homes = defaultdict(list)
    for path in sorted(root.glob('lib/**/README.md')):
        for section in re.findall(r'^## Rules\n(.*?)(?=^## |\Z)', path.read_text('utf-8'), re.MULTILINE | re.DOTALL):
            for rule in re.findall(rf'^\| ({RULE}) \| [^|\s]', section, re.MULTILINE):
                homes[rule].append(str(path.relative_to(root)))
    return homes


def faults(root: Path) -> list[str]:
    homes = definitions(root)
    found = [f'{rule} is defined more than once: {", ".join(paths)}' for rule, paths in homes.items() if len(paths) > 1]
    for folder in FOLDERS:
        for path in sorted(root.glob(f'{folder}/**/*')):
            found += [
                f'{path.relative_to(root)}:{line}: no README defines {rule}'
                for rule, line in citations(path)
                if rule not in homes
            ]
    return found


def test_cited_rules_are_defined_once(_: str) -> None:
    found = faults(Path(ROOT))
    assert not found, '\n'.join(['each rule needs one row under "## Rules" in the README of its module', *found])


def test_faults_are_found(directory: str) -> None:
    files = {
        'lib/a/README.md': '## Rules\n| T1 | One. |\n| T2 | Two. |\n## Limits\n| T3 | Outside the section. |\n',
        'lib/b/README.md': '## Rules\n| T2 | Again. |\n',
        'lib/b/b.c': '#define K1 "/* K2 */"\n/* T1, T61, a bucket of S3\n * (S3) */\n',
        'tests/script': '#!/bin/sh\nA1=x # A2: cited\n',
    }
    for name, text in files.items():
        path = Path(directory, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    found = faults(Path(directory))
    assert found == [
        'T2 is defined more than once: lib/a/README.md, lib/b/README.md',
        'lib/a/README.md:5: no README defines T3',
        'lib/b/b.c:3: no README defines S3',
        'tests/script:2: no README defines A2',
    ], found

"""Each interface header begins with a comment, and each of its functions has a sentence directly above it.

The sentence begins with its verb, as in "Returns the next record." The interface headers are those of lib/layers and include/chronik."""

import re
from collections.abc import Iterator
from pathlib import Path

from lib import ROOT

# The headers of the first release are exempt, also where they have moved since. No newer header belongs here.
EXEMPT = {
    'include/chronik': 'error io io_event io_posix node node_loop raft wal',
    'lib/broker/admin': 'admin',
    'lib/platform/base': 'assert bytes crc32c error list map mem metric rng rope uuid',
    'lib/broker/core': 'broker',
    'lib/platform/codec': 'codec',
    'lib/platform/conf': 'conf',
    'lib/broker/coord': 'coord',
    'lib/platform/io': 'event gate lossy posix',
    'lib/broker/kafka': 'conn',
    'lib/storage/log': 'log',
    'lib/replication/meta': 'meta',
    'lib/broker/protocol': 'errors message',
    'lib/storage/record': 'batch message_set record',
    'lib/replication/replica': 'replica',
    'lib/broker/request': 'fetch',
    'lib/storage/segment': 'pack',
    'lib/broker/shard': 'shard',
    'lib/storage/tier': 'tier',
    'lib/storage/wal': 'wal',
}
NO_CODE = re.compile(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"' + r"|'(?:\\.|[^'\\\n])*'", re.DOTALL)
# clang-format starts a declaration in the first column, and indents members, statements and the bodies of macros.
FUNCTION = re.compile(
    r'^(?!typedef\b)(?:[A-Z_]+\(.*\)\s+)?[A-Za-z][\w *\n]*?[ *\n](?P<name>[a-z]\w*)\((?!\*)', re.MULTILINE
)
SENTENCE = re.compile(r'/\*+ (?!(?:As|Is|Its|This)\b)[A-Z][a-z]+s,? .*\.\s', re.DOTALL)


def interface_headers(root: Path) -> set[str]:
    rows = [line.split() for line in (root / 'lib/layers').read_text('utf-8').splitlines() if not line.startswith('#')]
    public = {str(path.relative_to(root)) for path in root.glob('include/chronik/*.h')}
    listed = {f'lib/{row[0]}/{word}' for row in rows for word in row if word.endswith('.h')}
    return public | {path for path in listed if (root / path).exists()}  # the build generates the others


def faults(text: str) -> Iterator[tuple[int, str]]:
    """The places in a header that lack their comment, each with its line number."""
    if not text.startswith('/*'):
        yield 1, 'the file'
    above = {piece.end() + 1: piece[0] for piece in NO_CODE.finditer(text) if text[piece.start() - 1] == '\n'}
    code = NO_CODE.sub(lambda piece: ' ' * len(piece[0]), text)
    for function in FUNCTION.finditer(code):
        if not SENTENCE.match(above.get(function.start(), '')):
            yield text.count('\n', 0, function.start()) + 1, function['name']


def test_interface_functions_have_a_sentence(_: str) -> None:
    headers = interface_headers(Path(ROOT))
    exempt = {f'{folder}/{name}.h' for folder, names in EXEMPT.items() for name in names.split()}
    assert exempt <= headers, f'EXEMPT names files that are no interface headers: {sorted(exempt - headers)}'
    found = [
        f'{path}:{line}: {name}'
        for path in sorted(headers - exempt)
        for line, name in faults(Path(ROOT, path).read_text('utf-8'))
    ]
    assert not found, '\n'.join(
        ['write a sentence above each of these, with its verb first: /* Returns the next record. */', *found]
    )


def test_faults_are_found(_: str) -> None:
    text = """#define TWICE(x) \\
    twice(x)
typedef void callback(void *arg);
extern void (*hook)(void);
/* Returns a count. This is no function:
int quoted(void); */
int good(void);
int bare(void);
int trailing(void); /* Returns a count. */
int behind_trailing(void);
/* Likewise. */
const char *fragment(int a,
                     int b);
/* As good does. */
static inline bool without_verb(void) {
    return good();
}
/* Returns a count */
int without_stop(void);
"""
    found = list(faults(text))
    assert found == [
        (1, 'the file'),
        (8, 'bare'),
        (9, 'trailing'),
        (10, 'behind_trailing'),
        (12, 'fragment'),
        (15, 'without_verb'),
        (19, 'without_stop'),
    ], found

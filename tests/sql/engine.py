"""lib/sql/engine alone, through prog_sql."""

import base64
import json
import re
import shutil
import subprocess
from pathlib import Path

from lib import BUILD
from lib.runner import skip

PROGRAM = f'{BUILD}/sql/prog_sql'
NO_PUSHDOWN, NO_GROUPING = 1, 2


def need_sql():
    if subprocess.run([PROGRAM], stdin=subprocess.DEVNULL, check=False).returncode == 77:
        skip('this build has no SQL')


def source_ids(path):
    """The values of SQLITE_SOURCE_ID in a file: a release's date and hash. A patched build changes the last digits."""
    found = re.findall(rb'(20\d\d-\d\d-\d\d \d\d:\d\d:\d\d [0-9a-f]{60})', Path(path).read_bytes())
    return {text.decode() for text in found}


def sqlite_sources(program):
    """The source ids of each SQLite that the program contains or loads."""
    loaded = subprocess.check_output(['ldd', program], text=True) if shutil.which('ldd') else ''
    return source_ids(program).union(*map(source_ids, re.findall(r'=> (\S*libsqlite3\S*)', loaded)))


class Fraction(float):
    """A number of JSON that keeps its digits."""

    def __init__(self, digits):
        self.digits = digits

    def __repr__(self):
        return self.digits


def parsed(text):
    return json.loads(text, parse_float=Fraction)


class Engine:
    def __init__(self, program=None):
        self.program = program or PROGRAM

    def __enter__(self):
        self.process = subprocess.Popen([self.program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding='utf-8')
        return self

    def __exit__(self, *_):
        self.process.communicate()
        assert self.process.returncode == 0

    def tell(self, *words):
        self.process.stdin.write(' '.join(map(str, words)) + '\n')

    def add(self, topic, value, key=None, partition=0, ms=0):
        self.tell(
            'record',
            topic,
            partition,
            ms,
            *('-' if text is None else base64.b64encode(text.encode()).decode() for text in (key, value)),
        )

    def ask(self, query, off=0):
        self.tell('query', off, 0, query.replace('\n', ' '))
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        assert line, f'crashed in {query}'
        return parsed(line)

    def changed_by_skipping(self, query, answer):
        """Asks again with a host that gives every record, as without an index. Returns that answer if it differs."""
        self.tell('skips', 0)
        other = self.ask(query)
        self.tell('skips', 1)
        return other if any(other.get(key) != answer.get(key) for key in ('rows', 'warnings', 'error')) else None

    def rows(self, query, off=0):
        answer = self.ask(query, off)
        assert 'rows' in answer, (query, answer)
        return [tuple(row) for row in answer['rows']]

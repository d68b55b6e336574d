"""lib/sql/engine alone, through prog_sql."""

import base64
import json
import subprocess

from lib import BUILD
from lib.runner import skip

PROGRAM = f'{BUILD}/sql/prog_sql'
NO_PUSHDOWN, NO_GROUPING = 1, 2


def need_sql():
    if subprocess.run([PROGRAM], stdin=subprocess.DEVNULL, check=False).returncode == 77:
        skip('this build has no SQL')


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
        return json.loads(line)

    def rows(self, query, off=0):
        answer = self.ask(query, off)
        assert 'rows' in answer, (query, answer)
        return [tuple(row) for row in answer['rows']]

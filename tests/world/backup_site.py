"""For scenes about backups and scrubs: a topic of numbered records, and the operator's commands."""

import time

from lib import raw, until, web
from lib.leaders import at_leader, create
from lib.waiting import check_code

RECORD_BYTES = 20000
SMALL_FILES = {'wal.rotation.size': '400000', 'log.retention.ms': -1}
BACKUPS = SMALL_FILES | {'object.store.tiering': 'false', 'object.store.backup.ms': '1h'}


def value(n):
    return b'<%04d>' % n + b'.' * RECORD_BYTES


class Site:
    def __init__(self, s, count=50, replicas=-1):
        self.b, self.files, self.count = s.brokers, s.brokers.files, 0
        self.url = self.b.options.get('object.store.url')
        create(self.b, 't', 1, replicas)
        self.write(count)

    def write(self, count):
        for n in range(self.count, self.count + count):
            at_leader(self.b, 't', 0, lambda c: check_code(c.produce('t', raw.batch([value(n)]))[0], 'Produce'))
        self.count += count
        time.sleep(5)  # full files become packs

    def read(self):
        """The numbers of all records. Offsets may have gaps."""

        def numbers(c):
            found, offset, end = [], 0, 1
            while offset < end:
                error, end, data = c.fetch('t', offset)
                check_code(error, 'Fetch')
                while data:
                    base, length, _, _, _, _, delta = raw.Reader(data).numbers('qiibIhi')
                    found += [base] if value(base) in data[: 12 + length] else []
                    offset, data = base + delta + 1, data[12 + length :]
            return found

        return at_leader(self.b, 't', 0, numbers)

    def ask(self, request, node=1):
        return web.ask(self.b.http(node), request, {'X-API-Key': self.b.options['admin.api.key']})[1]

    def problems(self, node=1):
        return {p['code']: p['cause'] for p in self.ask('GET /admin/status', node)['problems']}

    def try_backup(self, node=1):
        """Returns the failure, or an empty text."""
        time.sleep(0.01)
        since = self.ask('POST /admin/backup', node)['since']
        return until(lambda: ((a := self.ask('GET /admin/backup', node))['failure'] or a['made_ms'] >= since) and a)[
            'failure'
        ]

    def back_up(self, rounds=1):
        """Each round has one more record."""
        for _ in range(rounds):
            self.write(1)
            for node in self.b.processes:
                assert not (failure := self.try_backup(node)), failure

    def holders(self, folder, n):
        return [path for path in self.files.walk(folder) if value(n)[:10] in self.files.read(path)]

    def flip(self, path, n):
        self.files.write(path, b'!', self.files.read(path).index(value(n)[:10]))

    def objects(self, text=''):
        return [path for path in self.files.walk(f'{self.b.store}/backup') if text in path]

    def verify(self):
        return self.b.run(1, 'verify', self.url)

    def restart(self, options=None):
        self.b.stop('kill')
        self.b.changed = options or {}
        self.b.start_all()

    def restore(self, accept_loss=False):
        """Loses all nodes, starts a single one from the store, and returns the restore's messages."""
        self.b.stop('kill')
        self.files.remove(self.b.path(1, 'data'))
        if accept_loss:
            assert 'accept-loss' in self.b.restore_backup(self.url)[1]
            self.files.touch(self.b.path(1, 'data/accept-loss'))

        code, said = self.b.restore_backup(self.url)
        assert code == 0 and self.b.fsck(1)[0] == 0, said

        self.b.lists = {}
        self.b.start(1)
        until(lambda: self.b.ready(1))
        return said

    def check_restore(self):
        assert (verified := self.verify())[0] == 0, verified
        self.restore()
        assert self.read() == list(range(self.count))

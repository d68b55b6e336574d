"""The work of `interfaces` at a server: through HTTP, the PostgreSQL port and chronik-ctl, and that of their peers.

A method of Served has the name of its work. It prepares an input, and returns its number of operations and a function that does and checks them."""

import ctypes
import functools
import http.client
import itertools
import json
import resource
import socket
import sqlite3
import statistics
import subprocess
import sys
import time
from pathlib import Path

from interfaces_inputs import FEW, FIRST_N, picked, records, text_of

from lib import ROOT, Daemon, asking, orders, raw, until
from lib.ctl import CTL, environment
from lib.views import KEY, WITH_KEY, now_ms

sys.path.append(f'{ROOT}/tests/sql')
from postgres import postgres

ROUNDS, SLOW_S = 4, 3  # a round that takes longer is the last
RECORDS, SCHEDULED, CONNECTIONS, BATCH, COMMANDS = 12000, 1000, 80, 1000, 3  # of the small input; commands in a round
COLUMNS = {'n': 'bigint', 'buyer': 'bigint', 'cents': 'bigint', 'state': 'text', 'note': 'text'}
AVRO = {
    'type': 'record',
    'name': 'R',
    'fields': [{'name': n, 'type': 'string' if t == 'text' else 'long'} for n, t in COLUMNS.items()],
}
# The records of the small input, and the statement.
STATEMENTS = {
    'group': (RECORDS, 'SELECT state, count(*), sum(cents) FROM {t} GROUP BY 1 ORDER BY 1'),
    'top': (RECORDS, 'SELECT n, cents FROM {t} ORDER BY cents DESC, n LIMIT 10'),
    'window': (RECORDS, 'SELECT sum(r) FROM (SELECT rank() OVER (PARTITION BY buyer ORDER BY cents) AS r FROM {t}) x'),
    'distinct': (RECORDS, 'SELECT count(DISTINCT buyer) FROM {t}'),
    'join': (
        RECORDS,
        f'SELECT b.state, sum(a.cents) FROM {{t}} a JOIN {{t}} b ON b.n = a.buyer + {FIRST_N} GROUP BY 1 ORDER BY 1',
    ),
    'subquery': (
        2000,
        'SELECT count(*) FROM {t} a WHERE cents > (SELECT avg(cents) FROM {t} b WHERE b.state = a.state)',
    ),
    'range-join': (1000, 'SELECT count(*) FROM {t} a JOIN {t} b ON b.n BETWEEN a.n - 2 AND a.n + 2'),
}


def cpu_s(pid):
    return time.clock_gettime(~pid << 3 | 2)  # clock_getcpuclockid on Linux


def same(found, wanted):
    assert found == wanted, f'{str(found)[:300]} instead of {str(wanted)[:300]}'


def texts(rows):
    return [[str(value) for value in row] for row in rows]


class Libpq:
    def __init__(self, address):
        self.pq = pq = ctypes.CDLL('libpq.so.5')
        pq.PQconnectdb.restype = pq.PQprepare.restype = pq.PQexec.restype = pq.PQexecPrepared.restype = type(
            'Pointer', (ctypes.c_void_p,), {}
        )
        pq.PQgetvalue.restype = pq.PQerrorMessage.restype = ctypes.c_char_p
        self.connection = pq.PQconnectdb(f'{address} dbname=postgres'.encode())
        assert pq.PQstatus(self.connection) == 0, pq.PQerrorMessage(self.connection)

    def rows_of(self, result):
        pq = self.pq
        assert pq.PQresultStatus(result) in (1, 2), pq.PQerrorMessage(self.connection)
        columns = range(pq.PQnfields(result))
        rows = [[pq.PQgetvalue(result, r, c).decode() for c in columns] for r in range(pq.PQntuples(result))]
        pq.PQclear(result)
        return rows

    def ask(self, text):
        return self.rows_of(self.pq.PQexec(self.connection, text.encode()))

    def prepare(self, text):
        """Returns a function that runs the statement with one parameter."""
        self.rows_of(self.pq.PQprepare(self.connection, b'', text.encode(), 0, None))
        one = ctypes.c_char_p * 1
        return lambda n: self.rows_of(self.pq.PQexecPrepared(self.connection, b'', 1, one(b'%d' % n), None, None, 0))


class Served:
    def __init__(self, folder, seed, stack):
        self.folder, self.seed, self.stack = folder, seed, stack
        self.names = (f't{n}' for n in itertools.count())
        for name in 'cost', 'table', 'avro', 'indexed', 'scheduled', 'sql_side', 'fts':
            setattr(self, name, functools.cache(getattr(self, name)))

    # ---- measuring

    def spent_s(self, side):
        """Only the server counts, unless the side is a command or a library."""
        if side in ('DuckDB', 'FTS5'):
            return time.process_time()
        if side == 'PostgreSQL':
            return cpu_s(int(self.sql_side(side)[1]))

        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        return cpu_s(self.broker.process.pid) + (side not in ('HTTP', 'Kafka', 'port')) * (
            children.ru_utime + children.ru_stime
        )

    def cost(self, side, work, scale):
        """Returns the seconds for an operation: the median of the rounds behind the first."""
        feature, step = work.split('.')
        prepare = functools.partial(self.statement, *STATEMENTS[step]) if step in STATEMENTS else None
        operations, act = (prepare or getattr(self, f'{feature}_{step}'.replace('-', '_')))(side, scale)
        self.settle()

        rounds = []
        while len(rounds) < ROUNDS and not (rounds and rounds[-1] > SLOW_S):
            before = self.spent_s(side)
            act()
            rounds.append(self.spent_s(side) - before)
        return statistics.median(rounds[1:] or rounds) / operations

    def settle(self):
        """Waits until earlier input causes no background work."""

        def is_idle():
            before = cpu_s(self.broker.process.pid)
            time.sleep(0.05)
            return cpu_s(self.broker.process.pid) - before < 0.002

        until(is_idle, 'the node does not come to rest')

    # ---- servers and clients

    @functools.cached_property
    def broker(self):
        raw.use_crc32c(raw.build_crc32c(self.folder))
        return self.stack.enter_context(
            Daemon(f'{self.folder}/node', *WITH_KEY, '--sql-port', '0', '--wal-rotation-ms', '1h')
        )

    @functools.cached_property
    def kafka(self):
        return raw.Connection(self.broker.kafka, timeout=300)

    @functools.cached_property
    def web(self):
        return http.client.HTTPConnection(self.broker.addresses['http'])

    def ask(self, request, body=None, kind='application/json'):
        method, path = request.split()
        if time.monotonic() > getattr(self, 'asked_s', 0) + 1:  # The server closes idle connections.
            self.web.close()
        self.web.request(
            method, path, json.dumps(body) if isinstance(body, dict) else body, {**KEY, 'Content-Type': kind}
        )
        response = self.web.getresponse()
        answer, self.asked_s = json.load(response), time.monotonic()
        assert response.status < 300, (request, answer)
        return answer

    def command(self, program, *words, given=b''):
        argv = {'ctl': [CTL], 'kcat': ['kcat', '-q', '-b', self.broker.kafka]}.get(program, [program])
        env = environment(self.broker.kafka, CHRONIK_ADMIN_API_KEY=WITH_KEY[1], CHRONIK_HTTP_PORT=str(self.web.port))
        done = subprocess.run([*argv, *words], input=given, capture_output=True, env=env, check=False)
        assert done.returncode == 0, (words, done.stderr)
        return done.stdout.decode()

    def request(self, side, request, body=None):
        if side != 'curl':
            return self.ask(request, body)

        method, path = request.split()
        words = '-sf', '-X', method, '-H', f'X-API-Key: {WITH_KEY[1]}', *['--json', json.dumps(body)] * bool(body)
        return json.loads(self.command('curl', *words, f'http://{self.broker.addresses["http"]}{path}'))

    def sql_side(self, side):
        """Returns a function that gives a statement's rows as texts; for PostgreSQL its backend's pid; and a libpq."""
        if side == 'HTTP':
            return (
                lambda text: texts(
                    row.values()
                    for row in self.ask('POST /_sql', {'query': text, 'limit': 10**6, 'timeout_secs': 600})['rows']
                ),
                None,
                None,
            )
        if side == 'ctl':
            return (
                lambda text: [line.split(',') for line in self.command('ctl', 'sql', '--csv', text).splitlines()[1:]],
                None,
                None,
            )
        if side == 'DuckDB':
            db = asking.duckdb()
            return lambda text: texts(db.execute(text).fetchall()), None, None
        if side == 'port':
            pq = Libpq(
                "host={} port={} user=key password='{}'".format(*self.broker.addresses['sql'].split(':'), WITH_KEY[1])
            )
            return pq.ask, None, pq

        self.stack.enter_context(postgres(self.folder))
        pq = Libpq(f'host={self.folder}/postgres user=tester')
        pq.ask('SET max_parallel_workers_per_gather = 0')
        return pq.ask, pq.ask('SELECT pg_backend_pid()')[0][0], pq

    # ---- inputs

    def lines(self, scale, about=RECORDS, **options):
        return records(self.seed, about * scale, **options)

    def topic(self, lines=(), name=None, ms=None, **configs):
        name = name or next(self.names)
        assert self.kafka.create_topic(name, configs=list(configs.items())) == 0
        if lines and not ms:
            self.command(
                'kcat',
                '-P',
                '-t',
                name,
                '-K',
                ' ',
                '-X',
                'enable.idempotence=true',
                '-X',
                'batch.size=131072',
                given=text_of(lines),
            )
        for batch in self.batches(lines if ms else [], ms):
            assert self.kafka.produce(name, batch)[0] == 0
        return name

    def batches(self, lines, ms, size=BATCH):
        return [
            asking.batch([(key, value.encode(), ms) for key, value in lines[at : at + size]])
            for at in range(0, len(lines), size)
        ]

    def table(self, side, scale, about):
        """Returns the name under which a side has the input."""
        if side not in ('DuckDB', 'PostgreSQL'):
            return self.table('HTTP', scale, about) if side != 'HTTP' else self.topic(self.lines(scale, about))

        name, ask = next(self.names), self.sql_side(side)[0]
        path = Path(self.folder, f'{name}.json')
        path.write_text(''.join(f'{value}\n' for _, value in self.lines(scale, about)))
        if side == 'DuckDB':
            ask(
                f"CREATE VIEW {name} AS SELECT * FROM read_json('{path}', format='newline_delimited', columns={COLUMNS})"
            )
        else:
            fields = ', '.join(f"(_value::json->>'{column}')::{kind} AS {column}" for column, kind in COLUMNS.items())
            ask(f"CREATE TEMP TABLE {name}_in (_value text); COPY {name}_in FROM '{path}'")
            ask(f'CREATE TABLE {name} AS SELECT row_number() OVER () - 1 AS _offset, _value, {fields} FROM {name}_in')
            ask(f'ALTER TABLE {name} ADD PRIMARY KEY (_offset); ANALYZE {name}')
        return name

    def avro(self, scale):
        name = self.topic()
        orders.register(self.broker, f'{name}-value', json.dumps(AVRO))
        self.command(
            'ctl', 'produce', name, '--encode', given=''.join(f'{value}\n' for _, value in self.lines(scale)).encode()
        )
        return name

    def indexed(self, scale, step):
        """In the topic of `replaced`, a hundredth of the documents have been written twice."""
        lines, policy = self.lines(scale), 'delete' if step == 'root' else 'compact'
        name = self.topic(lines + lines[::100] * (step == 'replaced'), **{'cleanup.policy': policy})
        self.ask(f'PATCH /admin/topics/{name}', {'config': {'searchable': 'true'}})
        until(lambda: self.ask(f'GET /{name}/_count?q=absent')['_chronik']['bytes'] == 0, 'there is no index', 200)
        return name

    def fts(self, scale):
        db = sqlite3.connect(f'{self.folder}/{next(self.names)}.db')
        with db:
            db.execute('CREATE VIRTUAL TABLE t USING fts5 (value)')
            db.executemany('INSERT INTO t VALUES (?)', (line[1:] for line in self.lines(scale)))
        return db

    def scheduled(self, scale, *_):
        """Returns the target. Further arguments ask for another one."""
        target = self.topic()
        self.topic(
            self.lines(scale, SCHEDULED), f'{target}.scheduled', now_ms() + 86_400_000, **{'schedule.target': target}
        )
        return target

    # ---- topics

    def topic_produce(self, side, scale, *flags, name=None):
        lines, name = self.lines(scale), name or self.topic()
        values = [f'{value}\n'.encode() for _, value in lines]
        given, bodies = b''.join(values), [b''.join(values[at : at + BATCH]) for at in range(0, len(values), BATCH)]
        batches = self.batches([(None, value) for _, value in lines], now_ms()) if side == 'Kafka' else []

        def act():
            end = self.kafka.end_offset(name)[1]
            for body in bodies if side == 'HTTP' else []:
                self.ask(f'POST /_topics/{name}/records', body, 'application/x-ndjson')
            for batch in batches:
                self.kafka.produce(name, batch)
            if side in ('ctl', 'kcat'):
                self.command(side, *(['produce'] if side == 'ctl' else ['-P', '-t']), name, *flags, given=given)
            same(self.kafka.end_offset(name), (0, end + len(lines)))

        return len(lines), act

    def topic_encode(self, side, scale):
        return self.topic_produce(side, scale, '--encode', name=self.avro.__wrapped__(1))

    def pages(self, path, cursor):
        """Yields the values of all pages. cursor: the parameter that takes a page's `next`."""
        page = {'next': ''}
        while page.get('more', page['next'] is not None):
            page = self.ask(f'GET {path}' + f'&{cursor}={page["next"]}' * bool(page['next']))
            yield from (record['value'] for record in page['records'])

    def topic_consume(self, side, scale):
        values, name = [value for _, value in self.lines(scale)], self.table('HTTP', scale, RECORDS)
        kcat = 'kcat', '-C', '-t', name, '-c', str(len(values)), '-X', 'queued.min.messages=1000000'
        read = {
            'HTTP': lambda: list(self.pages(f'/_topics/{name}/records?limit=100000', 'from')),
            'ctl': lambda: self.command('ctl', 'consume', name).splitlines(),
            'kcat': lambda: self.command(*kcat).splitlines(),
            'kcat-J': lambda: [json.loads(line)['payload'] for line in self.command(*kcat, '-J').splitlines()],
        }[side]
        return len(values), lambda: same(read(), values)

    def topic_decode(self, side, scale):
        values, name = [value for _, value in self.lines(scale)], self.avro(scale)
        return len(values), lambda: same(self.command(side, 'consume', name, '--decode').splitlines(), values)

    def each_picked(self, side, lines, one):
        """`one` takes a line's number, key and value. Each round has other lines."""
        times, places = COMMANDS if side in ('ctl', 'curl') else FEW, iter(picked(lines, ROUNDS * FEW))
        return times, lambda: [one(i, *lines[i]) for i in itertools.islice(places, times)]

    def topic_range_one(self, side, scale):
        path = f'GET /_topics/{self.table(side, scale, RECORDS)}/records?limit=1&from=0:'
        return self.each_picked(
            side, self.lines(scale), lambda i, _, value: same(self.ask(f'{path}{i}')['records'][0]['value'], value)
        )

    def topic_commit(self, side, scale):
        name = self.topic(self.lines(scale, SCHEDULED))

        def commit(_, key, value):
            if side == 'HTTP':
                self.ask(f'POST /_topics/{name}/records?key={key}', value)
            else:
                same(self.kafka.produce(name, raw.batch([value.encode()], key=key.encode()))[0], 0)

        return self.each_picked(side, self.lines(scale, SCHEDULED), commit)

    # ---- SQL

    def topic_constant(self, side, _):
        ask = self.sql_side(side)[0]
        return FEW, lambda: [same(ask('SELECT 1'), [['1']]) for _ in range(FEW)]

    def topic_record(self, side, scale, before=None):
        text, (ask, _, pq) = (
            f'SELECT _value FROM {self.table(side, scale, RECORDS)} WHERE _offset = ',
            self.sql_side(side),
        )
        run = pq.prepare(f'{text}$1') if pq and not before else lambda i: ask(f'{text}{i}')

        def read(i, _, value):
            if before:
                ask(before)
            same(run(i), [[value]])
            if before:
                ask('COMMIT')

        return self.each_picked(side, self.lines(scale), read)

    def sql_snapshot(self, side, scale):
        return self.topic_record(side, scale, 'BEGIN ISOLATION LEVEL REPEATABLE READ')

    def sql_rows(self, side, scale):
        text, ask = f'SELECT n, cents, state FROM {self.table(side, scale, RECORDS // 3)}', self.sql_side(side)[0]
        rows = texts(
            (o['n'], o['cents'], o['state'])
            for o in (json.loads(value) for _, value in self.lines(scale, RECORDS // 3))
        )
        if side == 'PostgreSQL':  # It parses the same JSON.
            text = text.replace(
                'n, cents, state', ', '.join(f"_value::json->>'{column}'" for column in ('n', 'cents', 'state'))
            )
        return len(rows), lambda: same(sorted(ask(text)), rows)

    def statement(self, about, text, side, scale):
        wanted = self.sql_side('DuckDB')[0](text.format(t=self.table('DuckDB', scale, about)))
        text, ask = text.format(t=self.table(side, scale, about)), self.sql_side(side)[0]
        return len(self.lines(scale, about)), lambda: same(ask(text), wanted)

    # ---- search: the ten best of a word's matches, and their count. An operation is a match.

    def search_root(self, side, scale, step='root'):
        notes = [value for _, value in self.lines(scale)]
        words = [notes[i].split()[1] for i in picked(notes, COMMANDS if side in ('ctl', 'curl') else 10)]
        counts = [sum(word in note for note in notes) for word in words]
        index = self.fts(scale) if side == 'FTS5' else self.indexed(scale, step)

        def search(word, count):
            if side == 'ctl':
                hits = self.command(side, 'search', word, '--topic', index, '--json').splitlines()
            elif side == 'curl':
                hits = self.request(side, f'GET /{index}/_search?q={word}&size=20')['hits']['hits']
            elif side == 'FTS5':
                hits = index.execute('SELECT value FROM t (?) ORDER BY rank LIMIT 10', (word,)).fetchall()
                same(index.execute('SELECT count(*) FROM t (?)', (word,)).fetchone(), (count,))
            else:
                body = {'query': {'match': {'note': word}}, 'sort': '_score', 'track_total_hits': True}
                found = self.ask(f'POST {"/_documents" * (step != "root")}/{index}/_search', body)['hits']
                hits = found['hits']
                same(found['total']['value'], count)
            assert len(hits) >= 10 and all(word in str(hit) for hit in hits), hits

        return sum(counts), lambda: list(map(search, words, counts))

    def search_documents(self, side, scale):
        return self.search_root(side, scale, 'documents')

    def search_replaced(self, side, scale):
        return self.search_root(side, scale, 'replaced')

    # ---- jobs

    def queue_work(self, _, scale, **configs):
        lines = self.lines(scale, 3000, keys=100)
        name, waiting = self.topic(lines), {value for _, value in lines}
        for option in configs.items():
            self.command('ctl', 'config', 'set', '--group', name, 'share.auto.offset.reset=earliest', '='.join(option))

        def work():
            (job,) = self.ask(f'POST /_queues/{name}/take?topic={name}&limit=1&wait=30s')['jobs']
            waiting.remove(job['value'])
            self.ask(f'POST /_queues/{name}/ack', job['receipt'], 'text/plain')

        return FEW, lambda: [work() for _ in range(FEW)]

    def ordered_work(self, side, scale):
        return self.queue_work(side, scale, **{'share.order': 'key'})

    def schedule_schedule(self, side, scale):
        path = f'POST /_topics/{self.scheduled(scale)}/records?in=1d&key='
        return self.each_picked(side, self.lines(scale, SCHEDULED), lambda _, key, value: self.ask(path + key, value))

    def schedule_find(self, side, scale):
        name = self.scheduled(scale)

        def find(_, key, value):
            if side == 'ctl':
                assert value in self.command(side, 'schedule', 'get', name, key)
            else:
                same(
                    self.request(side, f'GET /admin/topics/{name}.scheduled/schedule?key={key}')['records'][0]['value'],
                    value,
                )

        return self.each_picked(side, self.lines(scale, SCHEDULED), find)

    def schedule_list(self, side, scale):
        name, values = self.scheduled(scale), [value for _, value in self.lines(scale, SCHEDULED)]
        if side == 'ctl':
            words = 'schedule', 'list', name, '--count', str(len(values))
            return len(values), lambda: same(self.command(side, *words).count(' waiting '), len(values))

        path = f'/admin/topics/{name}.scheduled/schedule?limit=100&values=true'
        return len(values), lambda: same(sorted(self.pages(path, 'after')), values)

    def schedule_cancel(self, side, scale):
        name = self.scheduled(scale, side)

        def cancel(_, key, __):
            if side == 'ctl':  # It fails if no such record waits.
                self.command(side, 'schedule', 'cancel', name, key, '--yes')
            else:
                same(
                    self.request(side, f'POST /admin/topics/{name}.scheduled/schedule/cancel', {'key': key}),
                    {'cancelled': True},
                )

        return self.each_picked(side, self.lines(scale, SCHEDULED), cancel)

    # ---- administration

    def admin_connections(self, side, scale):
        host, port = self.broker.kafka.split(':')
        clients = [socket.create_connection((host, int(port))) for _ in range(CONNECTIONS * scale)]
        count = {
            'HTTP': lambda: len(self.ask('GET /admin/connections?limit=10000')['connections']),
            'ctl': lambda: len(self.command('ctl', 'connections', '--count', '10000').splitlines()),
            'ss': lambda: len(self.command('ss', '-tniH', f'sport = :{port}').splitlines()),
        }[side]
        return len(clients), lambda: until(lambda: count() >= len(clients), 'connections are missing')

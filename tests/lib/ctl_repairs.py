"""chronik-ctl's commands for records, offsets, quotas and transactions. Each function runs against chronikd and against Apache Kafka."""

import json
import time

from . import messages, raw, until
from .ctl import ctl, listed
from .routing import TRANSACTION, Routed

HOUR_MS = 3600000


def rows(address, command, *columns):
    return [tuple(row[c] for c in columns) for row in listed(address, *command.split())]


def hourly(address, topic, *options):
    """The values 0 to 9 in partition 0 of two, from ten hours to one hour old."""
    now = int(time.time() * 1000)
    ctl(address, 'topic', 'create', topic, '-p', '2')
    lines = [json.dumps({'key': 'k' * 99, 'value': i, 'timestamp': now - (10 - i) * HOUR_MS}) for i in range(10)]
    ctl(address, 'produce', topic, '-p', '0', '--json', *options, given='\n'.join(lines).encode())


def values(address, *argv):
    return ''.join(ctl(address, 'consume', *argv).split())


def committed(address, group):
    return {
        f'{p["topic"]}/{p["partition"]}': p['committed']
        for p in listed(address, 'group', 'describe', group)[0]['partitions']
    }


def open_transaction(address, name, topic):
    """Writes a record with the key k to partition 0. Returns a function that commits or aborts, and gives the error code."""
    c, routes = raw.Connection(str(address)), Routed(address)

    def ask(api, **fields):
        return messages.call(c.aside(routes.coordinator(c, TRANSACTION, name)), api, 1, TransactionalId=name, **fields)

    def begin():
        answer = ask('InitProducerId', TransactionTimeoutMs=600000)
        return not answer['ErrorCode'] and {field: answer[field] for field in ('ProducerId', 'ProducerEpoch')}

    def write():
        producer, epoch = own.values()
        ask(
            'AddPartitionsToTxn',
            V3AndBelowTransactionalId=name,
            V3AndBelowProducerId=producer,
            V3AndBelowProducerEpoch=epoch,
            V3AndBelowTopics=[{'Name': topic, 'Partitions': [0]}],
        )
        nodes, topics = c.metadata(topic)
        data = [{'Name': topic, 'PartitionData': [{'Records': raw.batch([b'open'], 16, (producer, epoch, 0), b'k')}]}]
        answer = messages.call(
            c.aside(nodes[topics[topic][0][0]]),
            'Produce',
            7,
            TransactionalId=name,
            Acks=-1,
            TimeoutMs=30000,
            TopicData=data,
        )
        return answer['Responses'][0]['PartitionResponses'][0]['ErrorCode'] == 0

    own = until(begin)
    until(write)
    return lambda commits=True: ask('EndTxn', Committed=commits, **own)['ErrorCode']


def trimming(a):
    hourly(a, 'old-log')
    for argv, want in ('3', '012'), ('-8', '01'), ('150m --from 6', '67'), ('2 --from 5', ''), ('99 --from 8', '89'):
        assert values(a, 'old-log', '--until', *argv.split()) == want, argv
    ((topic, offsets, size),) = rows(a, 'topic ls *-l?g --long', 'topic', 'offsets', 'bytes')
    assert (topic, offsets) == ('old-log', 10) and size < 3000, (topic, offsets, size)
    for argv, code in (
        ('', 2),
        ('--to end', 2),
        ('--to +1 -y', 2),
        ('--to 1969-01-01 -y', 2),
        ('--to 11 -p 0 -y', 1),
        ('--to end -p 2 -y', 1),
        ('--to end --dry-run -y', 0),
    ):
        ctl(a, 'topic', 'trim', 'old-log', *argv.split(), code=code)
    for argv, gone, left in (
        ('2 -p 0', 2, '23456789'),
        ('330m', 3, '56789'),
        ('-2', 3, '89'),
        ('end', 2, ''),
        ('end', 0, ''),
    ):
        ctl(a, 'topic', 'trim', 'old-*', '-y', '--to', *argv.split(), words=[f'deleted {gone} offsets'])
        assert values(a, 'old-log') == left, argv
    ctl(a, 'topic', 'delete', '*-log', 'old-log', 'absent*', '--if-exists', '-y')
    until(lambda: not listed(a, 'topic', 'list', 'old-log'))


def keys(a):
    odd = ['0-0', '0-0/value', 'a/b?c#%41 +ü', '7', '07', 'K', '', '..']
    records = [('k', 'old'), ('k', 'new'), *((key, f'of {key}') for key in odd), ('gone', 'x'), ('gone', None)]
    ctl(a, 'topic', 'create', 'table', '-p', '2', '-c', 'cleanup.policy=compact')
    ctl(
        a,
        'produce',
        'table',
        '--json',
        given='\n'.join(json.dumps({'key': k, 'value': v}) for k, v in records).encode(),
    )
    for key, value in {**dict(records), 'absent': None}.items():
        assert ctl(a, 'get', 'table', key, code=0 if value else 1) == (f'{value}\n' if value else ''), key
    for partition in '10':
        ctl(a, 'produce', 'table', '-p', partition, '--key-type', 'long', '-K', ':', '--', f'-2:in {partition}')
    assert ctl(a, 'get', 'table', '--key-type', 'hex', 'fffffffffffffffE', '-F', '%k %s') == 'fffffffffffffffe in 0'
    assert ctl(a, 'get', 'table', '--key-type', 'long', '-p', '1', '--', '-2') == 'in 1\n'
    assert (
        ctl(a, 'consume', 'table', '--key-type', 'long', '-F', r'%k\n', words=['is no long']).split().count('-2') == 2
    )
    ctl(a, 'produce', 'table', '--key-type', 'int', '-k', '2147483648', 'x', code=1, words=['does not fit'])
    ctl(a, 'topic', 'trim', 'table', '--to', 'end', '-y', code=1, words=['cleanup.policy'])


def offsets(a):
    hourly(a, 'x')
    hourly(a, 'y', '-z', 'zstd')
    ctl(a, 'group', 'reset', 'one', '-t', 'x', '-t', 'y', '--to', 'start', '-y')
    ctl(a, 'group', 'skip', 'one', '-y', code=2, words=['x/0 and in y/0'])
    ctl(a, 'group', 'skip', 'one', '-t', 'x', code=2, words=['Nothing was changed'])
    ctl(a, 'group', 'skip', 'one', '-t', 'x', '--by', '3', '-y', words=['skipped 3 records, up to x/0/2'])
    assert [p['age'] // HOUR_MS for p in listed(a, 'group', 'describe', 'one', '--long')[0]['partitions']] == [
        7,
        0,
        10,
        0,
    ]
    assert ctl(a, 'group', 'ls', 'o?e', '-l').split()[5:] == ['one', 'Empty', '4', '17', '10h']
    saved = ctl(a, 'group', 'copy', 'one', '--to-file', '-')
    assert saved == 'x 0 3\nx 1 0\ny 0 0\ny 1 0\n', saved
    ctl(a, 'group', 'copy', 'one', 'two', '-y')
    ctl(a, 'group', 'delete', 'one', '-t', 'x', '-y')
    ctl(a, 'group', 'delete', 'one', '-t', 'x', '-y', code=1, words=['no offsets in that topic'])
    restore = 'group', 'copy', 'one', '--from-file', '-', '-y'
    for line, code, word in (
        ('x 0', 2, ':2:'),
        ('x 0 1x', 2, ':2:'),
        ('y 0 2', 2, 'twice'),
        ('x 2 0', 1, 'no partition x/2'),
        ('x 0 11', 1, 'ends at 10'),
    ):
        ctl(a, *restore, given=f'y 0 1\r\n{line}'.encode(), code=code, words=[word])
    assert committed(a, 'one') == {'y/0': 0, 'y/1': 0}
    ctl(a, *restore, given=saved.encode())
    assert committed(a, 'one') == committed(a, 'two') == {'x/0': 3, 'x/1': 0, 'y/0': 0, 'y/1': 0}
    ctl(a, 'group', 'copy', 'one', 'queue', '--share', '-y')
    until(lambda: ctl(a, 'group', 'copy', 'queue', '--to-file', '-') == saved)
    ctl(a, 'group', 'delete', 'queue', '-t', 'y', '-y')
    until(lambda: ctl(a, 'group', 'copy', 'queue', '--to-file', '-') == 'x 0 3\nx 1 0\n')


def quotas(a):
    ctl(a, 'quota', 'set', '--user', 'eve', 'producer_byte_rate=1MB', 'consumer_byte_rate=5000')
    ctl(a, 'quota', 'set', '--user', '*', '--client-id', 'batch', 'request_percentage=12.5')
    ctl(a, 'quota', 'unset', '--user', 'eve', 'consumer_byte_rate')
    until(
        lambda: (
            rows(a, 'quota list', 'user', 'client_id', 'quota', 'value')
            == [('*', 'batch', 'request_percentage', 12.5), ('eve', None, 'producer_byte_rate', 1 << 20)]
        )
    )
    assert rows(a, 'quota list --client-id batch', 'user') == [('*',)]
    for argv, code, word in (
        ('producer_byte_rate=1', 2, '--user'),
        ('--user eve producer=1', 2, 'did you mean'),
        ('--user eve producer_byte_rate=nan', 2, 'above 0'),
        ('--ip 127.0.0.1 producer_byte_rate=1', 1, 'ip 127.0.0.1'),
    ):
        ctl(a, 'quota', 'set', *argv.split(), code=code, words=[word])


def transactions(a):
    ctl(a, 'topic', 'create', 'pay', '-p', '1')
    ctl(a, 'produce', 'pay', '-k', 'k', 'a')
    commit = open_transaction(a, 'till', 'pay')
    ctl(a, 'produce', 'pay', 'b', 'c')
    ctl(a, 'txn', 'abort', 'till', code=2)
    until(
        lambda: (
            rows(a, 'txn list', 'transactional_id', 'state', 'timeout', 'partitions')
            == [('till', 'Ongoing', 600000, 'pay/0')]
        )
    )
    assert values(a, 'pay') == 'a' and ctl(a, 'get', 'pay', 'k') == ctl(a, 'get', 'pay', 'k', '-p', '0') == 'a\n'
    ctl(a, 'txn', 'abort', 'till', '-y', words=['producer is fenced'])
    assert commit() != 0 and values(a, 'pay') == 'abc' and ctl(a, 'get', 'pay', 'k') == 'a\n'
    assert listed(a, 'txn', 'list') == [] and rows(a, 'txn list --all', 'transactional_id') == [('till',)]
    for name in 'till', 'absent':
        ctl(a, 'txn', 'abort', name, '-y', code=1, words=['no ongoing transaction'])
    ctl(a, 'group', 'reset', 'cash', '-t', 'pay', '--to', '1', '-y')  # at the aborted record
    ctl(a, 'group', 'skip', 'cash', '-y', words=['1 record, up to pay/0/2'])
    ctl(a, 'group', 'skip', 'cash', '--by', '9', '-y', words=['1 record, up to pay/0/3'])
    ctl(a, 'group', 'skip', 'cash', '-y', code=1, words=['no record to skip'])
    assert rows(a, 'group list cash --long', 'lag', 'age') == [(1, 0)]  # only the marker is left


ALL = trimming, keys, offsets, quotas, transactions

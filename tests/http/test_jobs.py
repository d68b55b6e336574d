"""Jobs over HTTP, with curl: outcomes, lost locks, clients that go, rights, and other members of the group. For each set-up."""

import concurrent.futures
import gzip
import json
import pathlib
import shutil
import socket
import struct
from urllib.parse import quote

import pytest
from curl import curl
from jobs import Worker, deliveries, manual_loop, send_take

from lib import Daemon, raw, registry, secured, security, setups, typed, until
from lib.messages import call
from lib.queues import ACCEPT, OPTIONS, Member, Queue, batch_of, records
from lib.routing import TRANSACTION
from lib.waiting import check_code

OPTIONS = [*OPTIONS, '--group-share-assignment-interval-ms', '0']


def members(q):
    """The client ids of the group's members."""
    group = q.at_coordinator('ShareGroupDescribe', 1, GroupIds=[q.name])['Groups'][0]
    check_code(group['ErrorCode'], group)
    return [member['ClientId'] for member in group['Members']]


def test_the_manuals_loop(d):
    """The jobs are older than the group. One fails once, and one always."""
    if not shutil.which('jq'):
        pytest.skip('jq is missing')
    work = """job=$(cat); value=$(printf %s "$job" | jq -r .value); echo "$value" >>tried
              case $value in bad) exit 1;; flaky) [ "$(printf %s "$job" | jq .deliveries)" = 2 ] || exit 1;; esac; echo "$value" >>done"""
    values = ['a "b" \\n $c', 'flaky', 'bad', 'last']
    with Daemon(f'{d}/data', *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        assert (
            c.create_topic('mail', replication=-1) == 0
            and c.produce('mail', raw.batch([v.encode() for v in values]))[0] == 0
        )
        with manual_loop(d, b.addresses['http'], work.replace('echo', "printf '%s\\n'")):
            until(lambda: c.read_all('dlq.mail') == [b'bad'], lambda: pathlib.Path(d, 'loop.out').read_text())
            until(lambda: pathlib.Path(d, 'loop.out').read_text() == '{"acknowledged":1}\n' * 9)
        assert sorted(pathlib.Path(d, 'done').read_text().splitlines()) == sorted(set(values) - {'bad'})
        assert sorted(pathlib.Path(d, 'tried').read_text().splitlines()) == sorted([*values, 'flaky', *['bad'] * 4])
        assert Worker(b, 'mailers', 'mail').take() == []


def test_outcomes(d):
    with Daemon(d, *OPTIONS) as b:
        q, w = Queue(b.kafka), Worker(b)
        assert w.take('dead.letters=dlq.jobs') == []
        assert q.c.produce('jobs', batch_of(b'k', b'\xff', (b'h', b'v'), gzip.compress))[0] == 0
        answer = w.ask().body
        (first,) = answer['jobs']
        assert answer['lock_ms'] == 30000 and [first[n] for n in ('key', 'value_base64', 'headers', 'deliveries')] == [
            'k',
            '/w==',
            [['h', 'v']],
            1,
        ]
        api = curl(b, '/openapi.json').body
        typed.conforms(api, api['components']['schemas']['Jobs'], answer)
        q.add(3, 3)
        jobs = [first, *w.take(), *w.gather(5)]
        assert [job['value'] for job in jobs[1:]] == list('123456') and w.take() == []
        assert w.ack(jobs, 'outcome=renew').body == {'acknowledged': 7}
        assert w.ack([jobs[0], jobs[2], jobs[0]]).body == {'acknowledged': 2}
        for outcome in ('accept', 'renew', 'release'):
            assert w.ack(jobs[:1], f'outcome={outcome}').status == 409, 'the job is finished, and below the start'
        partly = w.ack(jobs[2:4])
        assert (
            partly.status == 409
            and partly.body['acknowledged'] == 1
            and partly.body['failed'] == [{'receipt': jobs[2]['receipt'], 'status': 409}]
        )
        typed.conforms(api, api['components']['schemas']['Acknowledged'], partly.body)
        assert w.ack([jobs[1]], 'outcome=release&delay=1h').status == w.ack([jobs[4]], 'outcome=reject').status == 200
        assert (
            curl(b, '/_queues/jobs/ack?outcome=release', data=f'{jobs[5]["receipt"]}\r\n{jobs[6]["receipt"]}\n').status
            == 200
        )
        again = w.gather(2)
        assert deliveries(again) == {5: 2, 6: 2} and w.ack(jobs[5:]).status == 409, 'an old receipt hits the new lock'
        assert w.ack(again[:1]).status == 200 and [value for _, value, _ in q.letters(1)] == [b'4']
        b.kill()
        b.start()
        assert deliveries(until(lambda: w.take('wait=1s&limit=9'))) == {6: 3} and w.take() == [], (
            'DOUBLED or LOST after a kill'
        )


def test_mistakes(d):
    with Daemon(d, *OPTIONS, '--auto-create-topics-enable', 'false') as b:
        q, w = Queue(b.kafka, share_renew_acknowledge_enable='false'), Worker(b)
        q.add(1)
        (job,) = w.gather(1)
        receipt = job['receipt']
        until(lambda: q.c.commit('readers', 'jobs', 0) is None)
        for path, data, status, words in (
            ('jobs/take', '', 400, '?topic='),
            ('jobs/take', {'topic': 'jobs'}, 400, 'no body'),
            ('jobs/take?topic=a%00b', '', 400, 'name'),
            ('jobs/take?topic=jobs&limit=1001', '', 400, 'limit'),
            ('jobs/take?topic=jobs&from=now', '', 400, 'from'),
            ('jobs/take?topic=jobs&max=1', '', 400, 'max'),
            ('jobs/take?topic=typo', '', 404, 'typo'),
            ('jobs/take?topic=jobs&dead.letters=letters', '', 400, 'dlq.'),
            ('readers/take?topic=jobs', '', 409, 'readers'),
            ('jobs/ack', '', 400, 'receipts'),
            ('jobs/ack', [receipt] * 1001, 400, '1000'),
            ('jobs/ack', receipt[:-1], 400, 'no receipt'),
            ('jobs/ack', {'receipt': receipt, 'outcome': 'release'}, 400, '?outcome='),
            ('jobs/ack?outcome=done', receipt, 400, 'accept'),
            ('jobs/ack?delay=1s', receipt, 400, 'release'),
            ('jobs/ack?reason=why', receipt, 400, 'reject'),
            ('jobs/ack?outcome=renew', receipt, 400, 'share.renew'),
            ('other/ack', receipt, 403, 'group'),
        ):
            answer = curl(b, f'/_queues/{path}', data=data)
            assert answer.status == status and words in answer.body['error'], (path, answer)
        assert w.ack([job]).status == 200 and q.progress() == (1, 0)


def test_a_take_makes_no_topic(d):
    with Daemon(d, *OPTIONS) as b, concurrent.futures.ThreadPoolExecutor() as pool:
        c, w = raw.Connection(b.kafka), Worker(b)
        assert w.ask('wait=5m').status == 404
        q = Queue(b.kafka)
        waiting = pool.submit(w.ask, 'wait=5m')
        until(lambda: members(q))
        assert call(c, 'DeleteTopics', 1, TopicNames=['jobs'], TimeoutMs=30000)['Responses'][0]['ErrorCode'] == 0
        assert waiting.result().status == 410 and w.ask().status == 404
        assert c.create_topic('jobs', 3, -1) == 0
        until(lambda: c.produce('jobs', raw.batch([b'new']), 2)[0] == 0)
        assert [job['value'] for job in w.gather(1)] == ['new']


def test_a_refused_take_stores_nothing(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka)
        until(lambda: q.c.commit('readers', 'jobs', 0) is None)

        def options():
            return call(
                q.c,
                'DescribeConfigs',
                1,
                Resources=[{'ResourceType': 32, 'ResourceName': 'readers', 'ConfigurationKeys': None}],
            )['Results']

        before = options()
        assert before[0]['Configs'] and Worker(b, 'readers').ask('dead.letters=dlq.readers').status == 409
        assert Worker(b, 'readers', 'typo').ask('dead.letters=dlq.readers').status == 404
        assert options() == before and q.c.create_topic('dlq.readers', replication=-1) == 0


def test_a_made_dead_letter_topic_holds_the_largest_job(d):
    """The take makes one topic, and the broker the other."""
    with Daemon(d, *OPTIONS, '--errors-deadletterqueue-auto-create-topics-enable', 'true') as b:
        c, w, batch = raw.Connection(b.kafka), Worker(b), raw.batch([b'x' * 3000000])
        assert c.create_topic('jobs', replication=-1, configs=[('max.message.bytes', str(len(batch)))]) == 0
        until(lambda: c.produce('jobs', batch)[0] == 0)
        Queue(
            b.kafka,
            exists=True,
            errors_deadletterqueue_topic_name='dlq.jobs',
            errors_deadletterqueue_copy_record_enable='true',
        )
        for worker, query, letters in (w, '', 'dlq.jobs'), (Worker(b, 'other'), 'dead.letters=dlq.other', 'dlq.other'):
            assert worker.ack(worker.gather(1, query), 'outcome=reject').status == 200
            reader = Worker(b, letters, letters)
            (letter,) = until(lambda reader=reader: reader.ask('wait=1s').body.get('jobs'))
            assert len(letter['value']) == 3000000


def test_a_dead_letter_has_its_reason_if_that_fits(d):
    def letter_after(value, reason, worker):
        until(lambda: c.produce('jobs', raw.batch([value]))[0] == 0)
        assert worker.ack(worker.gather(1), f'outcome=reject&reason={quote(reason)}').status == 200
        (letter,) = Worker(b, 'readers', 'dlq.jobs').gather(1)
        return letter['value'], dict(letter['headers']).get('__dlq.errors.reason')

    with Daemon(d, *OPTIONS) as b:
        c, w = raw.Connection(b.kafka), Worker(b)
        limits = [('errors.deadletterqueue.group.enable', 'true'), ('max.message.bytes', '6000')]
        assert c.create_topic('dlq.jobs', replication=-1, configs=limits) == 0
        q = Queue(
            b.kafka, errors_deadletterqueue_topic_name='dlq.jobs', errors_deadletterqueue_copy_record_enable='true'
        )
        assert letter_after(b'small', 'SMTP 550\n& more', w) == ('small', 'SMTP 550\n& more')
        assert letter_after(b'x' * 5000, 'y' * 1900, w) == ('x' * 5000, None)
        assert letter_after(b'x' * 7000, 'why', w) == (None, 'why')

        q.configure(errors_deadletterqueue_copy_record_enable='false')
        until(lambda: letter_after(b'secret', 'it quotes the secret', w)[0] is None)
        assert letter_after(b'secret', 'it quotes the secret', w) == (None, None)


def test_lost_locks(d):
    """Jobs that expire together come one at a time. The member leaves a lock's time after the last take."""
    with Daemon(d, *OPTIONS) as b:
        q, w = Queue(b.kafka), Worker(b)
        q.add(3)
        assert Worker(b, 'late').take('from=end') == []
        q.configure(share_record_lock_duration_ms=300)
        late = w.gather(3)
        until(lambda: members(q) == [], 'the member stays')
        q.configure(share_record_lock_duration_ms=30000)
        answer = w.ack(late)
        assert answer.status == 409 and answer.body['acknowledged'] == 0 and 'Renew' in answer.body['error'], answer
        for offset in range(3):
            jobs = w.take('limit=3&wait=20s')
            assert deliveries(jobs) == {offset: 2} and w.ack(jobs).status == 200
        assert set(members(q)) == {b'HTTP'}


def test_a_client_that_leaves_its_wait_costs_no_attempt(d):
    with Daemon(d, *OPTIONS) as b:
        q, w = Queue(b.kafka), Worker(b)
        waiting = send_take(b.addresses['http'], 'wait=5m')
        until(lambda: members(q))
        waiting.close()
        assert w.take() == []
        q.add(1)
        jobs = w.gather(1)
        assert deliveries(jobs) == {0: 1} and w.ack(jobs).status == 200


def test_a_client_that_leaves_a_large_answer_costs_no_attempt(d):
    with Daemon(d, *OPTIONS) as b:
        q, w = Queue(b.kafka), Worker(b)
        value = b'\1' * (3 << 20)  # its JSON is six times as large, and fills all buffers on the way
        assert q.c.produce('jobs', batch_of(b'k', value, (b'h', b'v'), gzip.compress))[0] == 0
        for _ in range(2):
            with send_take(b.addresses['http'], 'wait=20s') as s:
                assert s.recv(12, socket.MSG_WAITALL) == b'HTTP/1.1 200'
        jobs = w.take('wait=20s')
        assert deliveries(jobs) == {0: 1} and jobs[0]['value'].encode() == value and w.ack(jobs).status == 200


def test_waiting_takes_share_the_jobs(d):
    """Each take gets one job of some partition. A stop ends the take that is left."""
    with Daemon(d, *OPTIONS) as b, concurrent.futures.ThreadPoolExecutor(13) as pool:
        q, w = Queue(b.kafka, partitions=4), Worker(b)
        takes = [pool.submit(w.ask, 'wait=5m') for _ in range(13)]
        until(lambda: members(q))
        for n in range(12):
            assert q.c.produce('jobs', raw.batch([b'%d' % n]), n % 4)[0] == 0
        until(lambda: sum(take.done() for take in takes) == 12)
        (left,) = (take for take in takes if not take.done())
        jobs = [job for take in takes if take is not left for job in take.result().body['jobs']]
        assert sorted(int(job['value']) for job in jobs) == list(range(12)) and w.ack(jobs).body == {'acknowledged': 12}
        assert b.stop() == 0 and left.result().status in (0, 503)


def test_beside_kafkas_consumer(d):
    """Only committed records are jobs, and the markers' offsets hold nothing up."""
    with Daemon(d, *OPTIONS) as b:
        q, w = Queue(b.kafka), Worker(b)
        q.add(4)
        m, mine = Member(q), w.gather(2)
        assert m.take(2) == {2: 1, 3: 1} and m.ack((0, 0, ACCEPT)) != 0 and m.ack((2, 3, ACCEPT)) == 0
        assert w.ack(mine[:1]).status == w.ack(mine[1:], 'outcome=release').status == 200
        assert m.take(1) == {1: 2} and m.ack((1, 1, ACCEPT)) == 0
        c = q.c.aside(q.address.coordinator(q.c, TRANSACTION, 'x'))
        a = until(
            lambda: (
                (a := call(c, 'InitProducerId', 1, TransactionalId='x', TransactionTimeoutMs=600000))['ErrorCode'] == 0
                and a
            )
        )
        who = {'TransactionalId': 'x', 'ProducerId': a['ProducerId'], 'ProducerEpoch': a['ProducerEpoch']}
        add = {
            f'V3AndBelow{name}': value
            for name, value in {**who, 'Topics': [{'Name': 'jobs', 'Partitions': [0]}]}.items()
        }
        for sequence, commits in enumerate((False, True)):
            until(
                lambda: (
                    call(c, 'AddPartitionsToTxn', 1, **add)['ResultsByTopicV3AndBelow'][0]['ResultsByPartition'][0][
                        'PartitionErrorCode'
                    ]
                    == 0
                )
            )
            q.c.request(
                raw.PRODUCE,
                3,
                raw.produce_body(
                    'jobs', raw.batch([b'x'], 16, (a['ProducerId'], a['ProducerEpoch'], sequence)), transaction='x'
                ),
            )
            assert w.take() == [], 'an open or aborted transaction is delivered'
            assert call(c, 'EndTxn', 1, **who, Committed=commits)['ErrorCode'] == 0
        jobs = w.gather(1)
        assert deliveries(jobs) == {6: 1} and w.ack(jobs).status == 200
        until(lambda: w.take() == [] and q.progress() == (8, 0))


def test_beside_a_worker_of_the_library(d):
    """The program also takes a job through chronik_request."""
    from lib.embedded import Admin, chronik

    import chronik_jobs

    with chronik.Node(d, kafka_enable=True, kafka_port=0, http_enable=True, http_port=0, bind_addr='127.0.0.1') as node:
        node.produce('jobs', b'0', b'1', b'2')
        w = Worker(node.address('http'))
        mine = w.gather(1)
        with chronik_jobs.Worker(node, 'jobs', 'jobs', max_poll_records=1) as theirs:
            job = next(iter(theirs))
            assert job.record.value == b'1' and w.ack(mine, 'outcome=release').status == 200
            job.accept()
            job = next(iter(theirs))
            assert (job.record.value, job.deliveries) == (b'0', 2)
            job.accept()
            theirs.commit()
        status, text = Admin(node).request('POST', '/_queues/jobs/take?topic=jobs&limit=9&wait=20s', None, None)
        (last,) = json.loads(text)['jobs']
        assert (
            status == 200
            and last['value'] == '2'
            and Admin(node).request('POST', '/_queues/jobs/ack', [last['receipt']], None)[0] == 200
        )
        assert w.take() == []


def test_gaps_of_compaction(d):
    """An offset without a record is locked too, and must not hold the group back."""
    with Daemon(d, *OPTIONS, *registry.WITH_KEY) as b:
        c, key = raw.Connection(b.kafka), ('-H', 'X-API-Key: the-key')
        assert c.create_topic('jobs', replication=-1, configs=[('cleanup.policy', 'compact')]) == 0
        for name in (b'a', b'b'):
            assert c.produce('jobs', raw.batch([name] * 3, key=name))[0] == 0
        until(
            lambda: (
                curl(b, '/admin/compaction?nodes=all', *key, data='').status < 300
                and list(records(c.fetch('jobs', 0)[2])) == [2, 5]
            )
        )
        q, w = Queue(b.kafka, exists=True), Worker(b, options=key)
        jobs = [*w.take('wait=20s'), *w.take('wait=20s&limit=9')]
        assert deliveries(jobs) == {2: 1, 5: 1}, jobs
        assert (answer := w.ack(jobs)).status == 200, answer
        assert (progress := q.progress()) == (6, 0), progress


def test_schemas(d):
    with Daemon(d, *OPTIONS, *([] if setups.NAME == 'secure' else registry.WITH_KEY)) as b:
        key = () if setups.NAME == 'secure' else ('-H', 'X-API-Key: the-key')
        q, w = Queue(b.kafka), Worker(b, options=key)
        schema = curl(
            b,
            '/registry/subjects/jobs-value/versions',
            *key,
            '-H',
            'Content-Type: application/json',
            data=registry.body(registry.record(('id', 'int'))),
        ).body['id']
        assert q.c.produce('jobs', raw.batch([struct.pack('>bib', 0, schema, 14)] * 2))[0] == 0
        (decoded,), (plain,) = w.gather(1), w.gather(1, 'raw=true')
        assert (
            json.loads(decoded['value']) == {'id': 7}
            and decoded['value_schema']['id'] == schema
            and 'value_schema' not in plain
        )


def test_a_waiting_take_ends_with_its_login(d):
    with Daemon(d, *OPTIONS, *secured.RIGHTS) as b, concurrent.futures.ThreadPoolExecutor() as pool:
        c, alice, carol = (
            secured.connect(b, 'alice'),
            Worker(b, options=('-u', 'alice:secret')),
            Worker(b, options=('-u', 'carol:first')),
        )

        def set_password(password):
            assert curl(b, '/admin/users', *alice.options, data={'user': 'carol', 'password': password}).status in (
                200,
                201,
            )

        set_password('first')
        for resource in 'group', 'topic':
            security.allow(c, 'carol', 'READ', resource, '*')
        assert c.create_topic('jobs', replication=-1) == 0
        until(lambda: alice.take() == [] and carol.ask().body.get('jobs') == [])
        waiting = pool.submit(carol.ask, 'wait=60s')
        until(
            lambda: (
                int(curl(b, '/metrics', *alice.options).text.split(b'\nchronik_http_connections ')[1].split()[0]) > 1
            )
        )
        set_password('second')
        until(lambda: c.produce('jobs', raw.batch([b'secret']))[0] == 0)
        assert waiting.result().status == 401 and deliveries(alice.gather(1)) == {0: 1}


def test_a_waiting_take_ends_with_its_rights(d):
    with Daemon(d, *OPTIONS, *secured.RIGHTS) as b, concurrent.futures.ThreadPoolExecutor() as pool:
        c, alice = secured.connect(b, 'alice'), Worker(b, options=('-u', 'alice:secret'))
        assert c.create_topic('jobs', replication=-1) == 0
        until(lambda: alice.take() == [])
        for lost in 'topic', 'group':
            bob = Worker(b, f'without-{lost}', options=('-u', 'bob:secret'))
            for resource in 'group', 'topic':
                security.allow(c, 'bob', 'READ', resource, '*')
            until(lambda bob=bob: bob.ask().body.get('jobs') == [])
            waiting = pool.submit(bob.ask, 'wait=5m')
            until(
                lambda: (
                    int(curl(b, '/metrics', *alice.options).text.split(b'\nchronik_http_connections ')[1].split()[0])
                    > 1
                )
            )
            acl = {'principal': 'User:bob', 'operation': 'READ', 'resource': lost, 'name': '*'}
            assert curl(b, '/admin/acls', *alice.options, '-X', 'PATCH', data={'remove': [acl]}).status == 200
            answer = waiting.result()
            assert answer.status == 403 and f'READ on the {lost}' in answer.body['error'], answer


def test_rights_and_quotas(d):
    with Daemon(d, *OPTIONS, *secured.RIGHTS) as b:
        c = secured.connect(b, 'alice')
        alice, bob = (Worker(b, options=('-u', f'{user}:secret')) for user in ('alice', 'bob'))

        def allow(operation, resource, name):
            """Bob's node may learn of the ACL a moment later."""
            security.allow(c, 'bob', operation, resource, name)

        def lacks(worker, right, query=''):
            until(
                lambda: (a := worker.ask(query)).status == 403 and right in a.body['error'], lambda: worker.ask(query)
            )

        assert c.create_topic('jobs', replication=-1) == 0
        until(lambda: alice.take() == [])
        until(lambda: c.produce('jobs', raw.batch([b'x' * 20000] * 3))[0] == 0)
        assert Worker(b).ask().status == 401
        lacks(bob, "READ on the group 'jobs'")
        allow('READ', 'group', '*')
        lacks(bob, "READ on the topic 'jobs'")
        allow('READ', 'topic', '*')
        until(lambda: Worker(b, topic='new', options=bob.options).ask().status == 404)
        lacks(bob, 'ALTER_CONFIGS', 'dead.letters=dlq.jobs')
        allow('ALTER_CONFIGS', 'group', 'own')
        lacks(Worker(b, 'own', options=bob.options), "WRITE on the topic 'dlq.jobs'", 'dead.letters=dlq.jobs')
        assert deliveries(Worker(b, 'fresh', options=bob.options).gather(1)) == {0: 1}, 'READ suffices for the defaults'
        hers = alice.gather(1, 'dead.letters=dlq.jobs')
        assert bob.ack(hers).status == 403 and alice.ack(hers).status == 200
        assert (
            curl(
                b, '/admin/quotas', '-X', 'PATCH', *alice.options, data={'user': 'bob', 'consumer_byte_rate': 1}
            ).status
            == 200
        )
        his = bob.gather(1, 'dead.letters=dlq.jobs')
        refused = bob.ask()
        assert refused.status == 429 and int(refused.headers['retry-after']) > 0
        assert alice.ack(his).status == 403 and bob.ack(his).status == 200, 'a quota refuses no acknowledgement'
        assert deliveries(alice.gather(1)) == {2: 1}

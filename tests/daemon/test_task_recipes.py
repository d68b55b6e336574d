"""Types the manual's recipes for ordinary tasks, and its worked examples."""

import contextlib
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from lib import BUILD, PATIENCE_S, ROOT, Daemon, client_python, manual, raw, security, stores, until
from lib.cluster import NODES
from lib.ctl import ctl, environment, typed
from lib.members import KEY
from lib.properties import Configured

SEND = """
def send(value):
    assert value != b'poison'
    with open('sent', 'ab') as sent:
        sent.write(value)
"""


def shell(b, text):
    env = environment(b.kafka, CHRONIK_ADMIN_API_KEY=KEY[1], CHRONIK_HTTP_PORT=b.addresses['http'].split(':')[1])
    return subprocess.check_output(['bash', '-ec', text], env=env, stdin=subprocess.DEVNULL, text=True, timeout=60)


def follow(b, block):
    """Types each command but the broker's start, until it prints what the page shows. Times may differ."""
    for command, shown in re.findall(r'(?m)^\$ (?!chronikd start)(.*)\n((?:[^$].*\n)*)', block):
        pattern = '.*'.join(map(re.escape, re.split(r'\.\.\.|\S+ \S+ UTC', shown)))
        line = f'{command} || true' if shown else command
        until(lambda: re.fullmatch(pattern, shell(b, line), re.DOTALL), f'{command} prints something else')


@contextlib.contextmanager
def running(source, folder):
    with subprocess.Popen([sys.executable, '-Bc', SEND + source], cwd=folder) as process:
        try:
            yield process
        finally:
            process.kill()


def test_a_kafka_worker_finishes_a_job_and_keeps_a_failed_one(d):
    client_python.need()
    (worker,) = manual.examples('chronik-queues.7', 'A worker with a Kafka client')
    with Daemon(f'{d}/data') as b:
        shell(b, manual.examples('chronik-queues.7', 'A queue with safe defaults')[0].replace('=10000', '=10'))
        ctl(b.kafka, 'produce', 'jobs', '-p', '0', 'poison', 'to anna')

        with running(worker.replace('localhost:9092', b.kafka), d):
            assert (
                until(lambda: ctl(b.kafka, 'consume', 'dlq.workers', '--from', 'start', '-f', '-n', '1')) == 'poison\n'
            )
        assert Path(d, 'sent').read_text() == 'to anna'


def test_a_kafka_worker_keeps_the_order_of_a_key(d):
    client_python.need()
    (worker,) = manual.examples('chronik-queues.7', 'A worker with a Kafka client')
    _, commands, _ = manual.examples('chronik-queues.7', 'Order by key')
    with Daemon(f'{d}/data', *KEY) as b:
        shell(b, manual.examples('chronik-queues.7', 'A queue with safe defaults')[0].replace('=10000', '=10'))
        shell(b, commands)
        ctl(b.kafka, 'produce', 'jobs', '--key', 'order-7', 'poison', 'refunded')

        with running(worker.replace('localhost:9092', b.kafka), d):
            until(Path(d, 'sent').exists)
            until(lambda: 'stopped' in ctl(b.kafka, 'group', 'keys', 'workers'))
            assert Path(d, 'sent').read_text() == 'placedpaidshipped'

            shell(b, 'chronik-ctl group skip workers --key order-7 --yes')
            until(lambda: Path(d, 'sent').read_text() == 'placedpaidshippedrefunded')


def test_clients_produce_while_sasl_is_added(d):
    client_python.need()
    from confluent_kafka import Producer

    section = 'chronik-security.7', 'Add SASL without downtime'
    both, *common = manual.examples(*section)[0].splitlines()
    only_sasl = re.search('`(listeners=.*?)`', manual.text(*section))[1]
    (_, cert, _, key), _ = security.certificate(d)
    common = [line.replace('cert.pem', cert).replace('key.pem', key) for line in common]
    login = {'sasl.mechanism': 'SCRAM-SHA-512', 'sasl.username': 'alice', 'sasl.password': 'change-me'}
    errors = []

    def produce(producer):
        for partition in range(3):
            producer.produce('t', b'x', partition=partition, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(PATIENCE_S) == 0

    def roll(listeners, producer):
        for n in NODES:
            c.end(n, signal.SIGTERM)
            produce(producer)
            c.lines[n] = [listeners.replace(':9092', c.address_of(n)).replace(':9093', c.at(n, 'sasl')), *common]
            c.start_all()
            produce(producer)

    with contextlib.closing(Configured(d)) as c:
        c.start_all()
        until(lambda: ctl(c.address, 'topic', 'create', 't', '-p', '3', '--if-not-exists') == '')
        roll(both, Producer(client_python.common(c.address)))

        moved = client_python.common(','.join(c.at(n, 'sasl') for n in NODES))
        roll(only_sasl, Producer({**moved, **login, 'security.protocol': 'SASL_SSL', 'ssl.ca.location': cert}))

        assert errors == [None] * 36
        with pytest.raises(ConnectionRefusedError):
            raw.Connection(c.address_of(1))


def test_the_busiest_client_comes_first(d):
    recipe, throttle = manual.examples('chronik-monitoring.7', 'Find the busiest client')
    with Daemon(d) as b:
        writer, reader = raw.Connection(b.kafka), raw.Connection(b.kafka)
        assert writer.create_topic('t') == 0 and writer.produce('t', raw.batch([bytes(50000)])) == (0, 0)
        assert len(reader.read_all('t')) == 1

        for key, client in ('received', writer), ('sent', reader):
            _, first, *_ = shell(b, recipe.replace('received', key)).splitlines()
            assert first.split()[1] == '{}:{}'.format(*client.socket.getsockname())

        shell(b, throttle)
        assert re.search(r'importer .* producer_byte_rate +1048576', shell(b, 'chronik-ctl quota list'))


def test_the_example_of_links(d):
    with Daemon(f'{d}/other') as other:
        shell(other, 'chronik-ctl topic create orders -p 1; chronik-ctl produce orders placed paid shipped')
        ctl(other.kafka, 'consume', 'orders', '--group', 'billing', '--from', 'start')

        with Daemon(f'{d}/shop', *KEY, *(f'--link-{n}-bootstrap-servers={other.kafka}' for n in ('old', 'hq'))) as b:
            for heading in 'Following', 'Consumer offsets', 'Forwarding':
                follow(b, manual.examples('chronik-links.7', heading)[0].replace('hq:9092', other.kafka))
            shell(b, *manual.examples('chronik-links.7', 'Differences'))


def test_the_example_of_recovery(d):
    backup, restore, gap = (
        manual.examples('chronik-recovery.7', heading)[0].replace('/mnt/', f'{d}/').replace('/var/lib/', f'{d}/')
        for heading in ('Back up a node', 'Recovering a node', 'The offset gap')
    )
    options = [*KEY, *re.search(r'(?s)chronikd start (.*?)&', backup)[1].replace('\\', '').split()]
    Path(d, 'backup').mkdir()
    with Daemon(f'{d}/lost', *options, '--object-store-backup-ms=1h') as b:
        follow(b, backup)

    shell(b, f'{restore.strip()} --yes')  # a terminal would ask
    with Daemon(f'{d}/chronik', *options) as b:
        follow(b, gap)


def test_a_restore_from_s3_needs_only_the_configuration_file(d):
    _, toml, commands = manual.examples('chronik-recovery.7', 'Restore from S3 on a new machine')
    config = Path(d, 'chronik.toml')
    with stores.s3(d) as store:
        toml = toml.replace('KEY', store['S3_ACCESS_KEY']).replace('SECRET', store['S3_SECRET_KEY'])
        config.write_text(f'{toml.replace("/var/lib", d)}s3_endpoint = "{store["S3_ENDPOINT"]}"\n')
        env = stores.environment(PATH=environment('')['PATH'])

        with Daemon(f'{d}/lost', *KEY, '--config', config, env=env) as b:
            shell(b, 'chronik-ctl produce orders paid; chronik-ctl backup now')

        verify, restore = re.findall(r'sudo -u chronik (.*)', commands.replace('/etc/chronik', d))
        subprocess.run(['bash', '-ec', f'{verify}; {restore} --yes'], env=env, check=True)  # a terminal would ask
        with Daemon(f'{d}/chronik', '--config', config, env=env) as b:
            assert ctl(b.kafka, 'consume', 'orders') == 'paid\n'


def use_the_python_package(monkeypatch):
    monkeypatch.setenv('PYTHONPATH', f'{ROOT}/bindings/python/src')
    monkeypatch.setenv('LIBCHRONIK', f'{BUILD}/libchronik.so')
    monkeypatch.setenv('PATH', environment('')['PATH'])


def test_the_example_of_a_shared_directory(d, monkeypatch):
    use_the_python_package(monkeypatch)
    web, runner, _, _, change = (f'import chronik\n{block}' for block in manual.examples('chronik-shared.7')[:5])

    with running(runner, d):
        for source, mails in (web, 1), (change + web, 2):
            with running(source, d) as program:
                assert program.wait(PATIENCE_S) == 0
            until(lambda: Path(d, 'sent').read_text() == 'to anna' * mails)
        assert 'retention' in Path(d, 'data/shared.toml').read_text()
    until(lambda: not Path(d, 'data/shared.socket').exists(), 'the server stays')


def test_a_cron_job_drains_a_queue_and_exits(d, monkeypatch):
    use_the_python_package(monkeypatch)
    _, _, web, cron = (f'import chronik\n{block}' for block in manual.examples('chronik-shared.7', 'Example'))

    def run(source):
        with running(source, d) as program:
            return program.wait(PATIENCE_S)

    assert run(cron) == 0 and not Path(d, 'sent').exists()
    assert run(f"{web}mails.enqueue(b'a', b'b')") == 0
    assert run(cron) == run(cron) == 0 and Path(d, 'sent').read_text() == 'ab'

    assert run(f"{web}mails.enqueue(b'poison')") == 0 and run(cron) == 1
    assert run(f'{web}counts = mails.counts(); assert counts.waiting + counts.delayed == 1, counts') == 0
    until(lambda: not Path(d, 'data/shared.socket').exists(), 'the server stays')


def test_curl_stores_a_retry_once_and_ends_at_a_refusal(d):
    with Daemon(d) as b:
        command = manual.examples('chronik-http.7', 'Exactly-once retries and webhooks')[0]
        command = command.replace('localhost:6092', b.addresses['http'])
        assert ['"duplicate":true' in shell(b, command) for _ in range(2)] == [False, True]

        said, code = typed(b.kafka, command.replace('"id":7', '"id":8'))
        assert code == 22 and said.count('error: 422') == 1, said
        assert ctl(b.kafka, 'consume', 'orders') == '{"id":7}\n'


def test_records_are_counted_for_each_minute(d):
    if not shutil.which('psql'):
        pytest.skip('psql is missing')
    psql, panel = manual.examples('chronik-postgres.7', 'Chart records for each minute')
    expanded = "_timestamp BETWEEN '2001-01-01T00:00:00.123Z' AND '2999-01-01T00:00:00Z'"  # as Grafana sends it

    with Daemon(d, '--sql-port=0') as b:
        shell(
            b,
            """for ago in 600 600 300; do
            printf '{"value":"x","timestamp":%d000}\\n' $((${now:=$(date +%s)} - ago))
        done | chronik-ctl produce payments --json""",
        )
        client = f'psql -XAt -p {b.addresses["sql"].split(":")[1]}'
        panel = panel.replace('$__timeFilter(_timestamp)', expanded)

        for command in psql.replace('psql', client), f'{client} -h 127.0.0.1 -c "{panel}"':
            assert re.findall(r'(?m):00\+00\|(\d+)$', shell(b, command)) == ['2', '1']


def test_a_prefix_covers_later_topics_and_allows_only_reading(d):
    authorizer, _, grant = manual.examples('chronik-security.7', 'ACLs')
    revoke = re.search('`(chronik-ctl acl remove .*?)`', manual.text('chronik-security.7', 'ACLs'))[1]
    options = [f'--{line}' for line in authorizer.splitlines()]

    with Daemon(d, '--sasl-users=alice:secret,reports:secret', *options) as b:

        def succeeds(user, commands):
            login = f'-X sasl.username={user} -X sasl.password=secret'
            return typed(b.kafka, 'set -e; ' + re.sub(r'(?m)^chronik-ctl .*', rf'\g<0> {login}', commands))[1] == 0

        assert succeeds('alice', f'{grant}chronik-ctl produce shop.orders x\nchronik-ctl produce salaries x')
        assert succeeds('reports', 'chronik-ctl consume shop.orders --from start -n 1')
        assert not succeeds('reports', 'chronik-ctl consume salaries')
        assert not succeeds('reports', 'chronik-ctl produce shop.orders x')

        assert succeeds('alice', f'{revoke} --yes')
        assert not succeeds('reports', 'chronik-ctl consume shop.orders')


def test_a_group_replays_records(d):
    with Daemon(d) as b:
        ctl(b.kafka, 'produce', 'orders', 'paid')
        ctl(b.kafka, 'group', 'reset', 'billing', '--topic', 'orders', '--to', 'end', '--yes')
        shell(b, manual.examples('chronik-lag.7', 'Replay records')[0].strip() + ' --yes')  # a terminal would ask
        assert re.search(r'orders +0 +0 +1 +1', ctl(b.kafka, 'group', 'describe', 'billing'))


def test_the_commands_around_an_upgrade(d):
    """Without apt: tests/package installs the packages, and other tests run a cluster beside the last release."""
    blocks = [
        manual.examples('chronik-upgrade.7', heading) for heading in ('Before.*', 'Roll back', 'Upgrade a cluster')
    ]
    Path(d, 'store').mkdir()

    with contextlib.closing(Configured(d, options=[f'--object-store-url=file://{d}/store'])) as c:
        c.start_all()
        node = f'--data-dir {c.path(1, "data")} --http-port {c.port(1, "http")}'
        text = re.sub(r'sudo apt .*|sudo ', '', ''.join(map(''.join, blocks)))
        text = text.replace('-c /etc/chronik/chronik.toml', node).replace('localhost:6092', c.at(1, 'http'))
        throttle = manual.examples('chronik-cluster.7', 'Reassign partitions')[1]

        said, code = typed(c.address, f'set -e; {text}{throttle}')
        assert code == 0 and list(Path(d).glob('store/backup/*/lists/*')), said
        until(lambda: 'leader.replication.throttled.rate' in ctl(c.address, 'config', 'get', '--broker', 'all'))


def test_short_recipes_change_what_they_name(d):
    Path(d, 'store').mkdir()
    with Daemon(f'{d}/data', *KEY, f'--object-store-url=file://{d}/store') as b:
        ctl(b.kafka, 'topic', 'create', 'orders')
        shell(b, *manual.examples('chronik-store.7', 'Local and remote retention'))
        shell(b, *manual.examples('chronik-queues.7', 'Locks and retries'))
        assert 'local.retention.ms' in ctl(b.kafka, 'config', 'get', 'orders')
        assert 'share.record.lock.duration.ms' in ctl(b.kafka, 'config', 'get', '--group', 'workers')

        ctl(b.kafka, 'produce', 'payments', '{"shop":"north","amount":42}')
        shell(b, re.search(r'(?s)chronik-ctl sql ".*?"', manual.examples('chronik-views.7')[0])[0])
        shell(b, *manual.examples('chronik-views.7', 'Change or drop a view'))
        assert 'sales' not in shell(b, "chronik-ctl sql 'SHOW VIEWS'")

        shell(b, """echo '"string"' | chronik-ctl schema add payments-value - --type avro""")
        (deletions,) = manual.examples('chronik-schemas.7', 'Deletion and durability')
        shell(b, deletions.replace('\n', ' --yes\n'))  # a terminal would ask
        assert shell(b, 'chronik-ctl schema get --id 1 || echo gone') == 'gone\n'

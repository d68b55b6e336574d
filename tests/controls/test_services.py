"""Six services with a bug each fail the tests that chronik-testing(7) advises, and their correct twins pass.

CNK_SERVICE_RUNS is the number of runs of each twin, and CNK_FIRST_SEED the first run's seed of chaos. Each run has a new broker.
Runs mostly wait, so those of all selected tests overlap."""

import contextlib
import os
import re
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from service_hosts import Jvm, franz_go, kafkajs, librdkafka

from lib import BUILD, CHRONIKD, PATIENCE_S, ROOT, client_python

FIRST_SEED = int(os.environ.get('CNK_FIRST_SEED', '1'))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get('CNK_SERVICE_RUNS', '1')))
AT_ONCE = 12
START_MS = 30000  # the manual's timeout, for a wait that includes the service's start
ORDERS = ['a', 'b', 'c']


class Verdict(Exception):
    """A user's assertion has failed."""


def send_orders(broker):
    for number, order in enumerate(ORDERS):
        broker.send('orders', order, partition=number % 2)


def expect_charges(broker, orders, wait_for=0):
    charged = {record.value for record in broker.records('charges', wait_for)}
    if lost := set(orders) - charged:
        raise Verdict(f'lost: {sorted(lost)}')


def under_chaos(broker, service, seed):
    """The manual's "Find duplicates". It returns the group, as the other two tests do."""
    broker.chaos(seed)
    with service():
        group = broker.wait('billing', 'ready', timeout_ms=START_MS)
        send_orders(broker)
        broker.wait('billing', 'drained', timeout_ms=START_MS)
        if duplicates := broker.report('charges').duplicates:
            raise Verdict(f'duplicated: {sorted(each["value"] for each in duplicates)}')

        broker.send('orders', 'last', partition=0)
        broker.wait('billing', 'drained')
        expect_charges(broker, [*ORDERS, 'last'])
    return group


def with_a_crash(broker, service, _):
    """The manual's "Find lost records": a crash during the work."""
    send_orders(broker)
    held = broker.fault('Produce', topic='charges', delay_ms=60000)
    with service():
        held.wait(START_MS)

    broker.evict('billing')
    with service():
        group = broker.wait('billing', 'drained', timeout_ms=START_MS)
        expect_charges(broker, ORDERS)
    return group


def with_early_input(broker, service, _):
    """The manual's "Find lost records": records that come before the service listens."""
    send_orders(broker)
    with service():
        group = broker.wait('billing', 'ready', timeout_ms=START_MS)
        expect_charges(broker, ORDERS, wait_for=len(ORDERS))
    return group


class Service(NamedTuple):
    host: Any
    group_type: str
    test: Any
    failure: str  # a pattern for the broken twin's verdict, which its output follows


SERVICES = {
    'no_deduplication': Service(Jvm, 'share', under_chaos, 'duplicated: '),
    'output_outside_transaction': Service(Jvm, 'streams', under_chaos, 'duplicated: '),
    'retry_without_idempotence': Service(librdkafka, 'classic', under_chaos, 'duplicated: '),
    'death_on_redelivery': Service(
        librdkafka, 'consumer', under_chaos, r"the group 'billing' is not drained .* lags by .*IntegrityError"
    ),
    'commit_before_work': Service(franz_go, 'consumer', with_a_crash, 'lost: '),
    'late_listener': Service(kafkajs, 'classic', with_early_input, re.escape(f'lost: {ORDERS}')),
}


def python_fixture():
    os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
    sys.path.append(f'{ROOT}/bindings/python/src')
    from chronik import testing

    testing.CHRONIKD = CHRONIKD
    return testing


def run_once(testing, host, bug, twin, seed):
    """Returns `passed`, or the failure and the service's output."""
    with tempfile.TemporaryDirectory(prefix='chronik-test-') as folder:
        Path(folder, 'output').touch()
        try:
            with testing.Broker(1, {'create.topics': 'orders:2:1,charges:1:1'}) as broker:
                group = SERVICES[bug].test(
                    broker, lambda: host.running(bug, twin, broker.bootstrap_servers, folder), seed
                )
        except (Verdict, testing.ControlError) as failure:
            return f'{failure}\n{Path(folder, "output").read_text()}'

    assert group['type'].lower() == SERVICES[bug].group_type
    return 'passed'


@pytest.fixture(scope='module')
def runs(request, tmp_path_factory):
    """The future outcome of each seed, by bug and twin."""
    selected = [
        item.callspec.params for item in request.session.items if getattr(item, 'function', None) is test_verdicts
    ]
    testing = python_fixture()

    with contextlib.ExitStack() as stack:
        hosts = {
            kind: stack.enter_context(contextlib.closing(kind(tmp_path_factory.mktemp('host'))))
            for kind in {SERVICES[each['bug']].host for each in selected}
        }
        pool = ThreadPoolExecutor(AT_ONCE)
        stack.callback(pool.shutdown, cancel_futures=True)

        futures = {(each['bug'], each['twin']): {} for each in selected}
        for seed in SEEDS:
            for (bug, twin), by_seed in futures.items():
                by_seed[seed] = pool.submit(run_once, testing, hosts[SERVICES[bug].host], bug, twin, seed)
        yield futures


@pytest.mark.parametrize('twin', ['correct', 'broken'])
@pytest.mark.parametrize('bug', SERVICES)
def test_verdicts(runs, bug, twin):
    expected = 'passed' if twin == 'correct' else SERVICES[bug].failure
    outcomes = {seed: future.result() for seed, future in runs[bug, twin].items()}

    wrong = [f'seed {seed}: {said}' for seed, said in outcomes.items() if not re.match(expected, said, re.DOTALL)]
    assert not wrong, f'{len(wrong)} of {len(SEEDS)} verdicts are wrong:\n' + '\n'.join(wrong)


def test_records_does_not_leave_out_what_an_open_transaction_hides():
    client_python.need()
    from confluent_kafka import Producer

    testing = python_fixture()
    with testing.Broker(1, {'create.topics': 'charges:1:1'}) as broker, ThreadPoolExecutor() as pool:
        producer = Producer({'bootstrap.servers': broker.bootstrap_servers, 'transactional.id': 'open'})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce('charges', 'aborted')
        assert producer.flush(PATIENCE_S) == 0
        broker.send('charges', 'hidden')

        with pytest.raises(testing.ControlError, match='open transaction'):
            broker.records('charges', timeout_ms=100)

        records = pool.submit(broker.records, 'charges', timeout_ms=START_MS)
        assert not wait([records], 0.2).done
        producer.abort_transaction(PATIENCE_S)
        assert [record.value for record in records.result()] == ['hidden']


def test_report_passes_its_timeout_on():
    testing = python_fixture()
    with testing.Broker() as broker, pytest.raises(testing.ControlError, match="'timeout_ms' of 300000 at most"):
        broker.report(timeout_ms=300001)

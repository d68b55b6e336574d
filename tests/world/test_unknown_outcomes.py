"""The model accepts an unknown outcome only with a fault, and a storm's copier only a refusal with a cause."""

import itertools
import time

import kernel
import pytest
from brokers import RECOVERY_S
from faults import Faults
from host_clients import REPLACES, Applications
from sequence import scene
from storms import ensure
from turns import Thread
from verdicts import Unknown, Violation
from workload import StormClient, Workload

TIMEOUT, SERVER_ERROR = Unknown(7, 'Produce'), Unknown(500, '{}')


def failing_once(failure):
    failures = [failure]

    def call():
        if failures:
            raise failures.pop()
        return 'done'

    return call


def assert_no_excuse(s):
    for failure in TIMEOUT, SERVER_ERROR:
        with pytest.raises(Unknown):
            s.wait(failing_once(failure), 'no response')
        for repeatable in False, True:
            with pytest.raises(Violation, match='without a fault'):
                s.attempt(failing_once(failure), repeatable=repeatable)


@scene(nodes=3)
def test_an_unknown_outcome_needs_a_fault(s):
    s.create()
    time.sleep(RECOVERY_S + 1)
    assert_no_excuse(s)

    s.stop_node(which=2)
    time.sleep(RECOVERY_S + 1)
    assert s.wait(failing_once(TIMEOUT), 'no response') == 'done'

    s.start_node()
    assert s.attempt(failing_once(TIMEOUT))

    time.sleep(RECOVERY_S + 1)
    assert_no_excuse(s)


@scene(nodes=3)
def test_a_storms_client_notices_a_silent_node(s):
    time.sleep(RECOVERY_S + 1)
    kernel.pause(s.brokers.processes[1].handle, True)  # behind the model's back

    with pytest.raises(Violation, match='without a fault'):
        StormClient(s, 1).topics()


@scene()
def test_a_copier_notices_that_it_is_fenced(s):
    work = Workload(s)
    for topic in work.input, work.output:
        ensure(s, topic, True)

    Thread(work.copy).start()
    time.sleep(2)
    assert s.admin('kafka').new_producer(StormClient.transactional_id)

    with pytest.raises(Violation, match='a valid transaction is refused'):
        s.admin('kafka').produce(work.input, 'k1', ['value'], partition=0)
        time.sleep(2)


@scene(seeds=2, nodes=3)
def test_readers_and_pipes_outlast_long_outages(s):
    """The outages outlast the 30 s for which a call tries. A slow network lets them begin in the middle of commits."""
    applications = Applications(s)
    for topic in applications.topics:
        ensure(s, topic, True)
    applications.thread.start()

    for node in s.brokers.founders:
        faults, others = Faults(s, applications.topics[0]), [n for n in s.brokers.founders if n != node]
        time.sleep(15)
        for pair in itertools.permutations(s.brokers.founders, 2):
            faults.delay(*pair, kernel.SECOND // 20)
        time.sleep(3)

        faults.isolate(node, *others)
        faults.cut(*others)
        time.sleep(70)
        faults.heal()

    applications.finish()
    assert set(applications.history('again')) == {'range', 'reader', 'pipe'}


@scene(seeds=2, nodes=3)
def test_ranges_end_with_their_topic(s):
    """Each node replaces a topic under the ranges of all. A node that is cut off learns of that late."""
    applications = Applications(s)
    applications.phase = REPLACES
    for topic in applications.topics:
        ensure(s, topic, True)
    applications.thread.start()

    for node in s.brokers.founders:
        faults = Faults(s, applications.topics[0])
        time.sleep(15)
        faults.isolate(node, *(n for n in s.brokers.founders if n != node))
        time.sleep(8)
        faults.heal()

    applications.finish()
    assert len(applications.history('replaced')) == len(s.brokers.founders)

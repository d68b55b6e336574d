"""A scheduling topic answers for its target: its limits, its ACLs and its deletion. See chronik-schedule(7).

A step that deletes one of the two topics also brings it back, so all other steps find both."""

import time

from agenda import PARTITIONS, Agenda, now_ms
from reference import KEYS
from refusals import unless
from steps import KILLS, operation
from verdicts import given, require

from .access import deny
from .erasure import erase
from .schedule import (
    DAY,
    KEPT,
    OF_QUEUE,
    agenda_of,
    await_copies,
    bring_about,
    cancel_by_id,
    create_topics,
    deletions,
    discard,
    ensure,
    even_if,
    exists,
    has_new_rules,
    new_producer,
    remove,
    write,
)

LIMIT, FITTING = 2000, 1500  # a copy is about 200 bytes larger than its record
STRICT = KEPT | {'max.message.bytes': str(LIMIT), 'cleanup.policy': 'compact'}


@operation('schedule', weight=1, via=('kafka', 'http'), size=(10, FITTING, 1850, 1900, 5000), key=('k1', 'k1', None))
def schedule_for_a_strict_target(s, size, key):
    """A record that is acknowledged arrives. Near the limit, the broker may refuse one that would just fit."""
    given(has_new_rules(s))
    agenda = create_topics(s, Agenda(f'_strict{next(s.numbers)}'), STRICT, {'undo.ms': '0'})
    agenda.lead_ms = s.brokers.lead_s * 1000
    e = agenda.add(key, s.new_values(1)[0].ljust(size // 2))  # a header repeats the value
    once = (*new_producer(s), 0) if s.via == 'kafka' else next(s.numbers)

    def send():
        return s.api.schedule(agenda.target, key, e.value, e.due_ms, e.headers, once)

    valid = unless(size=size > LIMIT, record=not key)
    if s.attempt(send, None if FITTING < size < LIMIT else valid, repeatable=True):
        agenda.acknowledge(e, s.result)
        await_copies(s, agenda)
    discard(s, agenda.topic, agenda.target)


@operation('access', via=('kafka',), right=('WRITE', 'READ'), owns=(False, True))
def deny_target(s, right, owns):
    """owns: bob first becomes the owner of the scheduling topic. His loss of a right must stop nobody else."""
    given(s.model.agenda and s.brokers.acls and has_new_rules(s))
    agenda, bob = s.model.agenda, s.client('kafka', s.api.node, 'bob')
    if owns:
        s.wait(lambda: bob.configure(agenda.topic, {'schedule.target': agenda.target}), 'bob cannot take a topic over')
    deny(s, right, agenda.target)


def begin_deletion(s, key):
    """Returns the agenda, in which this key waits. A link would have to stop at a topic that is created again."""
    given(s.model.agenda and not s.link and has_new_rules(s))
    write(s, key, s.new_values(1)[0], 400 * DAY)
    await_copies(s, agenda_of(s))
    return s.model.agenda


def restore(s, topic, topic_id):
    def call():
        s.admin('http').restore(topic, topic_id, replace=False, dry_run=False)

    bring_about(s, lambda: exists(s, topic), call, 'missing', f'{topic} cannot be restored')


def replace_target(s, agenda):
    discard(s, agenda.target)
    ensure(s, agenda.target, PARTITIONS, OF_QUEUE)


@operation('undo', via=('kafka',), kill_ms=KILLS, key=tuple(KEYS), by_id=(False, True), restores=(True, False))
def delete_target(s, key, by_id, restores):
    """Meanwhile a record falls due, a new one is refused, and a cancel holds. The next topic of the name gets the others."""
    agenda = begin_deletion(s, key)
    write(s, None, s.new_values(1)[0], 0.5)
    remove(s, agenda.target)
    restorable = restores and s.wait(lambda: deletions(s, agenda.target), 'no deletions are listed')
    if not restorable:
        agenda.lose_target()

    record = agenda.target, None, s.new_values(1)[0], int(now_ms()), [], (-1, -1, -1)
    s.attempt(lambda: s.api.schedule(*record), unless(policy=True), repeatable=True)
    if by_id:
        cancel_by_id(s, key)
    else:
        write(s, key, None, 0)

    time.sleep(0.6)
    if restorable:
        restore(s, agenda.target, *restorable)
    else:
        replace_target(s, agenda)
    await_copies(s, agenda)


@operation('erasure', weight=1, via=('http',))
def erase_without_target(s):
    given(len(s.brokers.processes) == len(s.brokers.founders))
    agenda = begin_deletion(s, None)
    discard(s, agenda.target)
    agenda.lose_target()

    report = erase(s)
    is_named = f'topic delete {agenda.topic} --purge' in str(report['remains']) and not report['complete']
    require(is_named, 10, 'an erasure conceals the waiting records of a purged topic', report)
    replace_target(s, agenda)


def check_name_stays_free(s, topic):
    """A producer asks for the topic. An ordinary one would keep its records for ever."""

    def ask():
        with even_if('name'), even_if('missing'):
            s.api.call('Metadata', 12, Topics=[{'Name': topic}], AllowAutoTopicCreation=True)

    s.wait(ask, 'a producer gets no response')
    s.wait(s.flush_metadata, 'the metadata takes no change')
    is_taken = s.wait(lambda: exists(s, topic), 'no topics are listed')
    require(not is_taken, 17, 'an ordinary topic takes the place of a scheduling topic')


@operation('undo', via=('kafka',), kill_ms=KILLS, key=tuple(KEYS), restores=(True, False))
def delete_schedule(s, key, restores):
    """While a restore can bring the records back, no cancel is acknowledged. After a purge they never arrive."""
    agenda = begin_deletion(s, key)
    remove(s, agenda.topic)
    check_name_stays_free(s, agenda.topic)

    if restorable := s.wait(lambda: deletions(s, agenda.topic), 'no deletions are listed'):
        cancel = agenda.target, key, None, int(now_ms()), [], next(s.numbers)
        valid = unless(policy=True, missing=s.brokers.changed.get('auto.create.topics.enable') == 'false')
        s.attempt(lambda: s.admin('http').schedule(*cancel), valid, repeatable=True)

    if restorable and restores:
        restore(s, agenda.topic, *restorable)
        return

    discard(s, agenda.topic)
    agenda.lose_topic()
    check_name_stays_free(s, agenda.topic)
    create_topics(s, agenda, OF_QUEUE)

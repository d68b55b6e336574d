"""A promoted side keeps the promises of its source: a retry is stored once, and work on a user's behalf needs his rights."""

import time

from interfaces.kafka import GROUP_CONFIG
from reference import KEYS, LATER, OWNED, OWNED_LETTERS
from steps import TOPICS, operation
from verdicts import given

from lib.waiting import check_settled

from .linking import demand
from .schedule import ensure
from .topics import grow
from .writes import append

LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
DELIVERY_S = 1  # ten seconds on the brokers' clocks. Nothing shows a copy that is not made


@operation('following', weight=3, via=('http',), topic=TOPICS, grows=(False, True))
def produce_with_keys(s, topic, grows):
    """One request for each key, each with an Idempotency-Key. grows: the keys then belong to other partitions."""
    t = s.live(topic)
    given(not (grows and t.grown))

    for key in KEYS:
        write = {'topic': topic, 'key': key, 'values': s.new_values(1), 'once': next(s.numbers)}
        s.attempt(lambda: s.api.produce(**write), repeatable=True)
        append(s, t, key, write['values'])
        s.keyed_writes.append(write)

    if grows:
        s.compare()
        grow(s, topic, len(t.partitions) + 1)


@operation('following', weight=2)
def delegate(s):
    """bob becomes the owner of a scheduling topic, and of a queue's dead letters."""
    given(s.brokers.acls and all(name != '*' for _, name in s.model.denials))
    given(OWNED not in s.wait(s.admin('kafka').topics, 'no topics are listed'))
    bob = s.client('kafka', max(s.brokers.processes), 'bob')

    ensure(s, OWNED, 1, {})
    ensure(s, OWNED_LETTERS, 1, {'errors.deadletterqueue.group.enable': 'true'})
    s.wait(lambda: bob.create(LATER, 1, {'schedule.target': OWNED}), 'bob cannot schedule')
    s.wait(lambda: bob.configure(OWNED, {LETTER_TOPIC: OWNED_LETTERS}, GROUP_CONFIG), 'bob cannot set up a queue')


def check_retries(s, other, side):
    """side: what the promoted broker has."""
    for write in s.keyed_writes:
        topic, (value,) = write['topic'], write['values']
        if topic in side.topics and any(value == row[3] for row in side.topics[topic].rows):
            s.wait(lambda: other.admin('http').produce(**write), 'a retry fails')
            stored = [
                row
                for row in s.wait(lambda: other.admin('kafka').read(topic), 'a topic cannot be read')
                if row[3] == value
            ]
            demand(len(stored) <= 1, 1, 'repeated-retry', 'a retry is stored again after a promotion', stored)


def check_owners(s, other, side):
    """bob loses WRITE. His scheduled records must then wait, and his queue must tell of it."""
    api, web = other.admin('kafka'), other.admin('http')

    def deny(topic, denied):
        s.wait(lambda: api.set_denial('WRITE', topic, denied), 'no ACL changes')
        s.wait(lambda: other.agreed('kafka', lambda node: node.denials()), 'the nodes have other ACLs')

    def reject():
        api.produce(OWNED, 'k1', s.new_values(1))
        jobs = web.ask('POST /_queues/{}/take', OWNED, topic=OWNED, limit=1, wait='1s')['jobs']
        check_settled(jobs)
        web.ask('POST /_queues/{}/ack', OWNED, body=jobs[0]['receipt'], outcome='reject')

    def names_owner():
        check_settled('User:bob lacks the permission' in str(web.ask('GET /admin/groups/{}', OWNED)))

    if other.brokers.acls and {LATER, OWNED} <= side.topics.keys():
        deny(OWNED, True)
        s.wait(lambda: api.produce(LATER, 'k1', s.new_values(1)), 'a promoted topic takes no record')
        time.sleep(DELIVERY_S)
        arrived = s.wait(lambda: api.read(OWNED), 'a topic cannot be read')
        demand(not arrived, 10, 'lost-owner', 'a promoted side schedules without the rights of the owner', arrived)
        deny(OWNED, False)

    has_queue = side.group_options[OWNED][LETTER_TOPIC][0] == OWNED_LETTERS
    if other.brokers.acls and has_queue and {OWNED, OWNED_LETTERS} <= side.topics.keys():
        deny(OWNED_LETTERS, True)
        s.wait(reject, 'a promoted queue gives no job')
        s.wait(names_owner, 'the dead letters of a promoted queue have no owner')
        deny(OWNED_LETTERS, False)


def end_delegation(side):
    api = side.admin('kafka')
    api.configure(OWNED, {LETTER_TOPIC: None}, GROUP_CONFIG)
    for topic in LATER, OWNED, OWNED_LETTERS:
        if topic in api.topics():
            side.admin('http').delete(topic)

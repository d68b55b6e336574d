"""A promoted side keeps the promises of its source: a retry is stored once, a waiting record arrives, and work on a user's
behalf needs his rights."""

import copy

from interfaces.kafka import ALLOW, GROUP_CONFIG
from reference import DUE, KEYS, LATER, OWNED, OWNED_LETTERS, SCHEDULED
from refusals import CODES
from sites import SETTINGS
from steps import TOPICS, operation
from verdicts import Refused, given

from lib.waiting import check_settled

from .linking import demand
from .schedule import await_copies, ensure, take_losses
from .standby import has_one_history
from .topics import grow
from .writes import append

LETTER_TOPIC = 'errors.deadletterqueue.topic.name'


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


def take_schedule_over(s, standby, found, force):
    """Returns the agenda of the promoted side, or None if that lacks more than the newest records of both topics."""
    link, both = s.link, {DUE, SCHEDULED}
    is_whole = not any(d.topic in both and d.kind not in ('records', *SETTINGS) for d in found)
    if not (s.model.agenda and both <= standby.topics.keys() and is_whole and DUE not in link.promoted):
        return None
    if not all(has_one_history(s, topic) for topic in both):
        return None

    agenda, other = copy.deepcopy(s.model.agenda), link.other
    if force and take_losses(other, agenda, link.log) is not None:
        for e in agenda.entries:  # a forced promotion aborts a transaction whose commit it lacks
            e.is_sure &= not e.is_transactional

    e = agenda.add(None, s.new_values(1)[0])
    record = DUE, None, e.value, e.due_ms, e.headers, next(s.numbers)
    agenda.acknowledge(
        e, other.wait(lambda: other.admin('http').schedule(*record), 'a promoted side schedules nothing')
    )
    await_copies(other, agenda)
    return agenda


def check_owners(s, other, side):
    """bob loses WRITE. dave schedules with bob's rights, so he must then be refused. bob's queue must tell of it."""
    api, web = other.admin('kafka'), other.admin('http')

    def deny(topic, denied):
        s.wait(lambda: api.set_denial('WRITE', topic, denied), 'no ACL changes')
        s.wait(lambda: other.agreed('kafka', lambda node: node.denials()), 'the nodes have other ACLs')

    def schedules():
        try:
            other.client('kafka', api.node, 'dave').produce(LATER, 'k1', s.new_values(1))
        except Refused as e:
            if e.args[0] not in CODES['denied']:
                raise
            return False
        return True

    def reject():
        api.produce(OWNED, 'k1', s.new_values(1))
        jobs = web.ask('POST /_queues/{}/take', OWNED, topic=OWNED, limit=1, wait='1s')['jobs']
        check_settled(jobs)
        web.ask('POST /_queues/{}/ack', OWNED, body=jobs[0]['receipt'], outcome='reject')

    def names_owner():
        check_settled('User:bob lacks the permission' in str(web.ask('GET /admin/groups/{}', OWNED)))

    if other.brokers.acls and {LATER, OWNED} <= side.topics.keys():
        s.wait(lambda: api.set_acl('dave', ALLOW, 'WRITE', LATER, True), 'no ACL changes')
        deny(OWNED, True)
        is_lent = s.wait(schedules, 'a promoted topic gives no response')
        demand(not is_lent, 10, 'lost-owner', 'a promoted side schedules without the rights of the owner')
        deny(OWNED, False)
        s.wait(lambda: api.set_acl('dave', ALLOW, 'WRITE', LATER, False), 'no ACL changes')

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

"""The two invariants of any standby: no user reads more than at the source, and the verdict names each risk of a failover."""

import re

from reference import QUEUE
from steps import TOPICS
from verdicts import Refused

READERS = 'bob', 'carol'  # bob may read each topic that no ACL denies him, and carol each one that an ACL allows
LOSES_TOPICS = r'lose (\d+|any) topic'
# The kind of a difference → the words with which the verdict must count it
VERBS = {'topic': LOSES_TOPICS, 'partitions': LOSES_TOPICS, 'left-out': LOSES_TOPICS, 'producer': 'repeat records'}


def values_for(side, user, topic):
    """Returns None after a refusal. At a side without logins, each user is anonymous."""
    try:
        return {value for *_, value in side.client('kafka', max(side.brokers.processes), user).read(topic) if value}
    except Refused:
        return None


def leaks(s, standby, status, granted=None):
    """Yields (user, topic). The source itself says who may read a topic, and it refuses anonymous clients.

    granted: the values that carol could read while their topic lived. They decide for a mirror that has stopped."""
    topics = {row['topic'] for row in status['partitions']} - {'_schemas'}
    stopped = {row['topic'] for row in status['partitions'] if row['state'] != 'following'}

    def is_forbidden(user, topic, seen):
        if user == 'anonymous':
            return True
        if topic not in stopped:
            return values_for(s, user, topic) is None
        return user == 'carol' and topic in TOPICS and granted is not None and not seen <= granted

    for topic in sorted(topics) if s.brokers.users else ():
        for user in READERS if standby.brokers.users else ('anonymous',):
            if (seen := values_for(standby, user, topic)) and is_forbidden(user, topic, seen):
                yield user, topic


def groups_ahead(source, standby, topics):
    """Those that would skip records of these topics after a failover."""
    for (group, topic, p), here in standby.commits.items():
        there = source.commits.get((group, topic, p))
        is_compared = there is not None and group != QUEUE and topic in topics
        if is_compared and any(there <= row[1] < here for row in standby.topics[topic].logs[p].rows):
            yield group


def uncounted(status, words, risk):
    if not re.search(words, status.get('failover', '')):
        yield 'uncounted', 'the verdict on a failover lacks a risk', (risk, status.get('failover'))


def concealed_risks(link, status, found, ahead):
    """The status may call a failover safe only if it is, and its verdict counts what would be lost."""
    if status.get('failover_is_safe') and not link.works:
        yield 'false-safety', 'a failover is called safe without the source', status['failover']
    if link.accepts or not link.works:
        return

    for d in (d for d in found if d.topic not in link.promoted and d.subject not in link.moved):
        if d.grave and status.get('failover_is_safe'):
            yield 'false-safety', 'a failover is called safe despite a difference', d
        if d.kind in VERBS and (d.kind != 'producer' or (link.syncs('groups') and status['partitions'])):
            yield from uncounted(status, VERBS[d.kind], d)

    for group in ahead if link.syncs('groups') else ():
        yield from uncounted(status, 'skip records', group)

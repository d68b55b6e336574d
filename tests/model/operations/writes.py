"""Records are produced, and sent again."""

import time

from reference import KEYS
from refusals import unless
from steps import ANY_TOPIC, EVERYWHERE, KILLS, TOPICS, USERS, check, operation
from verdicts import given, require, same

FLAWS = {None: {}, 'partition': {'partition': 9}, 'timestamp': {'timestamp': 9 * 10**12}}


def creates(s, topic):
    """Whether a write would create this missing topic."""
    if s.via == 'kafka' or (s.via == 'ctl' and s.model.deletions(topic)):
        return False
    return (
        topic in TOPICS
        and 'auto.create.topics.enable' not in s.brokers.changed
        and s.model.may(s.user, 'CREATE', topic)
    )


def append(s, t, key, values):
    offset = t.append(key, values)[0].offset
    require(s.result in (None, offset), 1, 'a write reports another offset', f'{s.result}, not {offset}')


@operation(
    weight=9,
    via=(*EVERYWHERE, 'rest', 'bulk'),
    user=USERS,
    kill_ms=KILLS,
    topic=ANY_TOPIC,
    key=tuple(KEYS),
    count=(1, 1, 1, 3, 0),
    flaw=(None,) * 8 + tuple(FLAWS),
)
def produce(s, topic, key, count, flaw):
    t = s.model.topics.get(topic)
    given(s.via != 'bulk' or (count and not flaw))
    given(s.via != 'rest' or flaw != 'timestamp')
    if not t:
        # Creating and writing are two changes. chronik-ctl sends two requests for them, like any client of Kafka.
        given(not s.kill_ms and (s.via != 'ctl' or (not flaw and s.user == 'admin')))

    def create():
        return s.model.create(topic, s.brokers.changed.get('num.partitions', 1), {})

    values, is_new = s.new_values(count), not t and creates(s, topic)
    valid = unless(
        name=topic not in TOPICS,
        missing=not (t or is_new),
        denied=not (t or s.model.may(s.user, 'CREATE', topic)),
        **dict.fromkeys(FLAWS[flaw], True),
    )
    if s.attempt(lambda: s.api.produce(topic, key, values, **FLAWS[flaw]), valid, [('WRITE', topic)]):
        append(s, t or create(), key, values)


@operation(via=('kafka', 'http'), kill_ms=KILLS, topic=TOPICS, key=tuple(KEYS), count=(1, 3))
def produce_once(s, topic, key, count):
    """As an idempotent producer, or with an Idempotency-Key."""
    t = s.live(topic)

    # By a clock that is ahead and trusted, the batch is a month old.
    is_forgotten = s.via == 'kafka' and s.model.trusts_wrong_clock and s.tolerates('producer_ages_by_its_timestamps')
    given(not (is_forgotten and s.kill_ms))

    values = s.new_values(count)
    once = (*s.wait(s.api.new_producer, 'a producer cannot start'), 0) if s.via == 'kafka' else next(s.numbers)
    write = {'topic': topic, 'key': key, 'values': values, 'once': once}
    if s.via == 'kafka':  # a retry is the same batch
        write['timestamp'] = int(time.time() * 1000)

    s.attempt(lambda: s.api.produce(**write), repeatable=True)
    append(s, t, key, values)
    s.last_write = None if is_forgotten else ((s.via, t.id), t.partition_of(key), write, s.result)


@operation(via=('kafka', 'http'))
def retry(s):
    given(s.last_write)
    circumstances, partition, write, offset = s.last_write
    t = s.live(write['topic'])
    given(circumstances == (s.via, t.id))

    if s.via == 'kafka':  # a producer chooses a batch's partition once
        write = write | {'partition': partition}

    s.attempt(lambda: s.api.produce(**write), repeatable=True)
    require(s.result == offset, 1, 'a retry is stored again', write)


@check
def check_records(s):
    listed = s.admin('kafka').topics()
    for name, t in s.model.topics.items():
        logs = [s.admin('kafka').log(t.name, p, leader) for p, leader in enumerate(listed[name][1])]
        rows = [row for _, _, found in logs for row in found]
        same(rows, t.expected(rows), 1, 'the records differ')

        for partition, (start, end, _) in zip(t.partitions, logs):
            same(start, partition.start, 1, 'a partition has another start')
            require(end >= partition.end, 5, 'the end of a partition has gone back', f'{name}: {end}, {partition}')
            partition.end = end

        for p, offset, *content in rows:
            s.means('an offset', (t.id, p, offset), content)

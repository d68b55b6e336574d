"""A partition's last record stays until another follows, unless somebody asks for its removal."""

import time

import files
from sequence import Sequence, scene

from lib import until, web

DAY = 86400
SECRET = 'a-secret-key'
single = scene(defaults=True)


def write(s, key, value):
    s.renew_clients()
    s.wait(lambda: s.admin('kafka').produce('t1', key, [value], partition=0), 'a write fails')


def keys(s):
    s.renew_clients()
    return [row[2] for row in s.wait(lambda: s.admin('kafka').read('t1'), 'the topic cannot be read')]


def end_with_a_deletion(s, config=()):
    s.wait(lambda: s.admin('kafka').create('t1', 1, {'cleanup.policy': 'compact', **dict(config)}), 'no topic')
    for key, value in ('kept', '1'), ('other', '1'), (SECRET, '1'), ('other', None), (SECRET, None):
        write(s, key, value)


def ask(s, request, node=1):
    s.renew_clients()
    return s.wait(lambda: s.client('http', node).ask(request), f'{request} fails')


def notes(s, node=1):
    return [note['subject'] for note in ask(s, 'GET /admin/status', node)['notes'] if note['code'] == 'gap-at-end']


def rounds(s):
    return web.metric(s.brokers.http(1), 'chronik_compactions_total')


def spared(s, config=()):
    end_with_a_deletion(s, config)
    time.sleep(2 * DAY)
    assert keys(s) == ['kept', SECRET] and not notes(s)


@single
def test_it_stays_without_further_rounds_until_a_record_follows(s):
    spared(s)
    before = rounds(s)
    time.sleep(DAY)
    assert rounds(s) == before

    s.brokers.stop('kill')
    s.start_nodes()
    time.sleep(3600)
    assert keys(s) == ['kept', SECRET] and rounds(s) == 0

    write(s, 'new', '1')
    time.sleep(60)
    assert keys(s) == ['kept', 'new'] and not notes(s)


def holders(s):
    paths = [path for node in s.brokers.founders for path in files.walk(s.brokers.path(node, 'data'))]
    return [path for path in paths if SECRET.encode() in files.read(path)]


def erase(s):
    ask(s, 'POST /admin/erase')
    until(lambda: time.sleep(1) or ask(s, 'GET /admin/erase')['state'] == 'done', 'the erasure does not end')

    report = ask(s, 'GET /admin/erase')
    assert report['complete'] and not holders(s) and keys(s) == ['kept'], report
    assert ['last record of partition 0 of t1' in warning['detail'] for warning in report['warnings']] == [True]


@scene(defaults=True, options={'log.cleaner.hours': '3-4'})
def test_an_erasure_removes_it_at_any_hour(s):
    end_with_a_deletion(s)
    time.sleep(4 * DAY - time.time() % DAY + 12 * 3600)
    assert keys(s) == ['kept', SECRET] and holders(s)
    erase(s)


@scene(nodes=3, options={'shards': 2, 'expiry.grace.ms': 0})
def test_each_replica_spares_and_erases_it(s):
    """The deadline is set only for the first compaction, since a cluster's idle day is dear."""
    end_with_a_deletion(s, {'delete.retention.ms': '60000'})
    ask(s, 'POST /admin/compaction?nodes=all')
    until(
        lambda: keys(s) == ['kept', 'other', SECRET] and ask(s, 'GET /admin/compaction?nodes=all')['running'] is False
    )

    unset = {
        'ResourceType': 2,
        'ResourceName': 't1',
        'Configs': [{'Name': 'delete.retention.ms', 'ConfigOperation': 1}],
    }
    s.wait(lambda: s.admin('kafka').call('IncrementalAlterConfigs', 1, Resources=[unset]), 'the option stays')
    time.sleep(150)
    assert keys(s) == ['kept', SECRET]
    erase(s)


@single
def test_a_requested_compaction_removes_it_and_says_so(s):
    spared(s)
    ask(s, 'POST /admin/compaction')
    until(lambda: notes(s) == ['t1-0'], 'there is no note')
    time.sleep(3600)
    assert keys(s) == ['kept'] and notes(s) == ['t1-0']

    s.brokers.stop('stop')
    s.start_nodes()
    assert not notes(s) and keys(s) == ['kept'] and notes(s) == ['t1-0']  # the consumer has found it again

    write(s, 'unused', None)
    time.sleep(2 * DAY)
    assert keys(s) == ['kept', 'unused'] and not notes(s)


def goes_on_time(s, config=()):
    end_with_a_deletion(s, config)
    time.sleep(2 * DAY)
    assert keys(s) == ['kept']


@single
def test_it_goes_where_the_topic_has_set_its_retention(s):
    goes_on_time(s, {'delete.retention.ms': str(DAY * 1000)})


@single
def test_it_goes_where_the_topic_has_set_a_longest_lag(s):
    goes_on_time(s, {'max.compaction.lag.ms': '3600000'})


@scene(defaults=True, options={'log.cleaner.delete.retention.ms': DAY * 1000})
def test_it_goes_where_the_broker_has_set_its_retention(s):
    goes_on_time(s)


def test_the_model_knows_why_a_partition_ends_in_a_gap():
    with Sequence(seeds=1, aging=True, store=True) as s:
        s.create(config={'cleanup.policy': 'compact'})
        s.produce()
        s.produce(count=0)
        s.compact()
        s.idle(seconds=2 * DAY)
        s.compact()
        s.idle()
        s.back_up()
        s.recover()
        s.idle()

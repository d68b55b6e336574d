"""Links get the batches as they are stored, which consumers do not (K16). So do the links of 0.1.4, which cannot ask for that."""

import contextlib
import copy

import pytest

from lib import CHRONIKD, Daemon, links, messages, raw, record_batches, releases, shapes, until
from lib.modelled_topic import kind


@pytest.fixture(scope='module')
def aged(tmp_path_factory):
    with shapes.built(tmp_path_factory.mktemp('aged')) as built:
        yield built


def essence(topic):
    """A mirror fills its source's holes with empty batches."""
    return [(b.base, b.last, b.records) for b in topic.stored() if kind(b) != 'empty' and b.base >= topic.start]


@pytest.mark.parametrize('release', [None, 'b3a3dea3'])
@pytest.mark.parametrize('client_id', ['chronik-link', 'own'])
def test_a_mirror_has_the_stored_batches(d, aged, release, client_id):
    program = releases.built(release) if release else CHRONIKD
    command = [program, 'start', '--data-dir', d, '--bind', '127.0.0.1', '--http-port', '0']
    flags = links.flags('aged', aged.broker.kafka, follow=','.join(aged.topics), client_id=client_id)

    with Daemon(d, *flags, '--log-cleaner-enable=false', command=command) as standby:
        for topic in aged.topics.values():
            mirror = copy.copy(topic)
            mirror.broker = standby
            links.Link(standby, 'aged').caught_up(topic.name, {0: topic.end})
            until(lambda m=mirror: m.offset(-1) == m.end)
            assert essence(mirror) == essence(topic), topic.name


@pytest.mark.parametrize(
    ('greeting', 'version', 'client_id', 'fields', 'ending'),
    [
        (3, 12, 'own', {'RackId': 'chronik:stored'}, ['gap']),
        (3, 12, 'chronik-link', {}, ['gap']),
        (0, 12, 'own', {}, ['gap']),
        (0, 10, 'chronik-ctl', {}, ['gap']),
        (3, 11, 'chronik-ctl', {}, ['commit']),  # its librdkafka
        (3, 12, 'own', {'RackId': 'west'}, ['commit']),
        (None, 12, 'own', {}, ['commit']),
        (0, 11, 'own', {}, ['commit']),
        (0, 10, 'own', {'SessionEpoch': 0}, ['empty']),
        (0, 4, 'own', {}, ['empty']),
        (0, 10, 'own', {}, []),
        (None, 4, 'own', {}, []),
        (0, 3, 'own', {}, []),
    ],
)
def test_each_kind_of_reader_gets_its_ending(aged, greeting, version, client_id, fields, ending):
    asked = [{'Topic': 'gap-at-the-end', 'Partitions': [{'FetchOffset': 3, 'PartitionMaxBytes': 1000}]}]
    with contextlib.closing(raw.Connection(aged.broker.kafka, client_id=client_id)) as c:
        if greeting is not None:
            messages.call(c, 'ApiVersions', greeting, ClientSoftwareName='test', ClientSoftwareVersion='1')
        (partition,) = messages.call(c, 'Fetch', version, Topics=asked, **fields)['Responses'][0]['Partitions']

    assert partition['ErrorCode'] == 0
    assert [kind(batch) for batch in record_batches.decode(partition['Records'])] == ending

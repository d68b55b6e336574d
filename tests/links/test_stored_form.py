"""Links get the batches as they are stored, which consumers do not (K16)."""

import copy

import pytest

from lib import CHRONIKD, Daemon, links, releases, shapes, until
from lib.modelled_topic import kind


@pytest.fixture(scope='module')
def aged(tmp_path_factory):
    with shapes.built(tmp_path_factory.mktemp('aged')) as built:
        yield built


def essence(topic):
    """A mirror fills its source's holes with empty batches."""
    return [(b.base, b.last, b.records) for b in topic.stored() if kind(b) != 'empty' and b.base >= topic.start]


@pytest.mark.parametrize('release', [None, releases.LAST])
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

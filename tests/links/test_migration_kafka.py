"""Applications and ACLs move from Apache Kafka to Chronik."""

import pytest

from lib import Daemon, client_python, ctl, links, security, until

client_python.need()
import kafkas
from migrating import SMALL, Side, move_all, promote


def test_from_kafka_4(d):
    with kafkas.Kafka(d, '4.4', properties={'share.coordinator.state.topic.min.isr': 1}) as kafka:
        move_all(d, kafka.address)


def test_from_kafka_3(d):
    with kafkas.Kafka(d, '3.9') as kafka:
        move_all(d, kafka.address, modern=False)


def test_missing_permissions_are_named(d):
    with kafkas.Kafka(d, '4.4', secure=True) as kafka:
        kafka.create('t')
        Side(kafka.address).commit('g', 't', 0)
        for operation in ('READ', 'DESCRIBE_CONFIGS'):
            kafka.allow('link', operation, 'topic', 't', prefixed=True)
        login = {name.replace('.', '_'): value for name, value in kafka.login('SCRAM-SHA-256').items()}
        with Daemon(
            f'{d}/new',
            *SMALL,
            '--authorizer-class-name',
            security.AUTHORIZER,
            '--super-users',
            'User:ANONYMOUS',
            *links.flags('old', login.pop('bootstrap_servers'), follow='t', **login),
        ) as broker:
            link = links.Link(broker, 'old')
            link.reaches('following', 't')
            link.set(sync='acls')
            promote(link, 't', "needs Describe on the source's cluster", 'waiting')
            kafka.allow('link', 'DESCRIBE', 'cluster')
            promote(link, 't', 'needs Describe on this group', 'waiting')
            kafka.allow('link', 'DESCRIBE', 'group', '*')

            def has_acls():
                link.set(promoting=None)  # the promotion's last round may set it again
                return ctl.listed(broker.kafka, 'acl', 'list') == theirs

            theirs = until(lambda: len(acls := ctl.listed(kafka.address, 'acl', 'list')) == 4 and acls)
            until(has_acls, 'the ACLs differ')
            promote(link, 't', 'commits are copied: 1')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    kafkas.need()

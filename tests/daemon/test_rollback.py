"""A release that would ignore a single node's guards refuses its data directory. The others open it."""

import pytest

from lib import CHRONIKD, Daemon, options, releases, security, shapes
from lib.messages import call

USERS = f'--sasl-users=alice:{security.PASSWORD}'


def validate(c):
    assert c.create_topic('t', configs=[('confluent.value.schema.validation', 'true')]) == 0


def change_password(c):
    credential = {'Name': 'alice', 'Mechanism': 1, 'Iterations': 4096, 'Salt': b'salt' * 4, 'SaltedPassword': b'p' * 32}
    assert call(c, 'AlterUserScramCredentials', 0, Upsertions=[credential])['Results'][0]['ErrorCode'] == 0


def run_release(commit, d):
    with Daemon(d, USERS, command=[releases.built(commit), 'start', '-d', d, '--bind=127.0.0.1', '--http-port=0']) as b:
        assert b.stop() == 0


@pytest.mark.parametrize('add_guard', [validate, change_password])
def test_a_rollback_turns_no_guard_off(d, add_guard):
    run_release('d4f61e93', d)
    with Daemon(d, USERS) as b:
        assert security.connect(b.kafka, 'alice').create_topic('plain') == 0 and b.stop() == 0
    run_release('d4f61e93', d)

    with Daemon(d, USERS) as b:
        add_guard(security.connect(b.kafka, 'alice'))
        assert b.says('they refuse the data directory')
    with pytest.raises(RuntimeError, match='idempotency-keys'):
        run_release('d4f61e93', d)
    run_release('6cf6dbc2', d)
    run_release('b3a3dea3', d)
    run_release('19a98ec1', d)


@pytest.mark.parametrize('is_new_topic', [True, False])
def test_a_rollback_deletes_no_unfinished_jobs(d, is_new_topic):
    with Daemon(d, USERS) as b:
        assert security.connect(b.kafka, 'alice').create_topic('t', configs=[('retention.group', '')]) == 0
    run_release('6cf6dbc2', d)

    with Daemon(d, USERS) as b:
        c = security.connect(b.kafka, 'alice')
        if is_new_topic:
            assert c.create_topic('jobs', configs=[('retention.group', 'g')]) == 0
        else:
            assert options.alter(c, options.TOPIC, 't', {'retention.group': 'g'})[0] == 0
    with pytest.raises(RuntimeError, match="'share-groups' at level 2"):
        run_release('6cf6dbc2', d)
    run_release('b3a3dea3', d)
    run_release('19a98ec1', d)


@pytest.mark.parametrize('release', ['b3a3dea3', '19a98ec1'])
def test_a_release_reads_and_continues_aged_logs(d, release):
    with shapes.built(d) as aged:
        for program in releases.built(release), CHRONIKD:
            assert aged.broker.stop() == 0
            aged.broker.command[0] = program
            aged.broker.start()

            for topic in aged.topics.values():
                topic.check_records()
                topic.write(f'new-{topic.end}')

"""A migration in waves goes on across an upgrade and a rollback."""

from lib import CHRONIKD, Daemon, client_python, links, releases, security, until
from lib.ctl import ctl

client_python.need()
from migrating import SMALL, promote

GUARDED = [*SMALL, '--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS']


def test_no_release_copies_a_fence(d):
    def running(program):
        command = [program, 'start', '--data-dir', f'{d}/new', '--bind', '127.0.0.1', '--http-port', '0']
        return Daemon(f'{d}/new', *GUARDED, *links.flags('old', old.kafka, follow='*', sync='acls'), command=command)

    def begin_and_fence(topic):
        promote(links.Link(new, 'old'), topic, 'must get no records', 'waiting')
        ctl(old.kafka, 'acl', 'add', 'shop', 'write', '--topic', topic, '--deny')

    def acls():
        return ctl(new.kafka, 'acl', 'list')

    with links.other_side(f'{d}/old', *GUARDED) as old:
        for topic in 'first', 'second', 'third':
            links.fill(old, topic, 1)
        ctl(old.kafka, 'acl', 'add', 'intern', 'read', '--topic', 'third')

        with running(releases.built('b3a3dea3')) as new:
            until(lambda: len(links.Link(new, 'old').rows()) == 3 and 'intern' in acls())
            begin_and_fence('first')
            begin_and_fence('second')  # this release does not record it

        with running(CHRONIKD) as new:
            ctl(old.kafka, 'acl', 'remove', 'intern', '--topic', 'third', '--yes')
            until(lambda: 'intern' not in acls(), 'the revocation is not copied')
            begin_and_fence('third')

        with running(releases.built('b3a3dea3')) as new:
            links.Link(new, 'old').notes('acls', 'a promotion was ordered')
            promote(links.Link(new, 'old'), '*', 'Topic third is promoted')
            assert 'shop' not in acls()

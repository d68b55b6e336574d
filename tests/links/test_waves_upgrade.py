"""A migration in waves goes on across an upgrade and a rollback."""

from lib import CHRONIKD, Daemon, client_python, links, releases, security, until
from lib.ctl import ctl
from lib.unpacked import unpack

client_python.need()
from migrating import SMALL, promote

GUARDED = [*SMALL, '--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS']


def test_no_release_copies_a_fence(d):
    """0.1.4 has written both sides. `old` has the topics first, second and third, and lets intern read the third.

    `new` has copied them. Then begin_and_fence ran for the first two topics, and 0.1.4 recorded only the first."""

    def running(program):
        command = [program, 'start', '--data-dir', f'{d}/new', '--bind', '127.0.0.1', '--http-port', '0']
        return Daemon(f'{d}/new', *GUARDED, *links.flags('old', old.kafka, follow='*', sync='acls'), command=command)

    def begin_and_fence(topic):
        promote(links.Link(new, 'old'), topic, 'must get no records', 'waiting')
        ctl(old.kafka, 'acl', 'add', 'shop', 'write', '--topic', topic, '--deny')

    def acls():
        return ctl(new.kafka, 'acl', 'list')

    unpack('link-waves-0.1.4.txt', d)
    with links.other_side(f'{d}/old', *GUARDED) as old:
        assert ctl(old.kafka, 'acl', 'list').count('shop') == 2

        with running(CHRONIKD) as new:
            assert 'intern' in acls()
            ctl(old.kafka, 'acl', 'remove', 'intern', '--topic', 'third', '--yes')
            until(lambda: 'intern' not in acls(), 'the revocation is not copied')
            begin_and_fence('third')

        with running(releases.built(releases.LAST)) as new:
            promote(links.Link(new, 'old'), '*', 'Topic third is promoted')
            assert 'shop' not in acls()

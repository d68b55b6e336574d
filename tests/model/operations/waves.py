"""Topics are promoted one by one, and the source's ACLs change between them: "ACLs" in chronik-links(7)."""

from reference import DUE
from steps import TOPICS, operation
from verdicts import given

from .access import deny
from .promotion import promote
from .standby import standby_of, standby_status


@operation('following', weight=5, topic=TOPICS, force=(False, False, True), thaw=(False, True), fence=(False, True))
def wave(s, topic, force, thaw, fence):
    """fence: the operator then denies WRITE at the source, which stops forgotten producers."""
    given(topic in s.model.topics and topic not in standby_of(s).promoted)
    promote(s, force, topic, overdue=False, thaw=thaw)

    if fence and s.brokers.users:
        s.api = s.admin('kafka')
        deny(s, 'WRITE', topic)
        standby_status(s)


@operation('following', weight=4, force=(False, True))
def promote_target(s, force):
    """The order names only the target, which takes its waiting records along."""
    given(s.model.agenda and DUE not in standby_of(s).promoted)
    promote(s, force, DUE, overdue=False)


@operation('following', weight=4, topic=(*TOPICS, '*'))
def grant(s, topic):
    """carol may read only the topics that an ACL allows."""
    given(s.brokers.users)
    s.attempt(lambda: s.admin('kafka').set_grant(topic, True), repeatable=True)


@operation('following', weight=3, which=(0, -1))
def revoke(s, which):
    given(s.brokers.users and s.link)
    grants = sorted(s.wait(s.admin('kafka').grants, 'no ACLs are listed'))
    given(grants)
    s.attempt(lambda: s.admin('kafka').set_grant(grants[which], False), repeatable=True)

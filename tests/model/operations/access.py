"""With ACLs, bob may use all topics and groups, except where one denies it: chronik-security(7)."""

from reference import VIEW
from steps import TOPICS, check, operation
from verdicts import given, same

VIA = 'kafka', 'kafka', 'library', 'ctl'


@operation(
    'access',
    weight=3,
    via=VIA,
    right=('READ', 'READ', 'WRITE', 'WRITE', 'CREATE', 'DELETE'),
    topic=(*TOPICS, VIEW, '*'),
)
def deny(s, right, topic):
    given(s.brokers.acls)
    s.attempt(lambda: s.api.set_denial(right, topic, True), repeatable=True)
    s.model.denials.add((right, topic))


@operation('access', weight=3, via=VIA, which=(0, -1))
def allow(s, which):
    given(s.model.denials)
    denial = sorted(s.model.denials)[which]
    s.attempt(lambda: s.api.set_denial(*denial, False), repeatable=True)
    s.model.denials.remove(denial)


@check
def check_acls(s):
    if s.brokers.acls:
        same(s.agreed('kafka', lambda api: api.denials()), s.model.denials, 10, 'the ACLs differ')

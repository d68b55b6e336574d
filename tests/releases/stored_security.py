"""SCRAM users, ACLs, quotas and delegation tokens."""

import contextlib
import hashlib

from stored_client import Client, error_of, plain
from stored_site import WRITTEN_MS

from lib import raw, security, tokens, until
from lib.scheduled import Job, batch

SINCE = '0.1.0'
MECHANISMS = {1: 'sha256', 2: 'sha512'}
ANY, LITERAL, PREFIXED = 1, 3, 4
DENY, ALLOW = 2, 3
TOPIC_AUTHORIZATION_FAILED = 29
ACL_FIELDS = 'ResourceType', 'ResourceName', 'ResourcePatternType', 'Principal', 'Host', 'Operation', 'PermissionType'


def acls_of(user):
    topic, group, operation = security.RESOURCES['topic'], security.RESOURCES['group'], security.OPERATIONS
    return [
        [topic, 'pla', PREFIXED, f'User:{user}', '*', operation['WRITE'], ALLOW],
        [topic, 'placed', LITERAL, f'User:{user}', '*', operation['WRITE'], DENY],
        [group, '*', LITERAL, f'User:{user}', '192.0.2.7', operation['READ'], ALLOW],
    ]


def add(site, turn):
    c, user = site.client, f'user{turn}'
    for mechanism, digest in MECHANISMS.items():
        salted = hashlib.pbkdf2_hmac(digest, security.PASSWORD.encode(), b'salt', 4096 + turn)
        new = {
            'Name': user,
            'Mechanism': mechanism,
            'Iterations': 4096 + turn,
            'Salt': b'salt',
            'SaltedPassword': salted,
        }
        c.anywhere('AlterUserScramCredentials', 0, Upsertions=[new])

    c.anywhere('CreateAcls', 1, Creations=[dict(zip(ACL_FIELDS, acl)) for acl in acls_of(user)])
    entity = [{'EntityType': 'user', 'EntityName': user}, {'EntityType': 'client-id', 'EntityName': None}][: turn + 1]
    rate = {'Key': 'producer_byte_rate', 'Value': 1e6 + turn}
    c.anywhere('AlterClientQuotas', 0, Entries=[{'Entity': entity, 'Ops': [rate]}])

    if site.has('0.1.2') and turn < 2:
        renewers = [{'PrincipalType': 'User', 'PrincipalName': user}]
        token = c.anywhere('CreateDelegationToken', 2, Renewers=renewers, MaxLifetimeMs=-1)
        site.notes.setdefault('tokens', {})[token['TokenId'].decode()] = token['Hmac'].hex()

    def has_all():
        seen = observe(site)
        counts = len(seen['quotas']), len(seen['users'][user])
        return counts == (turn + 1, len(MECHANISMS)) and all(acl in seen['acls'] for acl in acls_of(user))

    until(has_all, f'a right of {user} is missing')


def resume(site):
    """The stored passwords and tokens authenticate, and the stored ACLs apply."""
    for user in 'user0', 'user1':
        with contextlib.closing(Client(site.kafka, user)) as c:
            data = batch([Job(WRITTEN_MS, user.encode())], producer=(*site.client.new_producer(), 0))
            c.produce('plain', data, 2)
            refused = c.anywhere('Metadata', 4, Topics=[{'Name': 'defaults'}], allowed=TOPIC_AUTHORIZATION_FAILED)
            assert error_of(refused) == TOPIC_AUTHORIZATION_FAILED

    for name, secret in site.notes.get('tokens', {}).items():
        with contextlib.closing(raw.Connection(site.kafka())) as c:
            assert tokens.accepted(tokens.delegate(c, {'TokenId': name.encode(), 'Hmac': bytes.fromhex(secret)}))


def observe(site):
    c = site.client
    users = plain(c.anywhere('DescribeUserScramCredentials', 0, Users=None)['Results'])
    quotas = plain(c.anywhere('DescribeClientQuotas', 0)['Entries'])
    filters = dict.fromkeys(('ResourceTypeFilter', 'PatternTypeFilter', 'Operation', 'PermissionType'), ANY)
    filters |= dict.fromkeys(('ResourceNameFilter', 'PrincipalFilter', 'HostFilter'))
    resources = plain(c.anywhere('DescribeAcls', 1, **filters)['Resources'])

    seen = {
        'users': {u['User']: sorted(list(i.values()) for i in u['CredentialInfos']) for u in users},
        'quotas': sorted(quotas, key=str),
        'acls': sorted(
            [r['ResourceType'], r['ResourceName'], r['PatternType'], *acl.values()]
            for r in resources
            for acl in r['Acls']
        ),
    }
    if site.has('0.1.2'):
        found = c.anywhere('DescribeDelegationToken', 2, Owners=None)['Tokens']
        seen['tokens'] = {t['TokenId'].decode(): plain({**t, 'Hmac': t['Hmac'].hex()}) for t in found}
    return seen

"""Rights through confluent-kafka, for ci_rights: ACLs are made, found and deleted, and count for who they are about.

rights.py ADDRESS          alice is a super user, bob has no rights yet; the password of both is `secret`"""

import sys

from confluent_kafka import Consumer, KafkaError, Producer
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    NewTopic,
    ResourcePatternType,
    ResourceType,
)

TIMEOUT = 30


def client(user):
    return {
        'bootstrap.servers': sys.argv[1],
        'security.protocol': 'SASL_PLAINTEXT',
        'sasl.mechanism': 'PLAIN',
        'sasl.username': user,
        'sasl.password': 'secret',
        'log_level': 0,
    }


def produce(topic):
    """The code of what has become of a record of bob's."""
    codes = []
    p = Producer(client('bob') | {'message.timeout.ms': TIMEOUT * 1000})
    p.produce(topic, b'there', on_delivery=lambda error, _: codes.append(error.code() if error else 0))
    p.flush(TIMEOUT)
    return codes


def binding(kind, name, pattern, operation, permission=AclPermissionType.ALLOW):
    return AclBinding(kind, name, pattern, 'User:bob', '*', operation, permission)


def check(what, is_so):
    print(('ok ' if is_so else 'FAIL ') + what, flush=True)


def main():
    admin = AdminClient(client('alice'))
    for topic in ('bobs-own', 'other'):
        admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(TIMEOUT)
    check('without rights nothing is written', produce('bobs-own') == [KafkaError.TOPIC_AUTHORIZATION_FAILED])
    check('without rights nothing is seen', not AdminClient(client('bob')).list_topics(timeout=TIMEOUT).topics)
    acls = [
        binding(ResourceType.TOPIC, 'bobs-', ResourcePatternType.PREFIXED, AclOperation.ALL),
        binding(ResourceType.GROUP, '*', ResourcePatternType.LITERAL, AclOperation.READ),
        binding(ResourceType.TOPIC, 'bobs-gone', ResourcePatternType.LITERAL, AclOperation.ALL, AclPermissionType.DENY),
    ]
    for made in admin.create_acls(acls).values():
        made.result(TIMEOUT)
    check('his topic is written', produce('bobs-own') == [0])
    check('another is not', produce('other') == [KafkaError.TOPIC_AUTHORIZATION_FAILED])
    check('he sees his alone', set(AdminClient(client('bob')).list_topics(timeout=TIMEOUT).topics) == {'bobs-own'})
    c = Consumer(client('bob') | {'group.id': 'g', 'auto.offset.reset': 'earliest'})
    c.subscribe(['bobs-own'])
    message = c.poll(TIMEOUT)
    check('he reads it', message is not None and message.value() == b'there')
    c.close()
    his = AclBindingFilter(
        ResourceType.ANY, None, ResourcePatternType.ANY, 'User:bob', None, AclOperation.ANY, AclPermissionType.ANY
    )
    check('his ACLs are found', set(admin.describe_acls(his).result(TIMEOUT)) == set(acls))
    (gone,) = admin.delete_acls([his]).values()
    check('his ACLs go', set(gone.result(TIMEOUT)) == set(acls))
    check('and his rights with them', produce('bobs-own') == [KafkaError.TOPIC_AUTHORIZATION_FAILED])


main()

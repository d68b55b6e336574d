"""confluent-kafka (librdkafka) for test_tokens.py: NAME BROKERS TOKEN_URL. Produces numbers until a line comes on standard input, and prints how many."""

import select
import sys

from confluent_kafka import KafkaError, Producer

name, brokers, url = sys.argv[1:]
errors, n = [], 0
producer = Producer(
    {
        'bootstrap.servers': brokers,
        'client.id': name,
        'enable.idempotence': True,
        'security.protocol': 'SASL_PLAINTEXT',
        'sasl.mechanism': 'OAUTHBEARER',
        'sasl.oauthbearer.method': 'oidc',
        'sasl.oauthbearer.token.endpoint.url': url,
        'sasl.oauthbearer.client.id': name,
        'sasl.oauthbearer.client.secret': 'secret',
        'error_cb': lambda error: (
            error.code() == KafkaError._AUTHENTICATION
            and 'Authentication failed' in str(error)
            and errors.append(error)
        ),
    }
)
while not select.select([sys.stdin], [], [], 0.1)[0]:
    producer.produce(name, str(n), on_delivery=lambda error, _: error and errors.append(error))
    producer.flush()
    n += 1
assert not errors, errors
print(n)

#!/usr/bin/env python3
"""A broker in a Python program, which serves Kafka's clients, too.

python3 greet.py DIRECTORY
"""

import sys

import chronik

with chronik.Node(sys.argv[1], kafka_enable=True, kafka_port=0, bind='127.0.0.1') as node:
    print('serving at', node.address())
    node.produce('greetings', b'hello', chronik.Record(b'good day', key=b'anna'))
    for record in node.consumer('greetings').records(chronik.UNTIL_END):
        print(f'{record.topic}/{record.partition} {record.offset}: {record.value!r}')
print('done')

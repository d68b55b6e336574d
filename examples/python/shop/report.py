"""Sums up the orders since the last report. For cron:  0 * * * *  cd /srv/shop && python3 report.py

One transaction stores the report and the next order's number. So a run that is killed, or overlaps another, counts nothing twice."""

import json

from shop import node

import chronik

with node, node.producer('report') as producer:
    position = max(producer.start(), 0)  # negative at the first run
    report = {'orders': 0, 'cents': 0}

    for record in node.consumer('orders', offset=position).records(chronik.UNTIL_END):
        report['orders'] += 1
        report['cents'] += json.loads(record.value or b'')['cents']
        position = record.offset + 1

    with producer.transaction(position):
        producer.send('reports', json.dumps(report).encode())

    ((count, cents),) = node.sql('SELECT sum(orders), sum(cents) FROM reports').rows
    print(f'{report["orders"]} new orders; in all {count} orders for {cents} cents')

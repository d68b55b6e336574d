"""The application on Faust of ../test_shapes.py, which describes its arguments and output."""

import sys

import aiokafka
import faust


def main(address, *names):
    raw = {'key_serializer': 'raw', 'value_serializer': 'raw'}
    app = faust.App('app', broker=f'kafka://{address}', store='memory://', web_enabled=False, topic_partitions=1, **raw)
    tables = {name: app.Table(name, key_type=bytes, value_type=bytes, partitions=1) for name in names}

    @app.task
    async def look_up():
        """A task begins after the recovery. An agent would at times miss records that Faust has fetched during it."""
        async with aiokafka.AIOKafkaConsumer(*names, bootstrap_servers=address, auto_offset_reset='earliest') as keys:
            async for r in keys:
                value = tables[r.topic].get(r.value, b'null')
                print(r.topic, r.value.decode(), value.decode(), file=sys.__stdout__, flush=True)

    faust.Worker(app, loglevel='warning', quiet=True, stdout=sys.stderr).execute_from_commandline()


main(*sys.argv[1:])

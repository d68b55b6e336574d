"""The application on Faust of ../test_shapes.py, which describes its arguments and output."""

import sys

import faust


def add_table(app, name):
    table = app.Table(name, key_type=bytes, value_type=bytes, partitions=1)

    @app.agent(app.topic(name, key_type=bytes, value_type=bytes), name=name)
    async def look_up(keys):
        async for key in keys:
            print(name, key.decode(), table.get(key, b'null').decode(), file=sys.__stdout__, flush=True)


def main(address, *names):
    raw = {'key_serializer': 'raw', 'value_serializer': 'raw'}
    app = faust.App('app', broker=f'kafka://{address}', store='memory://', web_enabled=False, topic_partitions=1, **raw)
    for name in names:
        add_table(app, name)
    faust.Worker(app, loglevel='warning', quiet=True, stdout=sys.stderr).execute_from_commandline()


main(*sys.argv[1:])

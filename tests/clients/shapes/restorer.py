"""The application on Quix Streams of ../test_shapes.py, which describes its arguments and output."""

import json
import sys

from quixstreams import Application, message_context


def main(address, *names):
    def look_up(key, state):
        print(message_context().topic, key.decode(), json.dumps(state.get(key)), flush=True)

    app = Application(address, consumer_group='app', auto_offset_reset='earliest', processing_guarantee='exactly-once')
    for name in names:
        app.dataframe(app.topic(name, value_deserializer='bytes')).update(look_up, stateful=True)
    app.run()


main(*sys.argv[1:])

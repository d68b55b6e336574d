"""A node in the test's process, in the place of a Daemon. It has no HTTP port, so requests go through chronik_request."""

import base64
import json
import os
import sys

from . import BUILD, ROOT

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
sys.path.insert(0, f'{ROOT}/bindings/python/src')
import chronik
from chronik_admin import Admin


class Embedded(chronik.Node):
    def __init__(self, directory, *options):
        """options: chronikd's, each with a value."""
        named = {flag[2:].replace('-', '_'): value for flag, value in zip(options[::2], options[1::2])}
        super().__init__(directory, kafka_enable=True, bind_addr='127.0.0.1', kafka_port=0, **named)
        self.kafka = self.address()
        assert self.address('http') is None

    def ask(self, method, path, headers, body):
        """The status and the body. A login names the principal, and the key stands for the host."""
        user = (
            None
            if 'X-API-Key' in headers
            else 'User:' + base64.b64decode(headers['Authorization'][6:]).decode().split(':')[0]
        )
        status, data = Admin(self).request(method, path, body, user)
        return status, json.loads(data) if data.startswith((b'{', b'[')) else data

    def stop(self):
        chronik.lib.chronik_node_stop(self._handle(), -1)
        code = chronik.lib.chronik_node_wait_stopped(self._handle(), -1)
        self.close()
        return code

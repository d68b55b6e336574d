"""The C API, in the process of host_program.py."""

import functools
from multiprocessing.connection import Client

from verdicts import PATIENCE_S, Refused, Unknown


class Library:
    def __init__(self, brokers, node, user):
        self.path = brokers.path(1, 'socket')

    def __getattr__(self, name):
        return functools.partial(self.call, name)

    def call(self, name, *arguments, **keywords):
        with Client(self.path) as connection:
            connection.send((name, arguments, keywords))
            if not connection.poll(PATIENCE_S):
                raise Unknown('the call does not return')
            error, result = connection.recv()

        if error:
            raise (Unknown if error == 'ETIMEDOUT' else Refused)(error, result)
        return result

"""The C API, in the process of host_program.py or shared_program.py."""

import functools
from multiprocessing.connection import Client

from verdicts import PATIENCE_S, Refused, Unknown


class Library:
    def __init__(self, brokers, node, user, client='caller'):
        self.brokers, self.client = brokers, client
        self.open_outcomes = ('ETIMEDOUT', 'ESTORAGE') if brokers.shared else ('ETIMEDOUT',)

    def __getattr__(self, name):
        return functools.partial(self.call, name)

    def call(self, name, *arguments, **keywords):
        path = self.brokers.client(self.client) if self.brokers.shared else self.brokers.path(1, 'socket')
        with Client(path) as connection:
            connection.send((name, arguments, keywords))
            if not connection.poll(PATIENCE_S):
                raise Unknown('the call does not return')
            error, result = connection.recv()

        if error:
            raise (Unknown if error in self.open_outcomes else Refused)(error, result)
        return result

"""Each file has the operations of one subject, and the checks of its state. Checks run in the order of this list."""

import importlib

for name in (
    'topics',
    'transactions',
    'writes',
    'reads',
    'offsets',
    'takes',
    'schedule',
    'late_readers',
    'restarts',
    'sharing',
    'access',
    'schemas',
    'view',
    'erasure',
    'schedule_target',
    'backups',
    'full_disk',
    'failover',
    'linking',
    'standby',
    'second_standby',
    'takeover',
    'promotion',
    'waves',
    'missteps',
    'forwarding',
    'floods',
    'order',
):
    importlib.import_module(f'{__name__}.{name}')

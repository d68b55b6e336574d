"""Every process of the shop imports this. The first one starts the directory's server, which ends with the last."""

import chronik

# Reports and finished orders stay for ever, even in a directory that chronikd has founded.
# With 'apply', a deploy may change these options while older processes run.
node = chronik.Node('data', shared=True, shared_options='apply', log_retention_ms=-1)
orders = node.queue('orders')

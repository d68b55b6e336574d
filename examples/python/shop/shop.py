"""Every process of the shop imports this. The first one starts the directory's server, which ends with the last."""

import chronik

# The default retention would delete reports and finished orders after seven days.
# With 'apply', a deploy may change these options while older processes run.
node = chronik.Node('data', shared=True, shared_options='apply', log_retention_ms=-1)
orders = node.queue('orders')

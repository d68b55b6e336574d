"""Every process of the shop imports this. The first one starts the directory's server, which ends with the last."""

import chronik

# The default retention would delete reports and finished orders after seven days.
node = chronik.Node('data', shared=True, log_retention_ms=-1)
orders = node.queue('orders')

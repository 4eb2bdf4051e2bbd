# Node configuration. Each key is a flag name without the leading dashes; see `man conclave-server`.

data-dir: /var/lib/conclave

# Key history older than this is compacted.
auto-compaction-retention: 1h

# For a three-node cluster, set these before the first start, with each node's name and address.
# name: n1
# listen-client-urls: http://10.0.0.1:7400
# advertise-client-urls: http://10.0.0.1:7400
# listen-peer-urls: http://10.0.0.1:7401
# initial-advertise-peer-urls: http://10.0.0.1:7401
# initial-cluster: n1=http://10.0.0.1:7401,n2=http://10.0.0.2:7401,n3=http://10.0.0.3:7401

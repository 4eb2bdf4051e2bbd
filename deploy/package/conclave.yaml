# Node configuration. Each key is a flag name without the leading dashes; see `man conclave-server`.

data-dir: /var/lib/conclave

# Key history older than this is compacted.
auto-compaction-retention: 1h

# For a three-node cluster, set these before the first start, with each node's name and address.
# `conclave cert` creates the files; see docs/production.md.
# name: n1
# listen-client-urls: https://10.0.0.1:7400
# advertise-client-urls: https://10.0.0.1:7400
# listen-peer-urls: https://10.0.0.1:7401
# initial-advertise-peer-urls: https://10.0.0.1:7401
# initial-cluster: n1=https://10.0.0.1:7401,n2=https://10.0.0.2:7401,n3=https://10.0.0.3:7401
# cert-file: /etc/conclave/node.pem
# key-file: /etc/conclave/node-key.pem
# trusted-ca-file: /etc/conclave/ca.pem
# peer-cert-file: /etc/conclave/node.pem
# peer-key-file: /etc/conclave/node-key.pem
# peer-trusted-ca-file: /etc/conclave/ca.pem
# auth-required: true

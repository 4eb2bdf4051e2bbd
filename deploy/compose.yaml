# A three-node cluster on one machine, for evaluation. `make image` builds the image.
version: "3.8"

x-settings: &settings
  CONCLAVE_DATA_DIR: /var/lib/conclave
  CONCLAVE_INITIAL_CLUSTER: n1=http://n1:7401,n2=http://n2:7401,n3=http://n3:7401
  CONCLAVE_LISTEN_PEER_URLS: http://0.0.0.0:7401
  CONCLAVE_LISTEN_CLIENT_URLS: http://0.0.0.0:7400
  CONCLAVE_LISTEN_ETCD_URLS: http://0.0.0.0:2379
  # The default is the same, but does not apply to the namespaces of an upgraded volume.
  CONCLAVE_AUTO_COMPACTION_RETENTION: 1h
  # Whoever reaches these containers has full access. Their ports are published on loopback only.
  ALLOW_NONE_AUTHENTICATION: "yes"

x-node: &node
  image: conclave
  command: [conclave, server]
  restart: unless-stopped
  # The node sizes its buffers from this limit; see "Sizing" in docs/operations.md.
  deploy: {resources: {limits: {memory: 512M}}}

services:
  n1:
    <<: *node
    environment:
      <<: *settings
      CONCLAVE_NAME: n1
      CONCLAVE_INITIAL_ADVERTISE_PEER_URLS: http://n1:7401
      CONCLAVE_ADVERTISE_CLIENT_URLS: http://n1:7400
    volumes: ["n1:/var/lib/conclave"]
    ports: ["127.0.0.1:7400:7400", "127.0.0.1:2379:2379"]
  n2:
    <<: *node
    environment:
      <<: *settings
      CONCLAVE_NAME: n2
      CONCLAVE_INITIAL_ADVERTISE_PEER_URLS: http://n2:7401
      CONCLAVE_ADVERTISE_CLIENT_URLS: http://n2:7400
    volumes: ["n2:/var/lib/conclave"]
  n3:
    <<: *node
    environment:
      <<: *settings
      CONCLAVE_NAME: n3
      CONCLAVE_INITIAL_ADVERTISE_PEER_URLS: http://n3:7401
      CONCLAVE_ADVERTISE_CLIENT_URLS: http://n3:7400
    volumes: ["n3:/var/lib/conclave"]

volumes: {n1: {}, n2: {}, n3: {}}

scope: compat
name: primary
log:
  level: DEBUG
restapi:
  listen: ${API}
  connect_address: ${API}
etcd3:
  protocol: https
  hosts: ${ETCD}
  username: ${USER}
  password: ${PASSWORD}
  cacert: ${DIR}/ca.pem
  cert: ${DIR}/cert.pem
  key: ${DIR}/key.pem
bootstrap:
  dcs:
    loop_wait: 1
  initdb: [no-sync, no-locale, auth: trust]
watchdog:
  mode: "off"
postgresql:
  listen: ${POSTGRES}
  connect_address: ${POSTGRES}
  bin_dir: ${BIN}
  data_dir: ${DIR}/data
  parameters:
    unix_socket_directories: ${DIR}
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator, password: replicator}

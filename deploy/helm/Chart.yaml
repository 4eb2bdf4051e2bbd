apiVersion: v2
name: conclave
description: A coordination service with locks, elections, queues and etcd's API
type: application
# Both are the version in internal/version.
version: 0.8.0
appVersion: 0.8.0

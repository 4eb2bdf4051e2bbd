// Package server implements the commands that work on a node's own data directory: server, etcd and
// auth reset-root. It owns the process-wide setup of a node: logging, garbage collection and
// systemd notifications.
//
// It may call cli, conversion, profiles and the server's packages.
package server

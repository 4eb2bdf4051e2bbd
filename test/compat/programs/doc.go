// Package programs runs current releases of Patroni and jetcd against three nodes with TLS and
// authentication. The tests install the versions in testdata from PyPI and Maven Central.
package programs

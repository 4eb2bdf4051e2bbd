// Package snapshot implements snapshot and import. It owns periodic snapshots, the import of users
// and roles, and the choice of a restore procedure for each file format.
//
// It may call cli, output, the SDK, the packages that read and write these formats and, for an
// offline restore, the server's packages.
package snapshot

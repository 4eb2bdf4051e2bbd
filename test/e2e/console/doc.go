// Package console runs the browser tests in rpc/console/test against real nodes. They need Debian's
// Chromium and the packages that `make console` installs.
package console

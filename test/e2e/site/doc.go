// Package site runs the tests in tools/site/test against the site that `make docs` builds. They need
// Debian's Chromium and the git history.
package site

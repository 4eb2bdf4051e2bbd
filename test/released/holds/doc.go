// Package holds tests that two clients never keep the same grant. It runs the SDK and the CLI in
// the production profile, against this checkout's nodes and those of the previous release.
package holds

// Package inspect summarizes the state of the recipes for metrics and for InspectService. It reads a
// node's own replicas with ordinary queries, in pages, so that apply does no extra work. It limits the
// share of time that this takes, however many scrapers and consoles there are.
//
// It may import cluster. The caller of each Run method owns its goroutine.
package inspect

// Package inspect summarizes the state of the recipes for metrics. It reads a node's own replicas with
// ordinary queries, in pages and in the background, so that a scrape reads no data and apply does no
// extra work.
//
// It may import cluster. The caller of each Run method owns its goroutine.
package inspect

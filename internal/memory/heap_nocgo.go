//go:build !cgo

package memory

// tablesOnHeap reports whether Pebble allocates memtables and cached blocks on Go's heap.
const tablesOnHeap = true

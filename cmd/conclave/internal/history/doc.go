// Package history implements conclave history, which prints who had a lock, a term, an instance or a partition, and
// why that ended.
package history

// Package database tests the SQL fence and the outbox of all clients against PostgreSQL and MariaDB, which it
// starts itself. It is a module of its own, so that the product does not depend on their drivers.
//
// The tests control worker processes: godriver, driver.py, test/sql-driver.ts of the TypeScript client, and
// clients/java/database-tests. A worker reads one JSON request from each line, and writes one response:
//
//	open      connects to a namespace, and to a database in a style (a driver and its mode)
//	lock      acquires a mutex, a shared hold, a semaphore, a term or the only partition of a group, and returns its token
//	unlock    releases it
//	begin     responds from inside a transaction, and serves requests there
//	sql       returns a statement's first value; with escape, an error leaves the transaction's block
//	enqueue   adds a job to the outbox, with a hexadecimal body, fixed options and a hook for headers
//	late      runs a statement with what the last block was given, after its end
//	bypass    in TypeScript: calls each method of the pool inside the block, and returns their errors
//	prepare   with mysql2 and mariadb: prepares a statement in the block, for the requests execute and close
//	commit    returns from the block, and responds once the transaction has ended
//	rollback  the same, but the block fails
//	overlap   opens three transactions at once, and ends them when all have begun
//	compete   the same on a single connection; returns how many have begun
//	race      runs a transaction that ends while its work is in flight; see end_test.go
//	cancel    with asyncio: writes in a transaction, and cancels its task during a slow statement
//
// A response has a value, or an error and its kind: "stale", "origin" or nothing.
package database

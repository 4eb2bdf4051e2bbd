// Package counter has counters, which also issue IDs and serve as latches. docs/promises.md has the guarantees.
//
// The table Counter has a counter's value and the highest ID that it has issued. A counter at 0 that has issued none has
// no record. Waits are in the table Place, by the value that they wait for.
//
// # Invariants
//
//   - No ID is issued twice. The value therefore cannot fall below an issued ID, and only a forced deletion removes such a
//     counter. After a restore, IDs continue at the time of the restore and never overtake that clock (restore.go).
//   - The commit that raises a counter ends every wait for that value or a lower one. A waiter cannot miss a value that
//     the counter had only briefly.
//   - A bound stops only a change toward it, so a counter that is beyond a bound can come back.
package counter

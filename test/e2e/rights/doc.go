// Package rights makes every call of every API as users with different rights, and compares
// what happens with a table of what each call needs. The table and how it is read are
// written apart from the program's own decision.
//
// A refused call must not show anything and must not change anything. A call without a row
// in the table fails the test. The same table holds for users that are known by certificates,
// while a disk is full, while leaders change, and beside nodes of the last release.
package rights

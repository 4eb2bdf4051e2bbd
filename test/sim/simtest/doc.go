// Package simtest runs Go tests in a simulation. It builds the test's package once more with the overlay,
// and repeats each test in a process of that binary. Run simulates the body of one test, which controls the
// world. Each simulates all tests of a package, which need not know of it.
package simtest

// Package grant tracks what the service has granted to a session: holds, terms, claims, rounds and shares.
// Each grant has a context that ends before another session can get the same resource.
//
// A Session (session.go) owns a Table of grants (grant.go). This is the life of one:
//
//   - Granted: a Request waits for it (request.go), and is canceled if its caller leaves.
//     Session.Admit records it, and confirms it if the response was late (confirm.go).
//   - Renewed: the Keeper renews the lease and checks its grants (keeper.go). Only then does it extend the
//     session's Deadline (deadline.go), whose clocks also count a suspend (stamp.go, suspend.go).
//   - Used: the application's code runs in a Block (block.go), with a context derived from the grant's
//     (context.go). Code that outlasts its grant is reported, and may end the process (exit.go).
//   - Released: its context ends first, and then the service is told (release.go). The next request waits for that (queues.go).
//   - Lost: the deadline passes, a check fails, or a stream reports the loss (losses.go, presence*.go).
//     The client remembers leases that the service may still keep (lapsed.go), and gives up their grants when
//     the code under them has ended (abandon.go).
package grant

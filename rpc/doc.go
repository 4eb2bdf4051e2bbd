// Package rpc serves the public API, conclave.v1, over Connect, gRPC, gRPC-Web
// and plain HTTP with JSON, as well as health, metrics
// and version for operators.
//
// A handler does four things in this order:
//
//	validate   every field against its limit              validate*.go
//	translate  the request into a command or a query      package translate
//	           of the log, and the result back
//	propose    through Cluster, or query                   call.go
//	await      the end of the wait, if it was queued       await.go
//
// Package apierror translates every error for clients. Package edge wraps every call.
// Calls arrive one by one or, through package pipeline, many over a stream; both reach
// the same handlers.
//
// # Waits
//
// A call that waits is a subscription to its ticket on the node that the caller
// is connected to. The position in the wait queue belongs to the caller's session,
// not to the call: when the call ends early, because the caller went away or the node
// stops, the position stays, and the same request sent again (same request id)
// finds it and waits on (promise R4).
//
//	           granted
//	call ──┬──▶ propose ─────────────────────────────▶ response
//	       │       │ queued                        ▲
//	       │       ▼                               │ granted
//	       │    subscribe ─▶ ask the ticket ─▶ wait for its event
//	       │                    ▲                  │ lagging, reset
//	       │                    └──────────────────┘
//	       └── same request id again: the same ticket
//
// # Watches
//
// A watch of WatchService is a stream. WatchMany carries many: see package watch.
//
// # Drain
//
// Server.Drain ends streams and waits at once with reason SHUTTING_DOWN, so
// that clients move to another node. Short calls are served until the HTTP
// server stops.
//
// While Config.Condition is aside, the server does the same, and also rejects new calls
// except those in servedAside. It serves again when the condition ends.
package rpc

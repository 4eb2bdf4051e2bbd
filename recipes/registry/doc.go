// Package registry has service registration. docs/promises.md has the guarantees.
//
//	             update, register again
//	              ┌────────┐
//	              ▼        │
//	register ─▶ KNOWN (STARTING ⇄ SERVING ⇄ WARNING ⇄ DRAINING ⇄ DOWN)
//	              │
//	              └── deregister, or the session ends ──▶ gone
//
// The table Instance has one record for each instance, by service and ID. A service has no record of its own.
//
// # Invariants
//
//   - An instance belongs to one session, and goes in the commit that ends it, unless the session ends in steps. So no
//     caller is sent to a dead instance afterwards. Another session can take over the ID only if it names the owner as its
//     former session.
//   - Each visible change takes a revision and emits one event, and an update that changes nothing does neither. A watch
//     from the revision of a list therefore has no gap, and health reports do not wake watchers. Neither does a new text of a
//     check's error, which may differ each time.
//   - Only an administrator ends an administrator's drain. Otherwise the instance's next health report would.
package registry

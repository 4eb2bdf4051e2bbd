package conclave

// Expire ends a session as an outage does: the service still keeps its lease.
func Expire(s *Session) {
	s.lease.Expire()
	<-s.lease.Ctx.Done()
}

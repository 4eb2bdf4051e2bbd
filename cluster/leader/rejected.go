package leader

// Rejected returns the place of a command that was never queued. Its outcome is err.
func Rejected(err error) Place {
	rejected := newBatch()
	rejected.taken = true
	rejected.decide(nil, err)
	return Place{batch: rejected}
}

package launch

// Find is [Program.Path] for callers without a test, such as TestMain.
func (p Program) Find() (string, error) { return p.build(".") }

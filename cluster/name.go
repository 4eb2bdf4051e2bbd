package cluster

// NodeName returns the name of the node that a data directory belongs to, "" if it belongs to none.
func NodeName(dir string) (string, error) {
	id, err := loadIdentity(dir)
	if id == nil || err != nil {
		return "", err
	}
	return id.Name, nil
}

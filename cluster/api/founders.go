package api

// Founder is a founding member of a restored or converted cluster, and its peer URL.
type Founder struct {
	Name string `json:"name"`
	URL  string `json:"url"`
}

// Source describes what a founder has prepared.
type Source struct {
	// Digest is equal for equal data.
	Digest string `json:"digest"`
	// Label names the data in messages, such as "the backup of 2027-01-02 03:04:05 UTC".
	Label string `json:"label"`
	// Position orders the data of one origin: the greater one is newer.
	Position []uint64 `json:"position"`
	// Origin distinguishes clusters that begin with equal data: it is derived from the cluster
	// token, or is the ID of the etcd cluster.
	Origin uint64 `json:"origin"`
	// Converted reports whether the data is etcd's, and Restored whether it is a
	// backup, after which the former cluster may have continued.
	Converted bool `json:"converted,omitempty"`
	Restored  bool `json:"restored,omitempty"`
	// EnableAuth reports whether authentication is still to be enabled, with Plan.Secret.
	EnableAuth bool `json:"enable_auth,omitempty"`
	// Made is when the backup was made, in microseconds since 1970, or a time before.
	Made int64 `json:"made,omitempty"`
	// Members are sorted by name.
	Members    []Founder `json:"members"`
	DataShards []uint64  `json:"data_shards"`
	// Format is the command format of the program that prepared the data.
	Format uint32 `json:"format"`
}

// Names returns the names of the founders.
func (s Source) Names() []string {
	names := make([]string, len(s.Members))
	for i, m := range s.Members {
		names[i] = m.Name
	}
	return names
}

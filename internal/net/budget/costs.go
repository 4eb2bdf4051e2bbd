package budget

const (
	kib = 1 << 10
	mib = 1 << 20
)

// What a client's activities take in the process and in the kernel, in bytes. TestCosts in test/e2e/memory
// measures those that stay open.
const (
	// A connection that carries a pipeline, HTTP/1.1, HTTP/2, or gRPC for etcd's clients, and what TLS adds.
	PipelineBytes, HTTP1Bytes, HTTP2Bytes, GRPCBytes, TLSBytes = 20 * kib, 20 * kib, 38 * kib, 40 * kib, 24 * kib
	// CallBytes is for a call of a pipeline, and TaskBytes for one with a goroutine, such as a wait or a stream.
	CallBytes, TaskBytes = kib, 14 * kib
	// RequestBytes is for a request of HTTP, and GRPCCallBytes for a call of etcd's gRPC.
	RequestBytes, GRPCCallBytes = 30 * kib, 16 * kib
	// WatchBytes is for each watch of a stream that carries many.
	WatchBytes = kib
	// BackupBytes is for a backup, a snapshot or a restore.
	BackupBytes = 4 * mib
)

const (
	// freeResponse is the cost of a response, and FreeUpload the size of a request, that the costs above include.
	freeResponse, FreeUpload = 4 * kib, 16 * kib
	// lightResponse is the cost up to which a response does not wait behind larger ones.
	lightResponse = 256 * kib
	// entryBytes is what an entry of a list takes in memory beside its content.
	entryBytes = 400
)

// Response returns the cost of a response with so many bytes and entries. It is in memory as it was read, encoded,
// and in its envelope.
func Response(bytes, entries int) int { return 3*bytes + entries*entryBytes }

// Free reports whether a response of that cost needs no memory of its own.
func Free(cost int) bool { return cost <= freeResponse }

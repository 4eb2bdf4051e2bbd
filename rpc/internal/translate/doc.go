// Package translate puts messages of the public API in the terms of the log, and
// what replicas answer in the terms of the API. Requests have been validated before.
package translate

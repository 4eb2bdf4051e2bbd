package backup

import (
	"crypto/rand"
	"io"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/snapshot"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Redact writes the state of the system shard that save produces, without the key that signs tokens: its
// reader could act as any user. A random key takes its place, because earlier releases restore it as it is.
func Redact(out io.Writer, save func(io.Writer) error) error {
	return Pipe(save, func(in io.Reader) error {
		return transform(out, in, func(records *snapshot.Reader, w *snapshot.Writer) error {
			return drain(records, func(key, value []byte) error {
				if keys.TableOf(key) != keys.RightsRecord {
					return w.Add(key, value)
				}
				var rights storagev1.RightsRecord
				if rights.UnmarshalVT(value) != nil {
					return invalidRecord(key)
				}
				rand.Read(rights.TokenKey) // it never fails
				return addRecord(w, key, &rights)
			})
		})
	})
}

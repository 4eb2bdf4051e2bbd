package etcdsource

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/migrate"
)

// errorBox holds an error for several goroutines.
type errorBox struct {
	mu  sync.Mutex
	err error
}

func (b *errorBox) set(err error) {
	b.mu.Lock()
	b.err = err
	b.mu.Unlock()
}

func (b *errorBox) get() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}

// passing reports whether another attempt, perhaps at another member, may succeed.
func passing(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Aborted, codes.Internal:
		return true
	}
	return false
}

// notEnabled reports whether etcd refused a login because it has no authentication.
func notEnabled(err error) bool { return same(err, rpctypes.ErrGRPCAuthNotEnabled) }

// outdated reports whether a new token may help.
func (e *Etcd) outdated(err error) bool {
	return e.config.User != "" && (same(err, rpctypes.ErrGRPCInvalidAuthToken) || same(err, rpctypes.ErrGRPCAuthOldRevision) ||
		same(err, rpctypes.ErrGRPCUserEmpty))
}

// same compares by message, which stays the same between versions of etcd.
func same(err, known error) bool {
	return err != nil && strings.Contains(err.Error(), status.Convert(known).Message())
}

// forgotten turns etcd's error for a compacted revision into a CompactedError.
func (e *Etcd) forgotten(_ context.Context, err error, revision int64) error {
	if same(err, rpctypes.ErrGRPCCompacted) {
		return &migrate.CompactedError{Asked: revision}
	}
	return err
}

// explain turns an error into one that says what to do.
func (e *Etcd) explain(ctx context.Context, m *member, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	text := status.Convert(err).Message()
	switch {
	case same(err, rpctypes.ErrGRPCCompacted):
		return err // the caller knows the revision
	case same(err, rpctypes.ErrGRPCUserEmpty), same(err, rpctypes.ErrGRPCInvalidAuthToken):
		return fmt.Errorf("etcd at %s has authentication enabled; set --user NAME:PASSWORD to a user who may read all keys, such as root", m.endpoint)
	case same(err, rpctypes.ErrGRPCAuthFailed):
		return fmt.Errorf("etcd at %s rejected the user name %q or its password", m.endpoint, e.config.User)
	case same(err, rpctypes.ErrGRPCPermissionDenied):
		return fmt.Errorf("user %q lacks permission to read all keys and leases at %s; use root, or a user with that permission", e.config.User, m.endpoint)
	}
	if _, ok := status.FromError(err); !ok {
		return err // not from etcd
	}
	switch code := status.Code(err); {
	case code == codes.Unavailable && m.dialed.reason() != nil:
		return fmt.Errorf("cannot reach etcd at %s (%w); check --endpoints, and that etcd is running", e.names(), m.dialed.reason())
	case code == codes.Unavailable, code == codes.DeadlineExceeded, code == codes.Unimplemented, code == codes.Unknown:
		return fmt.Errorf("unexpected response from etcd at %s (%s); check --endpoints, the scheme (http or https) and the certificates", m.endpoint, brief(text))
	}
	return fmt.Errorf("etcd at %s: %s", m.endpoint, brief(text))
}

// names returns the endpoints for a message.
func (e *Etcd) names() string { return strings.Join(e.config.Endpoints, ", ") }

// brief removes what grpc puts around the cause.
func brief(text string) string {
	for _, before := range []string{"connection error: desc = ", "transport: ", "etcdserver: "} {
		if _, after, found := strings.Cut(text, before); found {
			text = after
		}
	}
	return strings.Trim(text, `"`)
}

// isCompacted reports whether an error is a CompactedError.
func isCompacted(err error) bool {
	var compacted *migrate.CompactedError
	return errors.As(err, &compacted)
}

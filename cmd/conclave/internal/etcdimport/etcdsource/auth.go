package etcdsource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/conclavehq/conclave/internal/etcd/boltfile"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
)

// Auth returns the users and roles. Only a snapshot has password hashes, so if there are users
// or roles, one is downloaded into a temporary file. For a user who is not root, the result is
// etcdauth.Withheld.
func (e *Etcd) Auth(ctx context.Context) (etcdauth.State, error) {
	denied := false
	listed, err := try(ctx, e, func(ctx context.Context, m *member) (int, error) {
		users, err := m.auth.UserList(ctx, &pb.AuthUserListRequest{})
		if denied = same(err, rpctypes.ErrGRPCPermissionDenied); denied {
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		roles, err := m.auth.RoleList(ctx, &pb.AuthRoleListRequest{})
		return len(users.GetUsers()) + len(roles.GetRoles()), err
	})
	switch {
	case err != nil:
		return etcdauth.State{}, err
	case denied:
		return etcdauth.Withheld(), nil
	case listed == 0:
		return etcdauth.State{}, nil
	}
	file, err := os.CreateTemp("", "conclave-import-")
	if err != nil {
		return etcdauth.State{}, err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	m := e.pick()
	if err := errors.Join(e.explain(ctx, m, e.download(ctx, m, file)), file.Close()); err != nil {
		return etcdauth.State{}, fmt.Errorf("cannot download the snapshot that contains etcd's users: %w", err)
	}
	auth, err := boltfile.ReadAuth(file.Name())
	if err == nil && auth.Empty() {
		return etcdauth.Withheld(), nil // a server that leaves users out of its snapshots
	}
	return auth, err
}

// download writes a snapshot of a member.
func (e *Etcd) download(ctx context.Context, m *member, out io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ctx, err := e.authorizedStream(ctx, m)
	if err != nil {
		return err
	}
	stream, err := pb.NewMaintenanceClient(m.conn).Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return err
	}
	for {
		res, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := out.Write(res.GetBlob()); err != nil {
			return err
		}
	}
}

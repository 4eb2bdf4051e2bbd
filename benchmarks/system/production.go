package system

import (
	"context"
)

// Production is a system with TLS on all ports and with authentication. The load comes from a user
// with one role.
type Production struct{ Secured }

// Ready enables authentication unless that is done, and writes as the user.
func (p Production) Ready(ctx context.Context, endpoint string) error {
	err := putReady(ctx, p, endpoint)
	access, accessErr := p.access("")
	if accessErr != nil {
		return accessErr
	}
	admin, dialErr := access.dialEtcd(withHTTPS([]string{endpoint}))
	if dialErr != nil {
		return dialErr
	}
	defer admin.Close()
	// Once authentication is enabled, the certificate's user may not list users.
	if users, listErr := admin.c.UserList(ctx); listErr != nil || len(users.Users) > 0 {
		return err
	}
	if err := enableUsers(admin, 1); err != nil {
		return err
	}
	return putReady(ctx, p, endpoint)
}

// Dial makes a client that has a certificate and logs in.
func (p Production) Dial(ctx context.Context, endpoints []string) (Client, error) {
	access, err := p.access(loadUser)
	if err != nil {
		return nil, err
	}
	return access.dial(ctx, p.System, withHTTPS(endpoints))
}

func (p Production) access(user string) (a access, err error) {
	if user != "" {
		a.user, a.password = user, password
	}
	a.tls, err = p.clientTLS()
	return a, err
}

package conclave

import (
	"log/slog"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// maxRefreshPause is the longest pause between failed background logins with an ID token.
const maxRefreshPause = 30 * time.Second

// newIdentity returns the credentials in an ID token file.
func newIdentity(path string) *credentials {
	u := newPassword("", "")
	u.idTokenFile = path
	return u
}

// isIdentity reports whether the client logs in with an ID token. u may be nil.
func (u *credentials) isIdentity() bool { return u != nil && u.idTokenFile != "" }

func (u *credentials) request() (*conclavev1.LoginRequest, error) {
	if !u.isIdentity() {
		return &conclavev1.LoginRequest{Name: u.name, Password: u.password}, nil
	}
	token, err := fileutil.ReadToken(u.idTokenFile)
	if err != nil {
		return nil, fault.New(fault.Unauthenticated, "cannot read the ID token: "+err.Error())
	}
	return &conclavev1.LoginRequest{IdToken: token}, nil
}

// refreshIdentity logs in at one endpoint after another until it succeeds. It also retries a rejection,
// because the file may get a new token.
func (c *caller) refreshIdentity(lifetime time.Duration) {
	log, level, logins := c.warnings, slog.LevelWarn, c.user.count()
	for next := int(c.endpoints.current.Load()); ; next++ {
		err := c.logIn(c.ctx, c.endpoints.nodes[next%len(c.endpoints.nodes)], c.requestTimeout, logins)
		if err == nil || c.ctx.Err() != nil {
			return
		}
		log.Log(c.ctx, level, "conclave: cannot renew the login; retrying, and using the current one until it expires", "error", err)
		log, level = c.log, slog.LevelDebug
		if !pause.For(c.ctx, min(max(lifetime/20, minRefresh), maxRefreshPause)) {
			return
		}
	}
}

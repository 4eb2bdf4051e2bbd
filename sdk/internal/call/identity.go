package call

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

// NewIdentity returns the credentials in an ID token file.
func NewIdentity(path string) *Credentials {
	u := NewPassword("", "")
	u.idTokenFile = path
	return u
}

// IsIdentity reports whether the client logs in with an ID token. u may be nil.
func (u *Credentials) IsIdentity() bool { return u != nil && u.idTokenFile != "" }

func (u *Credentials) request(errs fault.Builder) (*conclavev1.LoginRequest, error) {
	if !u.IsIdentity() {
		return &conclavev1.LoginRequest{Name: u.Name, Password: u.Password}, nil
	}
	token, err := fileutil.ReadToken(u.idTokenFile)
	if err != nil {
		return nil, errs.New(fault.Unauthenticated, "cannot read the ID token: "+err.Error())
	}
	return &conclavev1.LoginRequest{IdToken: token}, nil
}

// refreshIdentity logs in at one endpoint after another until it succeeds. It also retries a rejection,
// because the file may get a new token.
func (c *Client) refreshIdentity(lifetime time.Duration) {
	log, level, logins := c.Warnings, slog.LevelWarn, c.User.Count()
	for next := int(c.Endpoints.Current.Load()); ; next++ {
		err := c.LogIn(c.Ctx, c.Endpoints.Nodes[next%len(c.Endpoints.Nodes)], c.RequestTimeout, logins)
		if err == nil || c.Ctx.Err() != nil {
			return
		}
		log.Log(c.Ctx, level, "conclave: cannot renew the login; retrying, and using the current one until it expires", "error", err)
		log, level = c.Log, slog.LevelDebug
		if !pause.For(c.Ctx, min(max(lifetime/20, minRefresh), maxRefreshPause)) {
			return
		}
	}
}

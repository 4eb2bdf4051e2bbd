package conclave

import (
	"log/slog"
	"path/filepath"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// maxRefreshPause is the longest pause between failed background logins with an ID token.
const maxRefreshPause = 30 * time.Second

// WithIDTokenFile makes the client log in with the OIDC ID token in a file, such as a projected
// service-account token. Each login reads the file again. After half of a login's lifetime, the client
// logs in again in the background, and keeps the old login while that fails. It cannot be combined with
// WithUser.
func WithIDTokenFile(path string) Option {
	return optionFunc(func(cfg *config) { cfg.idTokenFile = &path })
}

// resolveIdentity turns an ID token file into credentials. It runs after all options.
func (cfg *config) resolveIdentity() error {
	switch {
	case cfg.idTokenFile == nil:
		return nil
	case cfg.user != nil:
		return fault.Invalidf("WithUser and WithIDTokenFile cannot both be set")
	case *cfg.idTokenFile == "":
		return fault.Invalidf("WithIDTokenFile requires the path of a file")
	}
	path, err := filepath.Abs(*cfg.idTokenFile) // the application may change its directory
	if err != nil {
		return fault.Invalidf("WithIDTokenFile: %v", err)
	}
	WithUser("", "").apply(cfg)
	cfg.user.idTokenFile = path
	return nil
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
func (c *Client) refreshIdentity(lifetime time.Duration) {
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

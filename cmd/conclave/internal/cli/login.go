package cli

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/pflag"

	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	userVariable     = "CONCLAVE_USER"
	passwordVariable = "CONCLAVE_PASSWORD"
	idTokenVariable  = "CONCLAVE_ID_TOKEN_FILE"
)

// login holds --user, --password and --id-token-file.
type login struct {
	user        string // NAME or NAME:PASSWORD
	password    string
	idTokenFile string
	flags       *pflag.FlagSet
}

func (l *login) define(set *pflag.FlagSet) {
	l.flags = set
	set.StringVar(&l.user, "user", os.Getenv(userVariable), "NAME or NAME:PASSWORD to authenticate as; prompts for a missing password (CONCLAVE_USER)")
	user := set.Lookup("user")
	user.DefValue, _, _ = strings.Cut(user.DefValue, ":") // the help shows it
	set.StringVar(&l.password, "password", "", "password for --user (CONCLAVE_PASSWORD)")
	set.StringVar(&l.idTokenFile, "id-token-file", os.Getenv(idTokenVariable), "file with an OIDC ID token to log in with, instead of --user (CONCLAVE_ID_TOKEN_FILE)")
}

// name returns the name of the user, "" if there is none.
func (l *login) name() string {
	name, _, _ := strings.Cut(l.user, ":")
	return name
}

// option returns the client's option for the user, nil if there is none. It asks for the
// password if it is needed.
func (l *login) option(ctx context.Context) (conclave.Option, error) {
	if err := l.choose(); err != nil {
		return nil, err
	}
	if l.user == "" && l.password != "" {
		return nil, UsageErrorf("--password needs --user")
	}
	if l.idTokenFile != "" {
		var err error
		l.idTokenFile, err = filepath.Abs(l.idTokenFile) // a child may change its directory
		return conclave.WithIDTokenFile(l.idTokenFile), err
	}
	if l.user == "" {
		return nil, nil
	}
	if name, password, given := strings.Cut(l.user, ":"); given {
		l.user, l.password = name, password
	}
	if l.password == "" {
		l.password = os.Getenv(passwordVariable)
	}
	if l.password == "" {
		var err error
		if l.password, err = askPassword(ctx, "Password for "+l.user+": "); ctx.Err() != nil {
			return nil, ctx.Err()
		} else if err != nil {
			return nil, UsageErrorf("--user %s: cannot prompt for the password without a terminal; set %s", l.user, passwordVariable)
		}
	}
	return conclave.WithUser(l.user, l.password), nil
}

// choose leaves either a user or an ID token file. A flag overrides the other one's environment variable.
func (l *login) choose() error {
	userFlag := l.flags.Changed("user") || l.user != os.Getenv(userVariable) // --to-user sets it too
	switch fileFlag := l.flags.Changed("id-token-file"); {
	case l.user == "" || l.idTokenFile == "":
	case userFlag == fileFlag:
		return UsageErrorf("--user (%s) and --id-token-file (%s) cannot both be set", userVariable, idTokenVariable)
	case userFlag:
		l.idTokenFile = ""
	default:
		l.user = ""
	}
	return nil
}

// variables returns the environment variables that pass the credentials to a child process.
func (l *login) variables() []string {
	if l.user == "" && l.idTokenFile == "" && !l.flags.Changed("user") && !l.flags.Changed("id-token-file") {
		return nil
	}
	return []string{userVariable + "=" + l.user, passwordVariable + "=" + l.password, idTokenVariable + "=" + l.idTokenFile}
}

// Actor returns actor, or USER@HOST if it is empty.
func Actor(actor string) string {
	if actor != "" {
		return actor
	}
	u, err := user.Current()
	if err != nil {
		return ""
	}
	if host, err := os.Hostname(); err == nil {
		return u.Username + "@" + host
	}
	return u.Username
}

// clientLogger discards the client's log, except that it reports the first rejection of an ID token in the
// background. A wrapper would otherwise lose its session hours later, without the cause.
func (a *App) clientLogger() *slog.Logger {
	if a.login.idTokenFile == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(&loginWarning{Handler: slog.DiscardHandler, app: a})
}

type loginWarning struct {
	slog.Handler
	app  *App
	once sync.Once
}

// Enabled implements slog.Handler.
func (*loginWarning) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

// Handle implements slog.Handler.
func (w *loginWarning) Handle(_ context.Context, record slog.Record) error {
	for attr := range record.Attrs {
		if err, ok := attr.Value.Any().(error); ok && errors.Is(err, conclave.ErrUnauthenticated) {
			w.once.Do(func() { w.app.Warnf("cannot renew the login: %v", err) })
		}
	}
	return nil
}

package cli

import (
	"context"
	"os"
	"os/user"
	"strings"

	"github.com/spf13/pflag"

	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	userVariable     = "CONCLAVE_USER"
	passwordVariable = "CONCLAVE_PASSWORD"
)

// login holds --user and --password.
type login struct {
	user     string // NAME or NAME:PASSWORD
	password string
}

func (l *login) define(set *pflag.FlagSet) {
	set.StringVar(&l.user, "user", os.Getenv(userVariable), "NAME or NAME:PASSWORD to authenticate as; prompts for a missing password (CONCLAVE_USER)")
	user := set.Lookup("user")
	user.DefValue, _, _ = strings.Cut(user.DefValue, ":") // the help shows it
	set.StringVar(&l.password, "password", "", "password for --user (CONCLAVE_PASSWORD)")
}

// name returns the name of the user, "" if there is none.
func (l *login) name() string {
	name, _, _ := strings.Cut(l.user, ":")
	return name
}

// option returns the client's option for the user, nil if there is none. It asks for the
// password if it is needed.
func (l *login) option(ctx context.Context) (conclave.Option, error) {
	if l.user == "" && l.password != "" {
		return nil, UsageErrorf("--password needs --user")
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

// variables returns the environment variables that pass the credentials to a child process.
func (l *login) variables() []string {
	if l.user == "" {
		return nil
	}
	return []string{userVariable + "=" + l.user, passwordVariable + "=" + l.password}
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

package config

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/text/lazy"
)

const maxIssuers = 16

// issuerName has no colon, so that a user's name has only one possible issuer.
var issuerName = lazy.Regexp(`^[a-z0-9][a-z0-9._-]{0,31}$`)

// Issuer is an OIDC issuer whose ID tokens a node accepts.
type Issuer struct {
	// Name is the prefix of its users, which are named NAME:SUBJECT.
	Name     string
	Audience string
	// URL is the claim iss. If it is empty, that of the token in TokenFile applies.
	URL string
	// KeysURL replaces discovery. It alone gets the token in TokenFile.
	KeysURL           string
	CAFile, TokenFile string
}

// Issuers parses AuthIssuers.
func (a *Auth) Issuers() ([]Issuer, error) {
	var all []Issuer
	for _, option := range URLs(a.AuthIssuers) {
		key, value, _ := strings.Cut(option, "=")
		if key == "name" {
			all = append(all, Issuer{})
		}
		if len(all) == 0 {
			return nil, errors.New("--auth-issuers must begin with name=, as in name=ci,audience=conclave,url=https://issuer.example.com")
		}
		last := &all[len(all)-1]
		field := map[string]*string{
			"name": &last.Name, "audience": &last.Audience, "url": &last.URL,
			"jwks-url": &last.KeysURL, "ca-file": &last.CAFile, "token-file": &last.TokenFile,
		}[key]
		switch {
		case field == nil || value == "":
			return nil, fmt.Errorf("--auth-issuers: %q is not KEY=VALUE with one of the keys name, audience, url, jwks-url, ca-file, token-file", option)
		case *field != "":
			return nil, fmt.Errorf("--auth-issuers: issuer %q sets %s twice; begin each issuer with name=", last.Name, key)
		}
		*field = value
	}
	if len(all) > maxIssuers {
		return nil, fmt.Errorf("--auth-issuers lists %d issuers, and the limit is %d", len(all), maxIssuers)
	}
	for i, issuer := range all {
		if err := issuer.check(all[:i]); err != nil {
			return nil, fmt.Errorf("--auth-issuers: issuer %q: %w", issuer.Name, err)
		}
	}
	return all, nil
}

func (i Issuer) check(earlier []Issuer) error {
	switch {
	case !issuerName().MatchString(i.Name) || i.Name == "root":
		return errors.New("name must be 1 to 32 lowercase letters, digits, dots, hyphens or underscores, and not root")
	case slices.ContainsFunc(earlier, func(other Issuer) bool { return other.Name == i.Name }):
		return errors.New("another issuer has the same name")
	case i.Audience == "":
		return errors.New("audience is required: choose a value that only this cluster uses")
	case i.TokenFile != "" && i.KeysURL == "":
		return errors.New("token-file requires jwks-url, the only URL that the token is sent to")
	case i.URL == "" && i.TokenFile == "":
		return errors.New("set url, or both jwks-url and token-file")
	case i.URL != "" && !IsHTTPS(i.URL):
		return errors.New("url must be an https URL without credentials")
	case i.KeysURL != "" && !IsHTTPS(i.KeysURL):
		return errors.New("jwks-url must be an https URL without credentials")
	}
	return nil
}

// IsHTTPS reports whether text is an https URL with a host, and without credentials.
func IsHTTPS(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Scheme == "https" && u.Hostname() != "" && u.User == nil
}

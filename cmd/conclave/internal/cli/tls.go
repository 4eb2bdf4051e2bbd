package cli

import (
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/internal/security/secure"
	conclave "github.com/conclavehq/conclave/sdk"
)

// tlsFlags are the TLS flags of etcdctl.
type tlsFlags struct {
	files secure.Files
	// skipVerify and plain have the values of flags and variables as text, "" if not set.
	skipVerify, plain optionalBool
}

const (
	caVariable     = "CONCLAVE_CACERT"
	certVariable   = "CONCLAVE_CERT"
	keyVariable    = "CONCLAVE_KEY"
	verifyVariable = "CONCLAVE_INSECURE_SKIP_TLS_VERIFY"
	plainVariable  = "CONCLAVE_INSECURE_TRANSPORT"
)

func (f *tlsFlags) define(set *pflag.FlagSet) {
	set.StringVar(&f.files.CA, "cacert", os.Getenv(caVariable), "CA file for verifying the nodes, instead of the system's CAs (CONCLAVE_CACERT)")
	set.StringVar(&f.files.Cert, "cert", os.Getenv(certVariable), "client certificate for mTLS (CONCLAVE_CERT)")
	set.StringVar(&f.files.Key, "key", os.Getenv(keyVariable), "private key for --cert (CONCLAVE_KEY)")
	f.skipVerify.text, f.plain.text = os.Getenv(verifyVariable), os.Getenv(plainVariable)
	set.Var(&f.skipVerify, "insecure-skip-tls-verify", "do not verify the nodes' certificates; for tests only (CONCLAVE_INSECURE_SKIP_TLS_VERIFY)")
	set.Var(&f.plain, "insecure-transport", "set to false to use https for endpoints without a scheme (CONCLAVE_INSECURE_TRANSPORT)")
	set.Lookup("insecure-skip-tls-verify").NoOptDefVal = "true"
	set.Lookup("insecure-transport").NoOptDefVal = "true"
}

// optionalBool is a boolean flag that distinguishes unset from false.
type optionalBool struct{ text string }

func (b *optionalBool) String() string { return b.text }

func (b *optionalBool) Type() string { return "bool" }

// Set implements pflag.Value.
func (b *optionalBool) Set(text string) error {
	value, err := strconv.ParseBool(text)
	b.text = strconv.FormatBool(value)
	return err
}

// is reports whether the switch is set to a value.
func (b *optionalBool) is(value bool) bool {
	set, err := strconv.ParseBool(b.text)
	return err == nil && set == value
}

// wanted returns the flag that asks for TLS, "" if none does.
func (f *tlsFlags) wanted() string {
	switch {
	case f.files.CA != "":
		return "--cacert"
	case f.files.Cert != "" || f.files.Key != "":
		return "--cert"
	case f.skipVerify.is(true):
		return "--insecure-skip-tls-verify"
	case f.plain.is(false):
		return "--insecure-transport=false"
	}
	return ""
}

// secure returns the option for the flags, and the endpoints to use with it.
func (f *tlsFlags) secure(endpoints []string) (conclave.Option, []string, error) {
	for _, variable := range []struct{ name, text string }{{verifyVariable, f.skipVerify.text}, {plainVariable, f.plain.text}} {
		if _, err := strconv.ParseBool(variable.text); variable.text != "" && err != nil {
			return nil, nil, UsageErrorf("%s %q: must be true or false", variable.name, variable.text)
		}
	}
	flag := f.wanted()
	switch {
	case flag == "":
		return nil, endpoints, nil
	case f.plain.is(true):
		return nil, nil, UsageErrorf("--insecure-transport and %s cannot both be set", flag)
	case slices.Equal(endpoints, []string{defaultEndpoint}):
		endpoints = []string{strings.Replace(defaultEndpoint, "http://", "https://", 1)}
	}
	endpoints = slices.Clone(endpoints)
	for i, endpoint := range endpoints {
		if endpoint = strings.TrimSpace(endpoint); endpoint != "" && !strings.Contains(endpoint, "://") {
			endpoints[i] = "https://" + endpoint
		}
		if strings.HasPrefix(strings.ToLower(endpoint), "http://") {
			return nil, nil, UsageErrorf("%s requires https:// endpoints, not %s", flag, endpoint)
		}
	}
	cfg, err := secure.ForClient(f.files, secure.Files{CA: "--cacert", Cert: "--cert", Key: "--key"})
	if err != nil {
		return nil, nil, AsUsage(err)
	}
	if !f.skipVerify.is(true) && secure.Reloadable(f.files.CA) {
		return conclave.WithTLSFiles(f.files.CA, f.files.Cert, f.files.Key), endpoints, nil // follows a change of CA
	}
	cfg.InsecureSkipVerify = f.skipVerify.is(true)
	return conclave.WithTLS(cfg), endpoints, nil
}

// environment returns the environment variables that pass the TLS flags to a child process.
func (f *tlsFlags) environment() []string {
	var env []string
	for _, variable := range []struct{ name, value string }{
		{caVariable, f.files.CA}, {certVariable, f.files.Cert}, {keyVariable, f.files.Key},
		{verifyVariable, f.skipVerify.text}, {plainVariable, f.plain.text},
	} {
		if variable.value != "" || os.Getenv(variable.name) != "" {
			env = append(env, variable.name+"="+variable.value)
		}
	}
	return env
}

package cli

import (
	"cmp"
	"io"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
)

// DefineFlags adds the global flags to the root command and validates them before any command runs.
// Environment variables provide their defaults.
func (a *App) DefineFlags(root *cobra.Command) {
	set := root.PersistentFlags()
	endpoints := []string{defaultEndpoint}
	if given := os.Getenv("CONCLAVE_ENDPOINTS"); given != "" {
		endpoints = strings.Split(given, ",")
	}
	set.StringSliceVar(&a.endpoints, "endpoints", endpoints, "nodes to connect to (CONCLAVE_ENDPOINTS)")
	a.tls.define(set)
	a.login.define(set)
	set.StringVarP(&a.namespace, "namespace", "n", os.Getenv("CONCLAVE_NAMESPACE"), "namespace to use instead of default (CONCLAVE_NAMESPACE)")
	set.StringVarP(&a.format, "write-out", "w", output.Simple, "output format: simple, json or table")
	set.DurationVar(&a.timeout, "timeout", 5*time.Second, "request timeout, including retries but not waits; 0 for no limit")
	set.DurationVar(&a.dialTimeout, "dial-timeout", 2*time.Second, "timeout for connecting to a node")
	CompleteFlag(root, "write-out", output.Simple, output.JSON, output.Table)
	root.PersistentPreRunE = a.check
}

// check validates the global flags before a command runs.
func (a *App) check(cmd *cobra.Command, _ []string) error {
	log.SetOutput(io.Discard) // Go's HTTP client logs there
	if !slices.Contains([]string{output.Simple, output.JSON, output.Table}, a.format) {
		return UsageErrorf("--write-out %q: must be simple, json or table", a.format)
	}
	if flag := cmd.Root().PersistentFlags().Lookup("namespace"); flag.Changed && a.namespace == "" { // probably an unset variable
		return UsageErrorf("--namespace is empty; give a name, such as default")
	}
	if a.timeout < 0 {
		return UsageErrorf("--timeout %s: must be 0 (no limit) or more", a.timeout)
	}
	if a.dialTimeout <= 0 {
		return UsageErrorf("--dial-timeout %s: must be above 0", a.dialTimeout)
	}
	return textFlags(cmd)
}

// DefineTargetFlags adds --to and its TLS and user flags, for a command whose --endpoints, --user
// and TLS flags describe another system. The command must call use before it connects.
func (a *App) DefineTargetFlags(cmd *cobra.Command) (use func()) {
	set := cmd.Flags()
	to := set.StringSlice("to", []string{defaultEndpoint}, "Conclave nodes to copy to (CONCLAVE_ENDPOINTS)")
	set.StringVar(&a.tls.files.CA, "to-cacert", a.tls.files.CA, "CA file for verifying the nodes in --to (CONCLAVE_CACERT)")
	set.StringVar(&a.tls.files.Cert, "to-cert", a.tls.files.Cert, "client certificate for the nodes in --to (CONCLAVE_CERT)")
	set.StringVar(&a.tls.files.Key, "to-key", a.tls.files.Key, "private key for --to-cert (CONCLAVE_KEY)")
	set.StringVar(&a.login.user, "to-user", a.login.user, "user for the nodes in --to: NAME or NAME:PASSWORD (CONCLAVE_USER)")
	return func() {
		if a.toFlag = true; set.Changed("to") {
			a.endpoints = *to
		}
	}
}

// endpointsFlag returns the flag that sets a.endpoints.
func (a *App) endpointsFlag() string {
	if a.toFlag {
		return "--to"
	}
	return "--endpoints"
}

// Endpoints returns the endpoints of the cluster.
func (a *App) Endpoints() []string { return slices.Clone(a.endpoints) }

// Namespace returns the value of --namespace, which may be empty.
func (a *App) Namespace() string { return a.namespace }

// NamespaceName returns the name of the namespace in use, without the ID of an address.
func (a *App) NamespaceName() string {
	name, _, _ := strings.Cut(cmp.Or(a.namespace, "default"), "@")
	return name
}

// namespaceAddress returns --namespace as NAME@ID once the client has resolved it. The default namespace
// cannot be deleted, so it stays as it was given.
func (a *App) namespaceAddress() string {
	if a.client == nil || !strings.Contains(a.client.NamespaceAddress(), "@") {
		return a.namespace
	}
	return a.client.NamespaceAddress()
}

// InheritsNamespace reports whether CONCLAVE_NAMESPACE selects the namespace in use, even if
// --namespace names it differently.
func (a *App) InheritsNamespace() bool {
	inherited := os.Getenv("CONCLAVE_NAMESPACE")
	return inherited == a.namespace || inherited == a.namespaceAddress()
}

// Format returns the value of --write-out.
func (a *App) Format() string { return a.format }

// Timeout returns the value of --timeout. Zero means no limit.
func (a *App) Timeout() time.Duration { return a.timeout }

// DefaultToNoTimeout removes the limit of --timeout, unless that flag was given. It is for a request about the grant
// of an enclosing wrapper, which stops this process at a loss.
func (a *App) DefaultToNoTimeout(cmd *cobra.Command) {
	if !cmd.Flags().Changed("timeout") {
		a.timeout = 0
	}
}

// DialTimeout returns the value of --dial-timeout.
func (a *App) DialTimeout() time.Duration { return a.dialTimeout }

// UserName returns the name in --user, or "" if it is not set.
func (a *App) UserName() string { return a.login.name() }

// HasClientCert reports whether a client certificate is configured.
func (a *App) HasClientCert() bool { return a.tls.files.Cert != "" }

// Environment returns the environment variables that make a nested conclave use the same cluster,
// namespace and credentials. Call it after a request in the namespace: it then passes the address, so
// that a child's guards and receipts cannot reach a recreated namespace.
func (a *App) Environment() []string {
	env := append(a.tls.environment(), "CONCLAVE_ENDPOINTS="+strings.Join(a.endpoints, ","))
	if a.namespace != "" || os.Getenv("CONCLAVE_NAMESPACE") != "" {
		env = append(env, "CONCLAVE_NAMESPACE="+a.namespaceAddress())
	}
	env = append(env, a.login.variables()...)
	return env
}

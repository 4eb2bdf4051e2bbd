package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/internal/text/lazy"
)

const (
	// EnvPrefix is the prefix of every variable: --data-dir is CONCLAVE_DATA_DIR.
	EnvPrefix = "CONCLAVE_"
	// etcdPrefix is the prefix of etcd's variables, which count where there is neither the
	// flag nor a variable of Conclave's.
	etcdPrefix = "ETCD_"
	// imagePrefix is how the image of Bitnami spells a key of etcd's file as a variable.
	imagePrefix = "ETCD_CFG_"
)

var (
	// clientVariables belong to the client commands and to the commands that these run,
	// which may include a server.
	clientVariables = lazy.Regexp(`^CONCLAVE_(ENDPOINTS|NAMESPACE|TEST_BINARY|USER|PASSWORD|ID_TOKEN_FILE|TOKEN|TERM|LOCK|ELECTION|` +
		`CACERT|CERT|KEY|INSECURE_SKIP_TLS_VERIFY|INSECURE_TRANSPORT|QUEUE|JOB_ID|RECEIPT|ATTEMPT|SERVICE|INSTANCE|WATCH_(EVENT|KEY|KEY_BASE64|VALUE|REVISION)|` +
		`HOLDS|SLOT|LANE|GROUP|HEADERS|HEADER_.*|BARRIER|ROUND|PARTITIONS|PARTITION_TOKENS)$`)
	// serviceVariables are set by Kubernetes in each pod beside a service whose name begins
	// with conclave or etcd.
	serviceVariables = lazy.Regexp(`^(CONCLAVE|ETCD)_([A-Z0-9_]+_)?(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT(_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$`)
	// imageVariables are settings of images of etcd and of their scripts, not of the server.
	imageVariables = lazy.Regexp(`^ETCD_(VERSION|UNSUPPORTED_ARCH|ON_K8S|CLUSTER_DOMAIN|DISASTER_RECOVERY|INIT_SNAPSHOT.*|SNAPSHOT_HISTORY_LIMIT|` +
		`PREUPGRADE_START_DELAY|EXTRA_AUTH_FLAGS|CONF_FILE|[A-Z_]+_DIR|DAEMON_.*|START_FROM_SNAPSHOT)$`)
)

// readVariables takes the settings that environ has.
func (g *given) readVariables(flags *pflag.FlagSet, environ []string) error {
	if err := refuseImage(environ); err != nil {
		return err
	}
	var taken, hidden, unknown []string
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, etcdPrefix) || value == "" {
			continue
		}
		flag := flagOf(name, imagePrefix)
		if flag == "" {
			flag = flagOf(name, etcdPrefix)
		}
		f := flags.Lookup(flag)
		switch {
		case f == nil && !imageVariables().MatchString(name) && !serviceVariables().MatchString(name):
			unknown = append(unknown, name)
		case f == nil || flag == "config-file":
		case f.Changed || lookup(environ, variable(f.Name)) != "":
			hidden = append(hidden, name)
		default:
			g.values[f.Name] = value
			taken = append(taken, name)
		}
	}
	g.tell("settings are taken from %s", taken)
	g.tell("a flag or a CONCLAVE_ environment variable overrides %s", hidden)
	g.tell("ignoring %s: no such etcd setting", unknown)

	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, EnvPrefix) || clientVariables().MatchString(name) {
			continue
		}
		f := flags.Lookup(flagOf(name, EnvPrefix))
		if f == nil && serviceVariables().MatchString(name) {
			continue
		}
		if f == nil {
			return fmt.Errorf("environment variable %s: unknown flag --%s", name, flagOf(name, EnvPrefix))
		}
		g.values[f.Name] = value
	}
	return nil
}

// refuseImage refuses what an image of etcd does before it starts the server, if leaving it
// out would open the keys or hide them.
func refuseImage(environ []string) error {
	switch {
	case lookup(environ, "ETCD_ROOT_PASSWORD") != "" || lookup(environ, "ETCD_ROOT_PASSWORD_FILE") != "":
		return errors.New("ETCD_ROOT_PASSWORD is not supported, because it is a feature of an etcd image: unset it, start the node, and run `conclave user add root` and `conclave auth enable`")
	case lookup(environ, "ETCD_START_FROM_SNAPSHOT") == "yes":
		return errors.New("ETCD_START_FROM_SNAPSHOT is not supported, because it is a feature of an etcd image: unset it, and use `conclave snapshot restore`")
	}
	return nil
}

// tell adds a line about variables. Their values may be secret.
func (g *given) tell(format string, names []string) {
	if len(names) > 0 {
		slices.Sort(names)
		g.notes = append(g.notes, fmt.Sprintf(format, strings.Join(names, ", ")))
	}
}

// flagOf returns the flag for a variable, "" if it does not begin with the prefix.
func flagOf(variable, prefix string) string {
	name, found := strings.CutPrefix(variable, prefix)
	if !found {
		return ""
	}
	return strings.ReplaceAll(strings.ToLower(name), "_", "-")
}

func variable(flag string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

func lookup(environ []string, name string) string {
	for _, entry := range environ {
		if key, value, _ := strings.Cut(entry, "="); key == name {
			return value
		}
	}
	return ""
}

package node

import (
	"errors"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/security/openports"
)

// How long a node waits for former peers before it founds a cluster alone. They probe it twice a
// second, and a probe of a host that was down takes another second to time out.
const (
	localFoundingDelay  = 600 * time.Millisecond
	remoteFoundingDelay = 1500 * time.Millisecond
)

// setBootstrap sets what protects a node that starts with an empty directory or another token.
func setBootstrap(cfg *cluster.Config, opts Options) {
	settings := &opts.Settings
	switch {
	case config.Remote(cfg.AdvertisePeerURL):
		cfg.FoundingDelay = remoteFoundingDelay
	case opts.PeerListener == nil && (settings.AsEtcd || cfg.Secure != nil): // a development node starts at once
		cfg.FoundingDelay = localFoundingDelay
	}
	cfg.TokenChanged = func(stored string) error {
		if settings.TLS.PeerAutoTLS && defaultToken(settings.InitialClusterToken) && !defaultToken(stored) {
			return errors.New("--peer-auto-tls derives its key from --initial-cluster-token, " +
				"and this cluster uses a custom token: pass it at every start")
		}
		return nil
	}
}

// defaultToken reports whether a cluster token is the default of either mode, and so is no secret.
func defaultToken(token string) bool {
	return token == config.Default().InitialClusterToken || token == config.EtcdDefault().InitialClusterToken
}

// secretToken reports whether a cluster token may be a secret. Most are labels, often the default with a suffix.
func secretToken(token string) bool {
	for _, known := range []string{config.Default().InitialClusterToken, config.EtcdDefault().InitialClusterToken} {
		token = strings.Replace(token, known, "", 1)
	}
	unexpanded := strings.Contains(token, "${") || strings.Contains(token, "$(")
	return len(token) >= openports.ShortestToken && !unexpanded
}

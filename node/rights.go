package node

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/security/oidc"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/rpc/auth"
)

// rightsOf puts the rights between a node's APIs and its cluster.
type rightsOf struct {
	*auth.Guard
	cfg   auth.Config
	audit *os.File // nil without an audit log
	end   context.CancelFunc
	// certificates reports whether clients need one.
	certificates bool
}

// open reads the settings and the files that they name.
func (g *rightsOf) open(opts Options) error {
	settings := &opts.Settings.Auth
	g.cfg = auth.Config{
		TokenTTL: time.Duration(settings.AuthTokenTTL) * time.Second, BcryptCost: settings.BcryptCost, Log: opts.Log,
		Required: settings.AuthRequired,
	}
	issuers, err := settings.Issuers()
	if err != nil {
		return err
	}
	if g.cfg.Issuers, err = oidc.New(issuers, opts.Log); err != nil {
		return fmt.Errorf("--auth-issuers: %w", err)
	}
	tokens, err := settings.JWT()
	if err != nil {
		return err
	}
	if tokens != nil {
		if warning := secure.ExposedKey("--auth-token priv-key", tokens.PrivateKey); warning != "" {
			opts.Log.Warn().Msg(warning)
		}
		if g.cfg.JWTs, err = auth.NewJWTs(tokens); err != nil {
			return fmt.Errorf("--auth-token: %w", err)
		}
	}
	return g.openAudit(opts.Settings.AuditLog, opts.Log)
}

// openAudit opens the audit log, if there is to be one.
func (g *rightsOf) openAudit(path string, log zerolog.Logger) error {
	if path == "" {
		return nil
	}
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("--audit-log: %w", err)
	}
	rarely := log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Minute})
	g.audit, g.cfg.Audit = file, auth.NewAudit(&logQueue{
		out: file,
		report: func(lines int) {
			log.Error().Int("lines", lines).Msg("lines of the audit log were dropped, because its file did not accept them")
		},
		failed: func(cause error) { rarely.Error().Err(cause).Msg("cannot write to the audit log") },
	})
	return nil
}

// follow keeps the rights up to date until close.
func (n *Node) follow(opts Options, dir string, peers *secure.Port) {
	n.rights.cfg.IgnoreCertificates = opts.Settings.AsEtcd && !opts.Settings.TLS.ClientCertAuth && !opts.Settings.TLS.ClientCertOptional
	n.rights.cfg.IsPeer = func(cert *x509.Certificate) bool { return peers.IsPeer(cert, n.peerHosts) }
	n.rights.certificates = needsCertificates(&opts.Settings)
	n.rights.cfg.OpenPorts, n.rights.cfg.OnlyAuthenticated = n.open.OpenPorts, n.open.needsAuthentication()
	n.rights.cfg.Time = n.cluster.TimeRange
	n.rights.Guard = auth.NewGuard(n.cluster, n.rights.cfg)
	following, end := context.WithCancel(context.Background())
	n.rights.end = end
	n.serving.Go(func() { n.rights.Follow(following) })
	n.serving.Go(func() { n.rights.CancelDeniedWaits(following) })
	n.serving.Go(func() { n.serveRootResets(following, dir) })
	for _, issuer := range n.rights.cfg.Issuers {
		n.serving.Go(func() { issuer.Run(following) })
	}
	n.keepUp(following, &opts.Settings)
}

// peerHosts returns the members with the hosts of their peer URLs.
func (n *Node) peerHosts() (members []secure.Member) {
	for _, node := range n.cluster.Status().Members {
		for _, host := range config.Hosts(node.GetPeerUrl()) {
			members = append(members, secure.Member{Name: node.GetName(), Host: host})
		}
	}
	return members
}

// close ends what follow began, and closes the audit log.
func (g *rightsOf) close() {
	if g.end != nil {
		g.end()
	}
	if g.audit != nil {
		_ = g.audit.Close()
	}
}

package cluster

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/transport"
	"github.com/conclavehq/conclave/internal/secure"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// listen opens the peer port. Until this node has loaded its tables, it only answers
// that it is starting.
func (c *Cluster) listen() error {
	listeners := c.cfg.PeerListeners
	if len(listeners) == 0 {
		return errors.New("the peer port needs an address to listen on")
	}
	if c.cfg.AdvertisePeerURL == "" { // a cluster of one
		c.cfg.AdvertisePeerURL = "http://" + listeners[0].Addr().String()
	}
	mux, err := transport.Listen(transport.MuxConfig{
		Gate: secure.Gate{TLS: c.cfg.Secure, Plain: c.cfg.PlainPeers, Protocols: []string{"h2"}, Refused: func(from net.Addr, err error) {
			c.strangers.Warn().Err(err).Stringer("from", from).Msg("a TLS handshake on the peer port failed")
		}},
		MaxConnections: c.cfg.PeerConnections,
		Log:            c.log,
	}, listeners...)
	if err != nil {
		return err
	}
	c.mux = mux

	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	c.server = &http.Server{
		Handler:   c.peerHandler(),
		Protocols: protocols,
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, conn)
		},
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    64 << 10,
		HTTP2: &http.HTTP2Config{
			SendPingTimeout: pingAfter,
			PingTimeout:     pingTimeout,
		},
	}
	c.served.Go(func() { _ = c.server.Serve(mux.HTTP()) })
	return nil
}

// peerHandler serves PeerService to nodes of this cluster. Identify also answers other
// nodes, so that they learn that their cluster is another one.
func (c *Cluster) peerHandler() http.Handler {
	path, service := peerv1connect.NewPeerServiceHandler(&peerServer{cluster: c},
		connect.WithReadMaxBytes(maxPeerMessage))
	_, strangers := peerv1connect.NewPeerServiceHandler(&peerServer{cluster: c},
		connect.WithReadMaxBytes(maxStrangerMessage))
	handler := http.NewServeMux()
	handler.HandleFunc("POST "+foundersPath, c.serveFounders)
	handler.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
		c.checkClaim(r)
		if !c.loaded.Load() || c.claimed() != nil {
			http.Error(w, "this node is starting", http.StatusServiceUnavailable)
			return
		}
		name, member := r.Header.Get(nodeHeader), r.Header.Get(clusterHeader) == formatID(c.id.ClusterID)
		if cert := transport.Certificate(connOf(r)); cert != nil {
			if err := c.vouch(cert, name); err != nil {
				c.strangers.Warn().Err(err).Str("from", r.RemoteAddr).Msg("a request on the peer port was refused")
				http.Error(w, err.Error(), http.StatusForbidden)
				return
			}
			member = member && c.directory.knows(name)
		}
		if name != "" && c.alone.Load() && !c.directory.knows(name) {
			member = false // it is from an earlier cluster with the same token and names
		}
		if member {
			c.directory.learnAddress(r.Header)
			c.mux.Know(connOf(r))
		} else if r.URL.Path != peerv1connect.PeerServiceIdentifyProcedure {
			http.Error(w, "this node belongs to another cluster", http.StatusForbidden)
			return
		} else {
			r.Body = http.MaxBytesReader(w, r.Body, maxStrangerMessage)
			strangers.ServeHTTP(w, r)
			return
		}
		service.ServeHTTP(w, r)
	})
	return handler
}

// connKey is the context key of a request's connection.
type connKey struct{}

func connOf(r *http.Request) net.Conn {
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	return conn
}

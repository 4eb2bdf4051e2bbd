package peerport

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/members/bootstrap"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/cluster/internal/recover/recovery"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// maxStreams limits the calls on one connection. A node without replicas makes one for each read.
const maxStreams = 4096

// Options configures a Server.
type Options struct {
	// Listeners accept connections from other nodes. MaxConnections limits their total.
	Listeners      []net.Listener
	MaxConnections int
	// Secure is the TLS configuration, nil without TLS. Plain also admits nodes without TLS.
	Secure *secure.Port
	Plain  bool
	// Guard and Founder get requests even before the node has an identity.
	Guard   *bootstrap.Guard
	Founder *recovery.Founder
	Log     zerolog.Logger
}

// Server is the peer port.
type Server struct {
	opts Options
	// rejections logs connections that are not from members, a few at a time.
	rejections zerolog.Logger
	mux        *transport.Mux
	http       *http.Server
	served     sync.WaitGroup
	// node is nil until Serve.
	node     atomic.Pointer[handlers]
	resuming atomic.Bool
}

// handlers serve a node that has loaded its tables. They differ only in the size of a request.
type handlers struct {
	catalog            *catalog.Catalog
	members, outsiders http.Handler
}

// Listen opens the peer port. Until Serve is called, it responds that the node is starting.
func Listen(opts Options) (*Server, error) {
	s := &Server{opts: opts, rejections: opts.Log.Sample(&zerolog.BurstSampler{Burst: 5, Period: 10 * time.Second})}
	mux, err := transport.Listen(transport.MuxConfig{
		Gate: secure.Gate{TLS: opts.Secure, Plain: opts.Plain, Protocols: []string{"h2"}, Refused: func(from net.Addr, err error) {
			s.rejections.Warn().Err(err).Stringer("from", from).Msg("a TLS handshake on the peer port failed")
		}},
		MaxConnections: opts.MaxConnections,
		Log:            opts.Log,
	}, opts.Listeners...)
	if err != nil {
		return nil, err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("POST "+recovery.FoundersPath, s.serveFounder)
	routes.HandleFunc("/"+peerv1connect.PeerServiceName+"/", s.servePeer)
	routes.HandleFunc("/"+peerv1connect.FailoverServiceName+"/", s.servePeer)
	routes.HandleFunc("/"+peerv1connect.ReplicaServiceName+"/", s.servePeer)
	routes.HandleFunc("/"+peerv1connect.RepairServiceName+"/", s.servePeer)
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	s.mux, s.http = mux, &http.Server{
		Handler:   routes,
		Protocols: protocols,
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, conn)
		},
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    64 << 10,
		HTTP2: &http.HTTP2Config{
			SendPingTimeout: peers.PingAfter, PingTimeout: peers.PingTimeout, MaxConcurrentStreams: maxStreams,
			// A stream with a backlog must not use up the window of the others.
			MaxReceiveBufferPerStream: 1 << 20, MaxReceiveBufferPerConnection: 2 << 20,
		},
	}
	s.served.Go(func() { _ = s.http.Serve(mux.HTTP()) })
	return s, nil
}

// Mux returns the part of the port that Raft uses.
func (s *Server) Mux() *transport.Mux { return s.mux }

// Resume makes the port respond, until Serve, that this node has data. Peers must not take it for lost or empty.
func (s *Server) Resume() { s.resuming.Store(true) }

// Serve begins to serve PeerService. The node's catalog must be loaded.
func (s *Server) Serve(node Node) {
	h := &handlers{catalog: node.Catalog}
	members := http.NewServeMux()
	members.Handle(peerv1connect.NewPeerServiceHandler(service{node}, connect.WithReadMaxBytes(peers.MaxMessage)))
	members.Handle(peerv1connect.NewFailoverServiceHandler(service{node}, connect.WithReadMaxBytes(peers.MaxUnauthenticatedMessage)))
	members.Handle(peerv1connect.NewReplicaServiceHandler(node.Remote, connect.WithReadMaxBytes(peers.MaxMessage)))
	members.Handle(peerv1connect.NewRepairServiceHandler(node.Repairs, connect.WithReadMaxBytes(peers.MaxUnauthenticatedMessage)))
	h.members = members
	_, h.outsiders = peerv1connect.NewPeerServiceHandler(service{node}, connect.WithReadMaxBytes(peers.MaxUnauthenticatedMessage))
	s.node.Store(h)
}

// CloseHTTP ends all calls and accepts no more. Raft connections stay open.
func (s *Server) CloseHTTP() { _ = s.http.Close() }

// Close closes the listeners and all connections, and waits for the server's goroutine.
func (s *Server) Close() {
	s.CloseHTTP()
	_ = s.mux.Close()
	s.served.Wait()
}

func (s *Server) serveFounder(w http.ResponseWriter, r *http.Request) {
	var members *catalog.Catalog
	if node := s.node.Load(); node != nil {
		members = node.catalog
	}
	s.opts.Founder.Serve(w, r, transport.Certificate(connOf(r)), members, &s.rejections)
}

// servePeer serves the peer protocol to nodes of this cluster. Other nodes may only call Identify, from
// which they learn that they are in a different cluster.
func (s *Server) servePeer(w http.ResponseWriter, r *http.Request) {
	from, cert := peers.CallerOf(r.Header), transport.Certificate(connOf(r))
	s.opts.Guard.CheckClaim(from, cert)
	node := s.node.Load()
	if node == nil && s.resuming.Load() {
		_ = connect.NewErrorWriter().Write(w, r, connect.NewError(connect.CodeUnavailable, peers.ErrResuming)) // the caller may be gone
		return
	}
	if node == nil || s.opts.Guard.Err() != nil {
		http.Error(w, "this node is starting", http.StatusServiceUnavailable)
		return
	}
	known := node.catalog
	member := from.ClusterID == known.Identity().ClusterID
	if cert != nil {
		if err := known.VerifyNode(cert, from.Name); err != nil {
			s.rejections.Warn().Err(err).Str("from", r.RemoteAddr).Msg("rejected a request on the peer port")
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		member = member && known.Knows(from.Name)
	}
	if from.Name != "" && known.Alone() && !known.Knows(from.Name) {
		member = false // it is from an earlier cluster with the same token and names
	}
	switch {
	case member:
		if from.Incarnation != 0 {
			known.LearnAddress(from.Name, from.PeerURL, from.Incarnation)
		}
		s.mux.Know(connOf(r))
		node.members.ServeHTTP(w, r)
	case r.URL.Path == peerv1connect.PeerServiceIdentifyProcedure:
		r.Body = http.MaxBytesReader(w, r.Body, peers.MaxUnauthenticatedMessage)
		node.outsiders.ServeHTTP(w, r)
	default:
		http.Error(w, "this node belongs to another cluster", http.StatusForbidden)
	}
}

// connKey is the context key of a request's connection.
type connKey struct{}

func connOf(r *http.Request) net.Conn {
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	return conn
}

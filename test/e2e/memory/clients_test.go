//go:build linux

package memory

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/conclavehq/conclave/test/faults/rig"
)

// client uses a node until ctx is done, or until it is rejected.
type client func(ctx context.Context, n *rig.Node)

// swarm runs count clients at each node, and returns a function that ends them.
func swarm(ctx context.Context, nodes []*rig.Node, count int, run client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	for range count {
		for _, n := range nodes {
			all.Go(func() { run(ctx, n) })
		}
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// dialing limits the connections that are being opened, so that the node's backlog does not overflow.
var dialing = make(chan struct{}, 512)

// raw sends a greeting, waits for the first byte of the response, and sends the rest. Then it reads or not.
func raw(reads bool, greeting, rest string) client {
	return func(ctx context.Context, n *rig.Node) {
		dialing <- struct{}{}
		opened := sync.OnceFunc(func() { <-dialing })
		defer opened()
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(n.ClientURL(), "http://"))
		if err != nil {
			return
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		_, _ = io.WriteString(conn, greeting) // a failure shows in the read
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			return
		}
		opened()
		if _, _ = io.WriteString(conn, rest); reads {
			_, _ = io.Copy(io.Discard, conn)
		} else {
			<-ctx.Done()
		}
	}
}

// piped makes a call so many times over a pipeline.
func piped(reads bool, times int, procedure, request string) client {
	var frames []byte
	for id := range times {
		message := fmt.Sprintf(`{"calls":[{"callId":%d,"procedure":"/conclave.v1.%s","request":%s}]}`, id+1, procedure, request)
		frames = append(binary.BigEndian.AppendUint32(append(frames, 0), uint32(len(message))), message...)
	}
	const upgrade = "GET /conclave.v1.PipelineService/Pipeline HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: conclave-pipeline-json\r\n\r\n"
	return raw(reads, upgrade, string(frames))
}

// requested makes one request over HTTP/1.1.
func requested(reads bool, line, body string) client {
	return raw(reads, fmt.Sprintf("%s HTTP/1.1\r\nHost: node\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", line, len(body), body), "")
}

// overHTTP2 opens so many streams on one connection, and reads none of them.
func overHTTP2(streams int, procedure, request string) client {
	return func(ctx context.Context, n *rig.Node) {
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		transport := &http.Transport{Protocols: &protocols, MaxConnsPerHost: 1, DisableCompression: true, HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 16 << 10}}
		defer transport.CloseIdleConnections()
		stop := swarm(ctx, []*rig.Node{n}, streams, func(ctx context.Context, n *rig.Node) {
			body := string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(request)))) + request
			req, _ := http.NewRequestWithContext(ctx, http.MethodPost, n.ClientURL()+"/conclave.v1."+procedure, strings.NewReader(body))
			req.Header.Set("Content-Type", "application/grpc+json")
			if res, err := transport.RoundTrip(req); err == nil {
				<-ctx.Done()
				_ = res.Body.Close()
			}
		})
		<-ctx.Done()
		stop()
	}
}

// overGRPC runs so many of etcd's calls or streams on one connection.
func overGRPC(calls int, call func(context.Context, *grpc.ClientConn)) client {
	return func(ctx context.Context, n *rig.Node) {
		conn, err := grpc.NewClient(strings.TrimPrefix(n.EtcdURL(), "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithStaticStreamWindowSize(64<<10), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64<<20)))
		if err != nil {
			return
		}
		defer conn.Close()
		stop := swarm(ctx, []*rig.Node{n}, calls, func(ctx context.Context, _ *rig.Node) { call(ctx, conn) })
		<-ctx.Done()
		stop()
	}
}

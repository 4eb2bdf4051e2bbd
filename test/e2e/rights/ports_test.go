package rights

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/security/authority"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// slow skips a test under -short, runs it in parallel otherwise, and returns its context.
func slow(t *testing.T) context.Context {
	t.Helper()
	testtier.Slow(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func dialSDK(t *testing.T, url string, opts ...conclave.Option) *conclave.Client {
	t.Helper()
	c, err := conclave.Dial(t.Context(), strings.Split(url, ","), opts...)
	testkit.Must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// firstError returns the error of a stream's first item.
func firstError[T any](stream iter.Seq2[T, error]) error {
	for _, err := range stream {
		return err
	}
	return errors.New("the stream is empty")
}

func TestNativeAPIOnEveryPort(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"token", "tls token", "tls certificate", "etcd-mode token", "etcd-mode tls certificate"} {
		t.Run(mode, func(t *testing.T) {
			ctx, p := slow(t), newPapers(t)
			s := newSite(t, func(s *config.Server) {
				s.AsEtcd, s.Auth.BcryptCost = strings.Contains(mode, "etcd-mode"), 4
				if strings.Contains(mode, "tls") {
					p.need(s)
					s.TLS.ClientCRLFile = ""
				}
			})
			var opts []conclave.Option
			name, token := "root", ""
			if strings.Contains(mode, "token") {
				name, opts = "nobody", append(opts, conclave.WithUser("root", "secret"))
			}
			if strings.Contains(mode, "tls") {
				s = s.by(new(p.issue(authority.Client(name, time.Hour))))
				opts = append(opts, conclave.WithTLS(s.tls))
			}
			s.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
			s.must("AuthService/EnableAuth", `{}`)
			if name != "root" {
				token = s.login("root")
			}
			for i, url := range []string{s.url, s.node.EtcdURLs()[0]} {
				useStreams(ctx, t, dialSDK(t, url, opts...), dialSDK(t, url, append(opts, conclave.WithNamespace(fmt.Sprint("copy", i)))...))
				watchInEveryProtocol(ctx, t, url, s.tls, token)
				s.mixAPIs(ctx, url, token)
			}
		})
	}
}

// useStreams uses every stream of the SDK. It leaves the key "k" behind.
func useStreams(ctx context.Context, t *testing.T, c, restored *conclave.Client) {
	t.Helper()
	revision, err := c.Put(ctx, "k", strings.Repeat("v", 300<<10)) // exceeds the initial flow-control window
	testkit.Must(t, err)
	testkit.Must(t, firstError(c.Watch(ctx, "k", conclave.FromRevision(revision))))
	testkit.Must(t, firstError(c.WatchInstances(ctx, "web")))
	session, err := c.NewSession(ctx, conclave.WithTTL(time.Hour)) // only the stream can report a loss
	testkit.Must(t, err)
	_, err = session.Election("e").Campaign(ctx, "me")
	testkit.Must(t, err)
	testkit.Must(t, firstError(c.Election("e").Observe(ctx)))
	hold, err := session.Mutex("m").Lock(ctx)
	testkit.Must(t, err)
	_, err = c.Mutex("m").Break(ctx, "test", "")
	testkit.Must(t, err)
	select {
	case <-hold.Context().Done():
	case <-ctx.Done():
		t.Fatal("the holder did not learn of the break")
	}
	testkit.Must(t, session.Close(ctx))

	var backup bytes.Buffer
	testkit.Must(t, c.Backup(ctx, &backup, nil))
	backup.Reset()
	testkit.Must(t, c.BackupNamespace(ctx, &backup, 0, nil))
	_, err = restored.RestoreNamespace(ctx, &backup, 1)
	testkit.Must(t, err)
	_, err = restored.Get(ctx, "k")
	testkit.Must(t, err)
}

// watchInEveryProtocol uses all protocols on one HTTP/2-only connection, each of them first once.
func watchInEveryProtocol(ctx context.Context, t *testing.T, url string, secured *tls.Config, token string) {
	t.Helper()
	protocols := []connect.ClientOption{connect.WithProtoJSON(), connect.WithGRPC(), connect.WithGRPCWeb()}
	for first := range protocols {
		transport := &http.Transport{TLSClientConfig: secured.Clone(), Protocols: new(http.Protocols)}
		transport.Protocols.SetHTTP2(true)
		transport.Protocols.SetUnencryptedHTTP2(true)
		for i := range protocols {
			ctx, cancel := context.WithCancel(ctx)
			ctx, call := connect.NewClientContext(ctx)
			call.RequestHeader().Set("Authorization", token)
			client := conclavev1connect.NewWatchServiceClient(&http.Client{Transport: transport}, url, protocols[(first+i)%len(protocols)])
			stream, err := client.Watch(ctx, &conclavev1.WatchRequest{Span: &conclavev1.Span{Key: "k"}})
			testkit.Must(t, err)
			if !stream.Receive() {
				t.Errorf("%s: request %d after starting with protocol %d: %v", url, i, first, stream.Err())
			}
			cancel()
		}
		t.Cleanup(transport.CloseIdleConnections)
	}
}

// mixAPIs calls etcd's API and the native one on one gRPC connection, in both orders.
func (s *site) mixAPIs(ctx context.Context, url, token string) {
	s.t.Helper()
	calls := [][3]string{
		{"etcdserverpb.KV/Range", `{"key":"aw=="}`, "kvs"},
		{"conclave.v1.KVService/Get", `{"key":"k"}`, "vvv"},
		{"conclave.v1.WatchService/Watch", `{"span":{"key":"k"}}`, "revision"},
		{"conclave.v1.PipelineService/Pipeline", `{}`, ""},
		{"conclave.v1.PipelineService/WatchMany", `{}`, ""},
		{"conclave.v1.ClusterService/Backup", `{}`, "data"},
		{"etcdserverpb.Watch/Watch", `{"create_request":{"key":"aw=="}}`, "created"},
	}
	for first := range 2 {
		s.dialEtcd(url)
		for _, c := range calls[first:] {
			if a := s.grpc(token, c[0], c[1]); a.code != "" || !strings.Contains(a.body, c[2]) {
				s.t.Errorf("%s: %s after %s: %s %.200s", url, c[0], calls[first][0], a.code, a.body)
			}
		}
		err := s.etcd.Invoke(metadata.AppendToOutgoingContext(ctx, "authorization", "invalid"),
			conclavev1connect.KVServiceGetProcedure, &conclavev1.GetRequest{Key: "k"}, &conclavev1.GetResponse{})
		if details := fmt.Sprint(status.Convert(err).Details()); !strings.Contains(details, "UNAUTHENTICATED") {
			s.t.Errorf("%s: an invalid token gets %v with details %s", url, err, details)
		}
	}
}

// The CLI of the last release contains that release's SDK.
func TestReleasedClientStreamsOnTheEtcdPort(t *testing.T) {
	testtier.Full(t)
	program := launch.Release(t, launch.LastRelease())
	ctx := slow(t)
	save := exec.CommandContext(ctx, program, "snapshot", "save", "--all", filepath.Join(t.TempDir(), "backup"),
		"--user", "root:secret", "--endpoints", newGuarded(t).node.EtcdURLs()[0])
	save.Env = launch.Environment()
	if out, err := save.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// The second client's password is wrong, so it can only use the login of the first.
func TestLoginOfAnotherClient(t *testing.T) {
	ctx, s := slow(t), newSite(t, func(s *config.Server) { s.Auth.BcryptCost = 4 })
	s.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
	s.must("AuthService/EnableAuth", `{}`)
	first := dialSDK(t, s.url, conclave.WithUser("root", "secret"), conclave.WithLoginOf(nil))
	_, err := first.CreateNamespace(ctx, "other")
	testkit.Must(t, err)
	_, err = dialSDK(t, s.url, conclave.WithUser("root", "wrong"), conclave.WithNamespace("other"), conclave.WithLoginOf(first)).Put(ctx, "k", "v")
	testkit.Must(t, err)
}

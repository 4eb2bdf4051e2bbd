//go:build unix

package servertest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

// serveVariable makes the test binary a web server. Its value is "NAME ADDRESS".
const serveVariable = "CONCLAVE_TEST_SERVE"

func init() {
	name, address, ok := strings.Cut(os.Getenv(serveVariable), " ")
	if !ok {
		return
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	server, err := startWarmingServer(name, address)
	if err == nil {
		<-ctx.Done()
		err = server.stop()
	}
	cancel()
	if err != nil {
		log.Fatal(err)
	}
	os.Exit(0)
}

// warmingServer fails all requests until its second health check, and all that arrive after stop
// has been called.
type warmingServer struct {
	server   http.Server
	name     string
	checks   atomic.Int64
	checked  chan struct{}
	stopping atomic.Bool
}

func startWarmingServer(name, address string) (*warmingServer, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	s := &warmingServer{name: name, checked: make(chan struct{})}
	s.server.Handler = s
	go func() { _ = s.server.Serve(listener) }() // until Shutdown
	return s, nil
}

func (s *warmingServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/healthz" {
		s.checks.Add(1)
		select {
		case s.checked <- struct{}{}:
		default:
		}
	}
	if _, err := io.Copy(io.Discard, r.Body); err != nil || s.checks.Load() < 2 || s.stopping.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprint(w, s.name)
}

// awaitChecks waits for n more health checks.
func (s *warmingServer) awaitChecks(n int) error {
	for range n {
		select {
		case <-s.checked:
		case <-time.After(20 * time.Second):
			return errors.New("the health checks have stopped")
		}
	}
	return nil
}

// stop keeps the port open until the next health check, so that late requests fail.
func (s *warmingServer) stop() error {
	s.stopping.Store(true)
	return errors.Join(s.awaitChecks(1), s.server.Shutdown(context.Background()))
}

// clientFor returns a client with the smallest role for a task.
func clientFor(t *testing.T, task profile.Task) *conclave.Client {
	if production == nil {
		return dial(t)
	}
	return production.Client(t, profile.ClientPort, task)
}

const restartCheckEvery = 500 * time.Millisecond

// Promise G9.
func TestRollingRestartWithSDK(t *testing.T) {
	testtier.Slow(t)
	rollingRestart(t, func(t *testing.T, instance conclave.Instance, name string) func() error {
		server, err := startWarmingServer(name, instance.Address)
		if err != nil {
			t.Fatal(err)
		}
		s := open(t, clientFor(t, profile.Register))
		instance.Status = conclave.InstanceStarting
		r, err := s.Register(t.Context(), instance)
		if err != nil {
			t.Fatal(err, server.server.Close())
		}
		r.KeepChecked(restartCheckEvery, conclave.CheckHTTP("http://"+instance.Address+"/healthz"))
		return func() error {
			// Three checks take at least a second, in which the balancer learns of the drain.
			return errors.Join(r.Drain(t.Context()), server.awaitChecks(3), server.stop(), s.Close(t.Context()))
		}
	})
}

// Promise G9.
func TestRollingRestartWithCLI(t *testing.T) {
	testtier.Slow(t)
	testtier.Timed(t)
	simtest.Real(t)
	rollingRestart(t, func(t *testing.T, instance conclave.Instance, name string) func() error {
		self, err := os.Executable()
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(launch.Conclave.Path(t), "service", "register", instance.Service, instance.Address, "--id", instance.ID,
			"--check", "http://"+instance.Address+"/healthz", "--check-every", restartCheckEvery.String(), "--", self)
		cmd.Env = append(launch.Environment(), serveVariable+"="+name+" "+instance.Address, "CONCLAVE_ENDPOINTS="+endpoints[0])
		if production != nil {
			user, err := production.User(t.Context(), profile.Register)
			if err != nil {
				t.Fatal(err)
			}
			cmd.Env = append(cmd.Env, production.CLIEnv(profile.ClientPort, user)...)
		}
		process, err := launch.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(process.Kill)
		return func() error {
			if code, err := process.End(syscall.SIGTERM); code != 0 || err != nil {
				return fmt.Errorf("exit code %d, %v:\n%s", code, err, process.Output())
			}
			return nil
		}
	})
}

// rollingRestart restarts each of three servers, with the same ID and address, while clients
// send requests that cannot be repeated. None may fail.
func rollingRestart(t *testing.T, start func(t *testing.T, instance conclave.Instance, name string) (stop func() error)) {
	service, addresses := "restart-"+rand.Text(), launch.Addresses(3)
	stops := make([]func() error, len(addresses))
	startAt := func(i int, name string) {
		stops[i] = start(t, conclave.Instance{Service: service, ID: fmt.Sprint(i), Address: addresses[i]}, name)
	}
	var (
		load     sync.WaitGroup
		served   sync.Map // the names of the servers that have responded
		requests atomic.Int64
	)
	awaitTraffic := func(name string) {
		testkit.Until(t, 30*time.Second, name+" gets requests", func() bool { _, ok := served.Load(name); return ok })
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer func() {
		cancel()
		load.Wait()
		var all sync.WaitGroup
		for _, stop := range stops {
			if stop != nil {
				all.Go(func() {
					if err := stop(); err != nil {
						t.Error(err)
					}
				})
			}
		}
		all.Wait()
		t.Logf("%d requests", requests.Load())
	}()
	for i := range addresses {
		startAt(i, fmt.Sprint("old-", i))
	}
	b := clientFor(t, profile.ReadServices).Balancer(service)
	testkit.Until(t, 30*time.Second, "an instance serves", func() bool { _, err := b.Pick(ctx); return err == nil })
	for range 3 {
		for _, transport := range []http.RoundTripper{b.Transport(&http.Transport{}), &http.Transport{DialContext: b.DialContext}} {
			load.Go(func() {
				defer (&http.Client{Transport: transport}).CloseIdleConnections()
				pace := time.NewTicker(5 * time.Millisecond)
				defer pace.Stop()
				for ; ctx.Err() == nil; <-pace.C {
					requests.Add(1)
					name, err := post(transport, "http://web/", "order")
					if err != nil {
						t.Errorf("a request through %T failed at %q: %v", transport, name, err)
						return
					}
					served.Store(name, true)
				}
			})
		}
	}
	for i := range addresses {
		awaitTraffic(fmt.Sprint("old-", i))
	}
	for i := range addresses {
		err := stops[i]()
		if stops[i] = nil; err != nil {
			t.Fatal(err)
		}
		startAt(i, fmt.Sprint("new-", i))
		awaitTraffic(fmt.Sprint("new-", i))
	}
}

package conclave

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

// Check is a health check of an instance. It returns nil if the instance can serve.
type Check func(ctx context.Context) error

// CheckHTTP gets a URL, and fails on a status of 400 and above. It uses no proxy.
func CheckHTTP(url string) Check { return CheckHTTPS(url, nil) }

// CheckHTTPS is CheckHTTP with a TLS configuration, for example for a private CA. With nil, it uses
// that of http.DefaultClient.
func CheckHTTPS(url string, config *tls.Config) Check {
	return func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return err
		}
		req.Close = true // a pooled connection would hide that the server accepts no new ones
		res, err := directClient(config).Do(req)
		if err != nil {
			return err
		}
		defer func() { _ = res.Body.Close() }()
		if res.StatusCode >= http.StatusBadRequest {
			return fmt.Errorf("%s returned %s", req.URL.Redacted(), res.Status)
		}
		return nil
	}
}

// directClient returns a copy of http.DefaultClient without a proxy.
func directClient(config *tls.Config) *http.Client {
	client, transport := *http.DefaultClient, &http.Transport{}
	if base, ok := cmp.Or(client.Transport, http.DefaultTransport).(*http.Transport); ok {
		transport = base.Clone()
	} else if config == nil {
		return &client // the program has replaced the transport, and decides
	}
	transport.Proxy, transport.DisableKeepAlives = nil, true
	transport.TLSClientConfig = cmp.Or(config.Clone(), transport.TLSClientConfig)
	client.Transport = transport
	return &client
}

// CheckTCP connects to an address.
func CheckTCP(address string) Check {
	return func(ctx context.Context) error {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
}

const (
	// failuresUntilDown is how many consecutive failures of a check set InstanceDown.
	failuresUntilDown = 2
	// defaultCheckInterval replaces an interval that is not positive.
	defaultCheckInterval = 5 * time.Second
)

var errCheckTimeout = errors.New("the check has not returned within its timeout")

// KeepChecked runs a check at an interval while the instance is registered, and sets its status:
// InstanceServing after a success, InstanceDown after two failures in a row or one timeout. That also
// corrects a status that another client set, except InstanceDraining. Register the instance as
// InstanceStarting, so that it gets no traffic before the first success. While it is down,
// all who may read the service see the check's last error.
//
// A check fails if it panics. The interval is also its timeout; it is not called again until
// it has returned. An interval of 0 or less means 5 s.
//
// After several calls, the instance serves while all checks pass. If the session registers the
// instance again, a call on the new Registration replaces the checks of the old one.
func (r *Registration) KeepChecked(every time.Duration, check Check) {
	if every <= 0 {
		every = defaultCheckInterval
	}
	ctx, p := r.health.add(r, check)
	start := r.client.calls.Start
	if r.keeper == nil {
		start = r.session.lease.Start
	}
	start(func() {
		for ; ctx.Err() == nil; pause.For(ctx, every) {
			result := p.run(ctx, every)
			if ctx.Err() != nil {
				return
			}
			r.health.record(p, result)
			if err := r.exclusively(ctx, func() error { return r.reportHealth(ctx) }); err != nil && ctx.Err() == nil {
				r.client.calls.Log.Warn("the registered status of an instance is stale", "error", err) // the next check tries again
			}
		}
	})
}

// reportHealth sets the status that follows from the checks, unless the instance drains.
func (r *Registration) reportHealth(ctx context.Context) error {
	status, failure := r.health.status()
	if status == 0 {
		return nil
	}
	// While the status stays, an update carries the latest error once in each renewal interval.
	if !overridden(r.Instance().Status, status) && (failure == nil || time.Since(r.reported) < r.owner().TTL()/3) {
		return nil
	}
	r.reported = time.Now()
	if err := r.update(ctx); err != nil {
		return err
	}
	now := r.Instance()
	if !overridden(now.Status, status) {
		return nil
	}
	log := r.client.calls.Log.With("service", now.Service, "instance", now.ID)
	if failure != nil {
		log.Warn("an instance is down: its health check fails", "error", failure)
	} else {
		log.Info("an instance is serving: its health check succeeds")
	}
	return r.update(ctx, SetStatus(status))
}

// sendUpdate adds the error of a failing health check to an update. A node that rejects it still gets the rest.
func (r *Registration) sendUpdate(ctx context.Context, own Instance, s *Session, opts []UpdateOption) (Instance, error) {
	if _, failure := r.health.status(); failure != nil {
		report := updateOptionFunc(func(req *conclavev1.UpdateInstanceRequest) { req.CheckError = jobs.Clip(failure.Error()) })
		now, err := r.client.updateInstance(ctx, own.Service, own.ID, s.id, append(slices.Clip(opts), report))
		if !errors.Is(err, ErrInvalid) {
			return now, err
		}
	}
	return r.client.updateInstance(ctx, own.Service, own.ID, s.id, opts)
}

// overridden reports whether the status from the checks replaces the current one.
func overridden(current, checked InstanceStatus) bool {
	return current != checked && current != InstanceDraining
}

// health combines the checks of an instance. Registrations that replace each other share it.
type health struct {
	mu     sync.Mutex
	owner  *Registration // that added the probes
	probes []*probe
}

// add adds a check, and returns the context that ends it.
func (h *health) add(r *Registration, check Check) (context.Context, *probe) {
	ctx, stop := context.WithCancel(r.Context())
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.owner != r {
		for _, p := range h.probes {
			p.stop()
		}
		h.owner, h.probes = r, nil
	}
	p := &probe{check: check, stop: stop}
	h.probes = append(h.probes, p)
	return ctx, p
}

func (h *health) record(p *probe, result error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p.passed, p.failure = result == nil, result
	if p.failures++; p.passed {
		p.failures = 0
	} else if errors.Is(result, errCheckTimeout) { // a hung instance makes its callers wait
		p.failures = failuresUntilDown
	}
}

// status returns the status that follows from the checks, or 0 if they are inconclusive.
func (h *health) status() (status InstanceStatus, failure error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	status = InstanceServing
	for _, p := range h.probes {
		if p.failures >= failuresUntilDown {
			return InstanceDown, p.failure
		}
		if !p.passed {
			status = 0
		}
	}
	return status, nil
}

// probe is a check and its recent results.
type probe struct {
	check   Check
	stop    context.CancelFunc
	overdue chan error // of a call that has not returned in time

	// Protected by health.mu.
	passed   bool
	failures int
	failure  error
}

// run calls the check and waits for at most the timeout. The call is not one of the session's
// tasks, because closing the session would wait for it.
func (p *probe) run(ctx context.Context, timeout time.Duration) error {
	if p.overdue != nil {
		select {
		case <-p.overdue:
			p.overdue = nil
		default:
			return errors.New("the previous check has not returned")
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		err := errors.New("the check exited its goroutine")
		defer func() {
			if v := recover(); v != nil {
				err = fmt.Errorf("the check panicked: %v\n%s", v, debug.Stack())
			}
			result <- err
		}()
		err = p.check(ctx)
	}()
	select {
	case err := <-result:
		if err == nil || ctx.Err() == nil {
			return err
		}
	case <-ctx.Done():
		p.overdue = result
	}
	return fmt.Errorf("%w of %s", errCheckTimeout, timeout)
}

package conformance

import (
	"context"
	"crypto/rand"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
	"github.com/conclavehq/conclave/test/rig/launch"
)

const (
	// ttl is for sessions whose renewals matter. With longTTL, no renewal happens during a case.
	ttl     = 4 * time.Second
	longTTL = 5 * time.Minute
	// patience bounds each step of a case.
	patience = 20 * time.Second
)

// rig is one driver behind its own proxy, in a namespace.
type rig struct {
	*proxy.Proxy
	t         *testing.T
	ctx       context.Context
	cluster   *cluster
	namespace string
	// root bypasses the proxy.
	root   *conclave.Client
	driver *driver
	// command starts the driver, and client is its library.
	command command
	client  *client
	// spares may be nil. borrowed is set if the driver is one of them.
	spares   *spares
	borrowed bool
	// job is the one that a block runs.
	job conclave.JobID
	// spare is the job that occupies the second handler of workAhead, if there is one.
	spare int64
	// round returns that of a block's barrier, for its other party.
	round func() (*conclave.Round, error)
	// failure is why the case has failed.
	failure string
}

func newNamespace(t *testing.T, c *cluster) string {
	name := strings.ToLower(rand.Text())
	_, err := c.admin.CreateNamespace(t.Context(), name)
	testkit.Must(t, err)
	return name
}

func newRig(t *testing.T, c *cluster, namespace string, of *client, start command) *rig {
	return (&player{cluster: c, client: of, start: start}).newRig(t, namespace)
}

func (p *player) newRig(t *testing.T, namespace string) *rig {
	c := p.cluster
	r := &rig{t: t, ctx: t.Context(), cluster: c, namespace: namespace, root: c.dial(t, namespace), Proxy: proxy.Start(c.urls, c.server, c.client)}
	t.Cleanup(r.Close)
	r.client, r.command, r.spares = p.client, p.start, p.spares
	t.Cleanup(r.dropDriver)
	if p.client.withoutPipelines {
		r.RejectPipelines()
	}
	r.restart()
	return r
}

// restart continues with a new driver, which has further environment variables. An earlier one ends.
func (r *rig) restart(env ...string) {
	r.dropDriver()
	own := append([]string{"CONCLAVE_ENDPOINTS=" + strings.Join(r.URLs, ","), "CONCLAVE_NAMESPACE=" + r.namespace}, env...)
	common := slices.Concat(launch.Environment(), r.cluster.env, []string{"NODE_EXTRA_CA_CERTS="}) // Node.js would parse the machine's bundle at each start
	if r.borrowed = r.spares != nil && canBorrow(env); r.borrowed {
		r.driver = r.spares.take(r.t, r.command, common, own)
	} else {
		r.driver = launchDriver(r.t, r.command, slices.Concat(common, own))
	}
}

// dropDriver ends the driver, or returns it to the spares.
func (r *rig) dropDriver() {
	switch {
	case r.driver == nil:
	case r.borrowed && r.failure == "":
		if r.ctx.Err() != nil {
			r.Restore() // so that the client can close
		}
		r.spares.put(r.driver)
	default:
		r.driver.kill()
	}
	r.driver = nil
}

// stopped waits until the driver has stopped itself.
func (r *rig) stopped() {
	r.until("the driver to stop", func() bool { return r.driver.state() == "T" })
}

// play runs a case, and returns why it has failed, or "".
func (r *rig) play(steps func(*rig)) string {
	done := make(chan struct{})
	go func() {
		defer close(done)
		steps(r)
	}()
	<-done
	return r.failure
}

// report describes the end of a case.
func (r *rig) report() string {
	var out strings.Builder
	calls := r.Calls("")
	for _, c := range calls[max(0, len(calls)-40):] {
		fmt.Fprintf(&out, "%s node %d %s %.250s\n", c.Arrived.Format("05.000"), c.Node, c.Method, fmt.Sprint(c.Request))
	}
	return r.driver.transcript() + "\nthe last calls:\n" + out.String()
}

// require ends the case unless a condition holds. Only the case's goroutine may call it.
func (r *rig) require(holds bool, format string, args ...any) {
	if !holds {
		r.failure = fmt.Sprintf(format, args...)
		runtime.Goexit()
	}
}

func (r *rig) must(err error) { r.require(err == nil, "%v", err) }

// brief returns a context for one step.
func (r *rig) brief() context.Context {
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	r.t.Cleanup(cancel)
	return ctx
}

// until polls a condition.
func (r *rig) until(what string, done func() bool) {
	r.require(testkit.Poll(patience, done), "timed out waiting for %s", what)
}

// await waits until a channel is closed.
func (r *rig) await(what string, c <-chan struct{}) {
	select {
	case <-c:
	case <-r.brief().Done():
		r.require(false, "timed out waiting for %s", what)
	}
}

// elapse lets time pass, for rules that are about time.
func (r *rig) elapse(d time.Duration) { pause.For(r.ctx, d) }

// operation is a request to the driver.
type operation struct {
	*rig
	id int
	op string
}

func (r *rig) start(op string, with fields) *operation {
	id, err := r.driver.send(op, with)
	r.must(err)
	return &operation{rig: r, id: id, op: op}
}

// do runs a request that must succeed.
func (r *rig) do(op string, with fields) message { return r.start(op, with).ok() }

// next returns the next event of a kind, or with "" the response, unless ctx ends first.
func (o *operation) next(ctx context.Context, event string) (message, bool) {
	for {
		m, changed := o.driver.take(o.id, event)
		if changed == nil {
			return m, true
		}
		select {
		case <-changed:
		case <-o.driver.exited:
			o.require(false, "the driver has exited")
		case <-ctx.Done():
			return m, false
		}
	}
}

func (o *operation) event(kind string) message {
	m, arrived := o.next(o.brief(), kind)
	o.require(arrived, "%s %d: no event %q", o.op, o.id, kind)
	return m
}

// never requires that an event has not arrived.
func (o *operation) never(kind string) {
	m, changed := o.driver.take(o.id, kind)
	o.require(changed != nil, "%s %d: unexpected %+v", o.op, o.id, m)
}

// ended reports whether the response has arrived, and leaves it for response.
func (o *operation) ended() bool {
	o.driver.mu.Lock()
	defer o.driver.mu.Unlock()
	return slices.ContainsFunc(o.driver.messages[o.id], func(m message) bool { return m.Event == "" })
}

func (o *operation) response() message {
	m, arrived := o.next(o.brief(), "")
	o.require(arrived, "%s %d: no response", o.op, o.id)
	return m
}

func (o *operation) ok() message {
	m := o.response()
	o.require(m.Error == "", "%s %d: %s: %s", o.op, o.id, m.Error, m.Message)
	return m
}

// fails requires an error with one of some reasons, or with any if there are none.
func (o *operation) fails(reasons ...string) {
	m := o.response()
	o.require(m.Error != "" && (reasons == nil || slices.Contains(reasons, m.Error)), "%s %d: got %q (%s), want an error %v", o.op, o.id, m.Error, m.Message, reasons)
}

func (o *operation) cancel() { o.do("cancel", fields{"of": o}) }

func (o *operation) held() bool { return o.do("check", fields{"of": o}).Held }

// session opens a session in the driver.
func (r *rig) session(ttl time.Duration) *operation {
	s := r.start("session", fields{"ttl_ms": ttl})
	s.ok()
	return s
}

// lock makes the driver hold the mutex "m".
func (r *rig) lock(ttl time.Duration) *operation { return r.acquired("m", ttl) }

// acquired makes the driver hold a mutex.
func (r *rig) acquired(name string, ttl time.Duration) *operation {
	hold := r.start("lock", fields{"name": name, "ttl_ms": ttl})
	hold.ok()
	return hold
}

// rival opens a session of root.
func (r *rig) rival() *conclave.Session {
	s, err := r.root.NewSession(r.brief(), conclave.WithTTL(time.Minute))
	r.must(err)
	return s
}

// take makes root hold a mutex.
func (r *rig) take(name string) *conclave.Hold {
	hold, err := r.rival().Mutex(name).Lock(r.brief())
	r.require(err == nil, "another session cannot get %s: %v", name, err)
	return hold
}

func (r *rig) mutex(name string) *conclave.MutexInfo {
	info, err := r.root.GetMutex(r.brief(), name)
	r.must(err)
	return info
}

func (r *rig) waiters(name string, n int64) {
	r.until(fmt.Sprint(n, " waiters of ", name), func() bool { return r.mutex(name).Waiting == n })
}

func (r *rig) breakHold(name string, opts ...conclave.BreakOption) {
	_, err := r.root.BreakMutex(r.brief(), name, "deploy 42", "ada", opts...)
	r.must(err)
}

func (r *rig) revoke(lease conclave.LeaseID) {
	_, err := r.root.RevokeLease(r.brief(), lease, "retired")
	r.must(err)
}

// streaming waits until a stream has delivered its first message.
func (r *rig) streaming(method string) {
	r.until("a stream of "+method, func() bool {
		return slices.ContainsFunc(r.Calls(method), func(c *proxy.Call) bool { return c.Messages() > 0 })
	})
}

// delay holds back the next successful response of some methods. It returns a channel that is closed when
// that has arrived, and one that takes whether to deliver it or to abort the call.
func (r *rig) delay(methods ...string) (<-chan struct{}, chan<- bool) {
	arrived, deliver, first := make(chan struct{}), make(chan bool, 1), make(chan struct{}, 1)
	first <- struct{}{}
	handler := func(c *proxy.Call) {
		res := c.Fetch()
		if res.Message == nil {
			c.Reply(res)
			return
		}
		select {
		case <-first:
			close(arrived)
		default:
			c.Reply(res)
			return
		}
		select {
		case ok := <-deliver:
			if ok {
				c.Reply(res)
				return
			}
		case <-r.ctx.Done():
		}
		c.Abort()
	}
	for _, method := range methods {
		r.Handle(method, handler)
	}
	return arrived, deliver
}

// lostByNow requires that the driver has signaled a loss, now that another client has the resource. The
// slack is for the driver's output on a busy machine.
func (o *operation) lostByNow() {
	const slack = 300 * time.Millisecond
	granted := time.Now()
	late := o.event("lost").arrived.Sub(granted)
	o.require(late < slack, "%s %d: the loss was signaled %v after the next grant", o.op, o.id, late)
}

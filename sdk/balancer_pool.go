package conclave

import (
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// instancePool has the instances of one service. A change and a weighted random choice take
// logarithmic time. The zero value is empty.
type instancePool struct {
	all   []Instance     // in no order
	index map[string]int // in all, by ID
	// serving and warning have the weights of the usable instances with that status, by index.
	serving, warning weights
	// addresses counts the instances at each address by their condition.
	addresses map[string][conditionUsable + 1]int
}

func (p *instancePool) apply(update InstancesUpdate) {
	if update.Snapshot || p.index == nil {
		*p = instancePool{index: make(map[string]int), addresses: make(map[string][conditionUsable + 1]int)}
	}
	for _, change := range update.Changes {
		p.remove(change.Instance.ID)
		if !change.Removed {
			p.add(change.Instance)
		}
	}
}

func (p *instancePool) add(instance Instance) {
	n := len(p.all)
	p.all, p.index[instance.ID] = append(p.all, instance), n
	p.count(n, 1)
}

// remove removes an instance, if it is there. The last one takes its index.
func (p *instancePool) remove(id string) {
	n, ok := p.index[id]
	if !ok {
		return
	}
	last := len(p.all) - 1
	p.count(n, -1)
	delete(p.index, id)
	if n != last {
		p.count(last, -1)
		p.all[n], p.index[p.all[last].ID] = p.all[last], n
		p.count(n, 1)
	}
	p.all[last] = Instance{}
	p.all = p.all[:last]
}

// count adds the instance at an index to the sums if sign is 1, and subtracts it if sign is -1.
func (p *instancePool) count(n, sign int) {
	i := &p.all[n]
	counts := p.addresses[i.Address]
	counts[conditionOf(i)] += sign
	if p.addresses[i.Address] = counts; counts == [len(counts)]int{} {
		delete(p.addresses, i.Address)
	}
	switch {
	case !isUsable(i):
	case i.Status == InstanceServing:
		p.serving.add(n, int64(sign*i.Weight))
	default:
		p.warning.add(n, int64(sign*i.Weight))
	}
}

func (p *instancePool) hasUsable() bool { return p.serving.total()+p.warning.total() > 0 }

// draw returns a serving instance at random by weight or, if there is none, one with a warning.
// It returns nil if no instance is usable.
func (p *instancePool) draw() *Instance {
	for _, w := range []weights{p.serving, p.warning} {
		if total := w.total(); total > 0 {
			return &p.all[w.find(rand.Int64N(total))]
		}
	}
	return nil
}

// conditionAt returns the condition of an address. If no instance has it, listed is false and
// the condition is conditionLeaving.
func (p *instancePool) conditionAt(address string) (greatest condition, listed bool) {
	counts, listed := p.addresses[address]
	for c, n := range counts {
		if n > 0 {
			greatest = condition(c)
		}
	}
	return greatest, listed
}

// weights is a Fenwick tree of weights by index. Its length is 0 or a power of two, so the last
// element is the sum of all weights.
type weights []int64

func (w weights) total() int64 {
	if len(w) == 0 {
		return 0
	}
	return w[len(w)-1]
}

// add changes the weight at an index.
func (w *weights) add(n int, delta int64) {
	for n >= len(*w) {
		total := w.total()
		*w = append(*w, make(weights, max(1, len(*w)))...)
		(*w)[len(*w)-1] = total
	}
	for ; n < len(*w); n |= n + 1 {
		(*w)[n] += delta
	}
}

// find returns the first index at which the cumulative weight exceeds sum, which must be below
// the total.
func (w weights) find(sum int64) (n int) {
	for step := len(w) / 2; step > 0; step /= 2 {
		if part := w[n+step-1]; part <= sum {
			n, sum = n+step, sum-part
		}
	}
	return n
}

// maxServerNames limits the entries of each map in serverNames.
const maxServerNames = 1024

// serverNames chooses the name that an instance's certificate is verified against. net/http uses
// the host that it dials, which is the instance's address, so the host of a URL needs a transport
// of its own.
type serverNames struct {
	base http.RoundTripper

	mu        sync.Mutex
	named     map[string]*http.Transport // by server name
	byAddress map[nameAt]bool            // the certificate is for the address, not for the name
}

type nameAt struct{ name, address string }

// transports returns the transports to try at an address, until a TLS handshake succeeds.
func (s *serverNames) transports(u *url.URL, address string) []http.RoundTripper {
	base, ok := s.base.(*http.Transport)
	if !ok || u.Scheme != "https" {
		return []http.RoundTripper{s.base}
	}
	name := u.Hostname()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.named == nil || len(s.named) >= maxServerNames {
		for _, transport := range s.named {
			transport.CloseIdleConnections()
		}
		s.named = make(map[string]*http.Transport)
	}
	if s.named[name] == nil {
		s.named[name] = withServerName(base, name)
	}
	switch {
	case s.named[name] == base:
		return []http.RoundTripper{base}
	case s.byAddress[nameAt{name, address}]:
		return []http.RoundTripper{base, s.named[name]}
	}
	return []http.RoundTripper{s.named[name], base}
}

// worked records which of the transports has got a response.
func (s *serverNames) worked(u *url.URL, address string, transport http.RoundTripper) {
	base, ok := s.base.(*http.Transport)
	if !ok || u.Scheme != "https" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byAddress == nil || len(s.byAddress) >= maxServerNames {
		s.byAddress = make(map[nameAt]bool)
	}
	s.byAddress[nameAt{u.Hostname(), address}] = transport == base
}

func (s *serverNames) closeIdle() {
	if base, ok := s.base.(interface{ CloseIdleConnections() }); ok {
		base.CloseIdleConnections()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, transport := range s.named {
		transport.CloseIdleConnections()
	}
}

// withServerName returns a copy of base that verifies certificates against name, unless base
// has its own server name.
func withServerName(base *http.Transport, name string) *http.Transport {
	named := base.Clone()
	if named.TLSClientConfig == nil {
		named.TLSClientConfig = secure.Default()
	}
	if named.TLSClientConfig.ServerName != "" {
		return base
	}
	named.TLSClientConfig.ServerName = name
	if slices.Contains(named.TLSClientConfig.NextProtos, "h2") {
		// A TLS configuration turns HTTP/2 off by default, and a copied TLSNextProto would
		// share base's connections.
		named.ForceAttemptHTTP2, named.TLSNextProto = true, nil
	}
	return named
}

package rights

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testport"
)

// The rights count in every state of a cluster. What the calls are for is brought about while
// all is well, at a name of its own for each row. Then the cluster changes its state, and the
// calls are made: first those that have to be refused.

// someUsers are the users of these tests.
var someUsers = []string{"without a role", "has one name", "has a prefix", "reads everything", "administers keys", "has all but keys"}

// prepared is a row that is ready to be called.
type prepared struct {
	row
	name  string
	ready vars
	call  func(s *site, token, call, body string) answer
}

// prepare brings about what the rows are for. What belongs to the caller is that of the user
// who has a prefix.
func (m *matrix) prepare() (all []prepared) {
	m.t.Helper()
	owner := m.identities[slices.IndexFunc(m.identities, func(i *identity) bool { return i.name == "has a prefix" })]
	for i, r := range slices.Concat(native, etcds) {
		if r.needs == elsewhere || r.hashes {
			continue
		}
		p := prepared{row: r, name: fmt.Sprintf("b/%03d", i), call: (*site).connect}
		switch {
		case i < len(native):
		case i%2 == 0 && inGateway(r, methodOf(r.call)):
			p.call = (*site).gateway
		default:
			p.call = (*site).grpc
		}
		if r.before != nil {
			p.ready = r.before(&cell{site: m.site, who: owner, namespace: "default", name: p.name})
		}
		all = append(all, p)
	}
	return all
}

// perform makes the calls through some nodes in turn. later reports whether an answer only says
// that the state does not permit the call now, and again whether to repeat the call for that.
func (m *matrix) perform(rows []prepared, nodes []*site, later func(answer) (refused, again bool)) {
	m.t.Helper()
	postponed := 0
	for _, verdicts := range [][]verdict{{denied, unauthenticated}, {allowed}} {
		before := m.state()
		for _, p := range rows {
			if verdicts[0] == allowed && strings.Contains(p.needs, "write key prefix") {
				continue // it deletes what other rows are for
			}
			for _, who := range m.identities {
				at := target{"default", p.name}
				want := p.judge(who, at)
				if who == m.stranger || !slices.Contains(verdicts, want) ||
					want == allowed && (p.disables || p.personal() && who.name != "has a prefix") {
					continue
				}
				body := m.request(&cell{site: m.site, who: who, namespace: at.namespace, name: at.name}, p.row, p.ready)
				m.cells++
				got, refused, again := answer{}, false, true
				for again && m.t.Context().Err() == nil {
					got = p.call(nodes[m.cells%len(nodes)], who.token, p.row.call, body)
					refused, again = later(got)
				}
				if refused {
					postponed++
				}
				where := fmt.Sprintf("%s, user %q, %s", p.row.call, who.name, body)
				switch no := refusedAs(denied, got) || refusedAs(unauthenticated, got); {
				case want == allowed && no:
					m.t.Errorf("%s: %s %s, want it not to be refused", where, got.code, got.body)
				case want != allowed && !refusedAs(want, got) && !refused:
					m.t.Errorf("%s: %s %s, want %s", where, got.code, got.body, want)
				case want != allowed && (strings.Contains(got.body, "secret") || strings.Contains(got.body, kept)):
					m.t.Errorf("%s: refused, but shows %s", where, got.body)
				case want == allowed && !refused:
					m.allowed++
				}
			}
		}
		if changed := difference(before, m.state()); verdicts[0] != allowed && changed != "" {
			m.t.Errorf("the refused calls changed %s", changed)
		}
	}
	m.t.Logf("%d calls were refused for the state of the cluster", postponed)
	m.report(1000)
}

// Promise A1, while a disk is nearly full.
func TestNoSpace(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.populate(someUsers...)
	m := &matrix{site: s}
	rows := m.prepare()

	var disk syscall.Statfs_t
	if err := syscall.Statfs(s.settings.DataDir, &disk); err != nil {
		t.Fatal(err)
	}
	free, total := int64(disk.Bavail)*disk.Bsize, int64(disk.Blocks)*disk.Bsize
	s.settings.MinFreeSpace = fmt.Sprint(free + (total-free)/2)
	if err := s.node.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	s.start(listen(t, address(s.settings.InitialAdvertisePeerURLs)))
	s.dialEtcd(s.node.EtcdURLs()[0])
	for began := time.Now(); len(s.node.Cluster().Status().NoSpace) == 0; {
		if s.must("ClusterService/GetStatus", `{}`); time.Since(began) > patience {
			t.Fatal("the node does not find its disk too full")
		}
	}

	full := 0
	m.perform(rows, []*site{s}, func(a answer) (refused, again bool) {
		refused = strings.Contains(a.body, "ERROR_REASON_NO_SPACE") || strings.Contains(a.body, "database space exceeded")
		if refused {
			full++
		}
		return refused, false
	})
	if full < 50 {
		t.Errorf("only %d calls were refused because the disk is full", full)
	}
}

// Promise A1, while the leaders of all shards change again and again.
func TestLeaderChanges(t *testing.T) {
	t.Parallel()
	sites := newThree(t)
	s := sites[0]
	s.populate(someUsers...)
	m := &matrix{site: s}
	rows := m.prepare()

	ctx, cancel := context.WithCancel(t.Context())
	var mover sync.WaitGroup
	changes := 0
	mover.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			for shard := range uint64(2) {
				c := sites[i%3].node.Cluster()
				if c.TransferLeader(ctx, api.SystemShard+shard, sites[(i+1)%3].settings.Name) == nil {
					changes++
				}
			}
		}
	})
	m.perform(rows, sites, func(a answer) (refused, again bool) {
		again = a.code == "unavailable"
		return again || strings.Contains(a.body, "not leader"), again
	})
	cancel()
	if mover.Wait(); changes < 50 {
		t.Errorf("only %d changes of leaders", changes)
	}
	t.Logf("%d changes of leaders", changes)
}

// newThree starts a cluster of three nodes.
func newThree(t *testing.T) []*site {
	t.Helper()
	return newSites(t, 3)
}

// newSites starts a cluster. change may change the settings of each node.
func newSites(t *testing.T, size int, change ...func(*config.Server)) (sites []*site) {
	t.Helper()
	var initial []string
	ports := make([]net.Listener, size)
	for i := range ports {
		ports[i] = testport.Listen(t)
		initial = append(initial, fmt.Sprintf("n%d=http://%s", i+1, ports[i].Addr()))
	}
	for i, port := range ports {
		s := prepareSite(t, port, func(c *config.Server) {
			c.Name, c.InitialCluster = fmt.Sprint("n", i+1), strings.Join(initial, ",")
			for _, f := range change {
				f(c)
			}
		})
		s.launch(port)
		sites = append(sites, s)
	}
	for _, s := range sites {
		s.awaitReady()
		s.dialEtcd(s.node.EtcdURLs()[0])
	}
	return sites
}

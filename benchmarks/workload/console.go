package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/conclavehq/conclave/benchmarks/measure"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	consoleLocks = 10_000
	consoleItems = 1_000_000
	consoleDead  = 20_000
	// Throughput is compared in many short slices, because it drifts by more than the consoles cost.
	consoleSlices = 30
	consoleSlice  = time.Second
)

// poll is a call that a screen of the console repeats.
type poll struct {
	call, body string
	seconds    int
}

func staleOK(call, fields string, seconds int) poll {
	return poll{"InspectService/" + call, `{"allowStale":true` + fields + `}`, seconds}
}

// consoleScreens has the polls of ten screens, as in rpc/console/src.
func consoleScreens() [][]poll {
	search := func(kind, more string) poll {
		return staleOK("SearchResources", `,"kind":"RESOURCE_KIND_`+kind+`","orderBy":"RESOURCE_ORDER_LOAD"`+more, 1)
	}
	const queue = `"queue":"` + backlog + `"`
	jobs := func(more string, others ...poll) []poll {
		return append(others, poll{"QueueService/GetQueue", `{` + queue + `}`, 1}, poll{"InspectService/GetSeries", `{` + queue + `}`, 5},
			staleOK("ListWorkers", `,`+queue, 2), staleOK("SearchJobs", `,`+queue+`,"limit":25,"bodyLimit":120`+more, 1))
	}
	screens := [][]poll{
		{staleOK("GetOverview", "", 1), {"InspectService/GetSeries", `{}`, 5}},
		{search("MUTEX", "")},
		{search("MUTEX", `,"contains":"999"`)},
		{staleOK("Explain", `,"kind":"RESOURCE_KIND_MUTEX","name":"`+key(0)+`"`, 1), {"InspectService/ListHolds", `{"name":"` + key(0) + `"}`, 2}},
		{search("QUEUE", "")},
		jobs(""),
		jobs(`,"state":"JOB_STATE_DEAD"`, staleOK("GroupDeadJobs", `,`+queue, 1)),
		{search("SESSION", "")},
		{staleOK("ListKeys", `,"delimiter":"/","valueLimit":120`, 2)},
		{staleOK("ListKeys", `,"contains":"no such key","valueLimit":120`, 2)},
	}
	for i := range screens {
		screens[i] = append(screens[i], poll{"InspectService/GetClusterView", `{}`, 1}, poll{"InspectService/GetPermissions", `{}`, 10})
		if i > 0 {
			screens[i] = append(screens[i], staleOK("GetOverview", "", 4))
		}
	}
	return screens
}

// console makes the calls of ten screens, without a browser.
func console() Workload {
	return Workload{
		Name: "bounds-console", Title: "Ten consoles and a scraper on 10,000 locks, 1,000,000 jobs and 1,000,000 keys", Alone: true,
		Run: func(ctx context.Context, b *Bench) error { return withStage(ctx, b, (*stage).watchConsoles) },
		Figures: []Figure{
			extra("slowest_screen_ms", "first load of the slowest screen", "ms"),
			extra("cpu_percent", "CPU time without other load, of all cores", "%"),
			extra("throughput_ratio", "puts with ÷ without them", ""),
		},
	}
}

func (s *stage) fillForConsoles() error {
	sessions, err := s.sessions(100)
	if err != nil {
		return err
	}
	err = errors.Join(
		parallel(s.ctx, consoleLocks, func(_ context.Context, i int) error { return s.lock(sessions[i%50].Mutex(key(i))) }),
		s.enqueue(consoleItems),
		s.transact(consoleItems, func(i int) conclave.Op { return conclave.OpPut(fmt.Sprintf("%03d/%s", i%1000, key(i)), valueOf(100)) }),
		parallel(s.ctx, consoleDead, func(ctx context.Context, i int) error {
			return s.Queue(backlog).Bury(ctx, conclave.JobID(1+i*(consoleItems/consoleDead)), fmt.Sprint("error ", i%20))
		}))
	for i := 0; i < 50 && err == nil; i++ {
		err = s.queueUp(sessions[50+i].Mutex(key(i%5)), key(i%5), 1+i/5)
	}
	return err
}

func (s *stage) watchConsoles() error {
	b := s.bench
	if err := s.fillForConsoles(); err != nil {
		return err
	}
	if _, err := b.settle(s.ctx); err != nil {
		return err
	}
	for _, screen := range consoleScreens() {
		var calls errgroup.Group
		began := time.Now()
		for _, p := range screen {
			calls.Go(func() error { return s.fetch(p) })
		}
		if err := calls.Wait(); err != nil {
			return err
		}
		b.Extra["slowest_screen_ms"] = max(b.Extra["slowest_screen_ms"], time.Since(began).Seconds()*1000)
	}

	var open atomic.Bool
	open.Store(true)
	for _, screen := range append(consoleScreens(), []poll{{seconds: 5}}) {
		for _, p := range screen {
			s.background(func() error { return s.repeat(p, &open) })
		}
	}
	s.pause(10 * time.Second) // the node learns what the calls cost
	before, err1 := b.Cluster.CPU()
	const idle = 30 * time.Second
	s.pause(idle)
	after, err2 := b.Cluster.CPU()
	b.Extra["cpu_percent"] = 100 * (after - before).Seconds() / idle.Seconds() / float64(runtime.NumCPU())

	var ratios []float64
	for slice := range consoleSlices {
		puts := map[bool]float64{}
		for _, with := range []bool{slice%2 == 0, slice%2 != 0} {
			open.Store(with)
			puts[with] = s.putFor(consoleSlice)
		}
		ratios = append(ratios, puts[true]/puts[false])
	}
	b.Extra["throughput_ratio"] = measure.Median(ratios)
	return errors.Join(err1, err2)
}

func (s *stage) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
	}
}

// repeat makes a call at its interval, in which only the time with open consoles counts.
func (s *stage) repeat(p poll, open *atomic.Bool) error {
	const tick = 100 * time.Millisecond
	for due := time.Duration(0); s.ctx.Err() == nil; s.pause(tick) {
		if !open.Load() {
			continue
		}
		if due -= tick; due <= 0 {
			if err := s.fetch(p); err != nil {
				return err
			}
			due = time.Duration(p.seconds) * time.Second
		}
	}
	return nil
}

// consoleClient keeps a connection for each poll.
var consoleClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100}}

// encoded returns the request in the binary encoding, which the console uses.
func (p poll) encoded() ([]byte, error) {
	if p.call == "" {
		return nil, nil
	}
	_, method, _ := strings.Cut(p.call, "/")
	kind, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName("conclave.v1." + method + "Request"))
	if err != nil {
		return nil, err
	}
	req := kind.New().Interface()
	if err := protojson.Unmarshal([]byte(p.body), req); err != nil {
		return nil, err
	}
	return proto.Marshal(req)
}

// fetch makes a call, or scrapes the metrics if the poll has none.
func (s *stage) fetch(p poll) error {
	method, path := http.MethodPost, "/conclave.v1."+p.call
	if p.call == "" {
		method, path = http.MethodGet, "/metrics"
	}
	encoded, err := p.encoded()
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(s.ctx, method, s.bench.Cluster.Endpoints()[0]+path, bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/proto")
	res, err := consoleClient.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, body)
	}
	return err
}

// putFor returns how many puts 64 callers complete in some time.
func (s *stage) putFor(d time.Duration) float64 {
	var puts atomic.Int64
	var callers sync.WaitGroup
	end := time.Now().Add(d)
	for caller := range 64 {
		callers.Go(func() {
			for time.Now().Before(end) && s.ctx.Err() == nil {
				if _, err := s.Put(s.ctx, "load/"+key(caller), valueOf(valueSize)); err != nil {
					s.fail(err)
				}
				puts.Add(1)
			}
		})
	}
	callers.Wait()
	return float64(puts.Load())
}

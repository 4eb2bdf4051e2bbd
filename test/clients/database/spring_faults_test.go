package database

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// shopBoots gives each shop its version of Spring Boot, so that one run covers both.
var shopBoots = [3]string{"boot4", "boot3", "boot4"}

// shops are three instances of the application Shop in the module spring-tests.
type shops struct {
	*workload
	addresses []string
	running   [3]*launch.Process
	// booked has the numbers that requests have returned.
	booked sync.Map
	count  atomic.Int64
}

// No update is lost, each committed row of the outbox becomes one job, and a rolling restart fails no balanced request.
//
// Promise R8.
func TestSpringFaults(t *testing.T) {
	testtier.Full(t)
	testtier.Timed(t) // a shop must start in time, also while the others are under load
	l := &workload{T: t, db: newSchema(t, postgres), cluster: profile.ForTest(t, profile.Config{Binary: conclaveBinary(t)})}
	l.db.exec(t, "CREATE TABLE wallet (id bigint PRIMARY KEY, balance bigint NOT NULL); INSERT INTO wallet VALUES (1, 0)")
	l.db.exec(t, "CREATE TABLE booked (job_key text PRIMARY KEY, number bigint NOT NULL)")
	newPostbox(t, l.db, l.cluster).startRelay()
	s := &shops{workload: l, addresses: launch.Addresses(len(shopBoots))}
	for i := range s.running {
		s.start(i)
	}
	s.survive()
	s.restart()
	s.reconcile()
}

func (s *shops) start(i int) {
	_, port, _ := strings.Cut(s.addresses[i], ":")
	cmd := spring(s, shopBoots[i], springPackage+".Shop", "--spring.application.name=shop", "--server.address=127.0.0.1", "--server.port="+port,
		"--spring.datasource.url="+s.db.jdbcURL(), "--spring.cloud.compatibility-verifier.enabled=false",
		"--conclave.discovery.host=127.0.0.1", "--conclave.fence.data-source=dataSource", "--conclave.ttl=4s", "--spring.jpa.open-in-view=false")
	cmd.Env = append(launch.Environment(), environment(s, s.cluster, profile.Work, profile.Register, profile.ReadServices)...)
	s.running[i] = startLogged(s.T, cmd)
	if !testkit.Poll(3*launch.Patience, func() bool { return !s.running[i].Runs() || s.post(i, "/book") == nil }) || !s.running[i].Runs() {
		s.Fatalf("shop %d has not started", i)
	}
}

// post books once. Two requests must never get the same number.
func (s *shops) post(i int, path string) error {
	response, err := (&http.Client{Timeout: time.Minute}).Post("http://"+s.addresses[i]+path, "", nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %v", response.Status, body, err)
	}
	number, err := strconv.Atoi(string(body))
	if _, repeated := s.booked.LoadOrStore(number, true); err != nil || repeated {
		s.Errorf("%s: shop %d has booked %q, which is invalid or repeated", testtier.ViolationMark, i, body)
	}
	s.count.Add(1)
	return nil
}

// load repeats a request to each of some shops until stop is called.
func (s *shops) load(request func(shop int), shops ...int) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var group sync.WaitGroup
	for _, i := range shops {
		group.Go(func() {
			for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
				request(i)
			}
		})
	}
	return func() {
		cancel()
		group.Wait()
	}
}

func (s *shops) awaitProgress() {
	s.Helper()
	if want := s.count.Load() + 20; !testkit.Poll(launch.Patience, func() bool { return s.count.Load() >= want }) {
		s.Fatal("the shops book nothing")
	}
}

func (s *shops) survive() {
	defer s.load(func(i int) { _ = s.post(i, "/book") }, 0, 0, 1, 1, 2)() // requests may fail
	s.awaitProgress()
	s.running[0].Kill()
	s.awaitProgress()
	s.start(0)
	s.pause(1)
	s.pause(2)
	leader := s.leader()
	leader.Kill()
	s.awaitProgress()
	testkit.Must(s, leader.Restart())
}

// pause stops a shop until the others have made progress.
func (s *shops) pause(i int) {
	testkit.Must(s, s.running[i].Signal(syscall.SIGSTOP))
	defer func() { testkit.Must(s, s.running[i].Signal(syscall.SIGCONT)) }()
	s.awaitProgress()
}

func (s *shops) restart() {
	for i := range s.running {
		s.awaitInstances()
		stop := s.load(func(via int) {
			if err := s.post(via, "/balanced"); err != nil {
				s.Errorf("a balanced request has failed while shop %d restarted: %v", i, err)
			}
		}, (i+1)%3, (i+2)%3)
		s.awaitProgress()
		_, err := s.running[i].End(syscall.SIGTERM)
		s.awaitProgress()
		stop()
		testkit.Must(s, err)
		s.start(i)
	}
}

func (s *shops) awaitInstances() {
	if !testkit.Poll(launch.Patience, func() bool {
		n := 0
		for _, err := range s.cluster.Root.Instances(s.Context(), "shop") {
			testkit.Must(s, err)
			n++
		}
		return n == len(s.running)
	}) {
		s.Fatal("the registry does not have the three shops")
	}
}

func (s *shops) reconcile() {
	balance := s.db.number(s, "SELECT balance FROM wallet")
	testkit.Poll(2*launch.Patience, func() bool { return s.db.number(s, "SELECT count(DISTINCT number) FROM booked") == balance })
	jobs, numbers := s.db.number(s, "SELECT count(*) FROM booked"), s.db.number(s, "SELECT count(DISTINCT number) FROM booked")
	if balance < s.count.Load() {
		s.Error(testtier.ViolationMark)
	}
	if balance < s.count.Load() || jobs != balance || numbers != balance {
		s.Errorf("%d requests have succeeded, the balance is %d, and %d jobs have %d different numbers", s.count.Load(), balance, jobs, numbers)
	}
}

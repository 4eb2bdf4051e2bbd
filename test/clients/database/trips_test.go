package database

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/conclavehq/conclave/internal/testport"
)

// tripCounter is a proxy that counts how often a server responds to new bytes from its client.
type tripCounter struct {
	port  int
	trips atomic.Int64
}

func countTrips(t testing.TB, target int) *tripCounter {
	listener := testport.Listen(t)
	c := &tripCounter{port: listener.Addr().(*net.TCPAddr).Port}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", target))
			if err != nil {
				client.Close() // the worker reports it
				continue
			}
			var asked atomic.Bool
			go relay(server, client, func() { asked.Store(true) })
			go relay(client, server, func() {
				if asked.Swap(false) {
					c.trips.Add(1)
				}
			})
		}
	}()
	return c
}

func relay(to, from net.Conn, received func()) {
	defer to.Close()
	for buffer := make([]byte, 32<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		received()
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// The fence adds at most two round trips to a leader's transaction, or eight on MySQL.
func roundTrips(s *scene) {
	counter := countTrips(s, s.db.port)
	s.reopen(func(r *request) { r.Port = counter.port })
	campaign := lock(s.name, longTTL)
	campaign.Kind = "election"
	s.do(campaign)
	// The minimum excludes Advance, and a driver's preparing of statements and checking of connections.
	fewest := func(begin request) int64 {
		least := int64(1000)
		for range 10 {
			before := counter.trips.Load()
			s.do(begin, read, add, commit)
			least = min(least, counter.trips.Load()-before)
		}
		return least
	}
	unfenced, fenced := fewest(request{Op: "begin", Unfenced: true}), fewest(begin)
	s.Logf("%d round trips without the fence, %d with it", unfenced, fenced)
	more := map[*server]int64{postgres: 2, mariadb: 2, mysql84: 8}[s.db.server]
	if unfenced < 3 || fenced > unfenced+more {
		s.Errorf("want at least 3 without the fence, and at most %d more with it", more)
	}
}

package database

import (
	"encoding/hex"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// tablesReleases has the releases with the fence and the outbox, and the directory of each one's driver.py.
var tablesReleases = map[string]string{
	"0a7823b5": "test/database", "431b9a69": "test/clients/database", "27a87827": "test/clients/database", "d4d58aab": "test/clients/database",
}

// Promise U1: the tables of the release's manual work with the current clients, as do the rows that its
// Python client has written. That client then continues with their rows.
func TestReleasedTables(t *testing.T) {
	testtier.Full(t)
	for release := range tablesReleases {
		t.Run(release, func(t *testing.T) { testReleasedTables(t, release) })
	}
}

func testReleasedTables(t *testing.T, release string) {
	source := launch.Source(t, release)
	for _, d := range mainDrivers {
		t.Run(d.String(), func(t *testing.T) {
			t.Parallel()
			db, cluster := newSchemaOf(t, d.server, source), sharedCluster(t)
			p := newPostbox(t, db, cluster)
			python := driver{"python", pick(d.server, "psycopg", "pymysql"), d.server}
			cmd := command(t, python.language)
			cmd.Dir = filepath.Join(source, tablesReleases[release])
			old := startCommand(t, cluster, python, cmd, "PYTHONPATH="+filepath.Join(source, "clients/python/src"))

			name := unique()
			for i, w := range []*worker{old, startWorker(t, cluster, d), old} {
				s := &scene{T: t, cluster: cluster, db: db, w: w, name: name}
				s.do(w.opening(db))
				token := s.lock()
				s.do(begin, add, request{Op: "enqueue", Name: p.queue, Text: hex.EncodeToString([]byte{byte(i)})}, commit, request{Op: "unlock"})
				s.wantRow(s.id(), "default", token)
				s.wantCounter(int64(i + 1))
			}

			p.says(0, "exist", "outbox", "tables", "--create") // the upgrade step for kept rows
			p.relay(db.DB, p.client())
			p.awaitRows(0)
			q := cluster.Root.Queue(p.queue)
			jobs := append(p.jobs(q, conclave.JobDelayed), p.jobs(q, conclave.JobBlocked)...)
			if len(jobs) != 3 {
				t.Fatalf("the queue has the jobs %+v", jobs)
			}
			for i, j := range jobs {
				if string(j.Body) != string([]byte{byte(i)}) || j.Priority != 5 || j.Group != "group" || j.MaxAttempts != 3 {
					t.Errorf("job %d is %+v", i, j)
				}
			}
		})
	}
}

// floorReleases has the releases whose CLI stores a floor for the fence, and keeps relayed rows.
var floorReleases = []string{"27a87827", "d4d58aab"}

// Promises U1, R8: a floor that a release has stored still fences, and the current CLI raises it.
func TestReleasedFloor(t *testing.T) {
	eachFloorRelease(t, func(t *testing.T, db *schema, old string) {
		p := newPrunerOf(t, db, old)
		session := newSession(p)
		former := p.useOnce(session, p.name)
		p.says("deleted 1 row", "prune")

		p.binary = conclaveBinary(t)
		p.says("can be pruned", "tables", "--create")
		p.wantFenced(former)
		later := p.useOnce(session, p.name)
		p.says("deleted 1 row", "prune")
		p.wantFenced(later)
	})
}

// Promise U1: the rows that a release's relay has kept are replayed with the same keys.
func TestReleasedKeptRows(t *testing.T) {
	eachFloorRelease(t, func(t *testing.T, db *schema, old string) {
		p := newPostbox(t, db, sharedCluster(t))
		once := strings.Fields("outbox relay --name billing --keep 72h --once")
		p.add("a", "b")
		for _, args := range [][]string{{"outbox", "tables", "--create"}, once} {
			cmd := p.conclave(args...)
			cmd.Path = old
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%q: %v\n%s", args, err, out)
			}
		}
		first := p.keys()

		code, text := 0, "added 2 rows to the outbox"
		if strings.Contains(t.Name(), "27a87827") { // its relays did not record when they began to keep rows
			code, text = 1, text+"\nconclave: rows may be missing"
		}
		p.says(code, text, "outbox", "replay", "--since", time.Now().Add(-time.Hour).Format(time.RFC3339))
		p.says(0, "relayed 2 rows", once...)
		p.want("a", "b", "a", "b")
		if keys := p.keys(); !slices.Equal(keys, slices.Concat(first, first)) {
			t.Errorf("the jobs have the keys %q, and the first two had %q", keys, first)
		}
	})
}

// eachFloorRelease runs a subtest with the fence table and the binary of each such release, on each server.
func eachFloorRelease(t *testing.T, test func(t *testing.T, db *schema, old string)) {
	testtier.Full(t)
	for _, release := range floorReleases {
		for _, s := range servers {
			t.Run(release+"/"+s.name, func(t *testing.T) {
				test(t, newSchemaOf(t, s, launch.Source(t, release)), launch.Release(t, release))
			})
		}
	}
}

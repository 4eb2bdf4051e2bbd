package database

import (
	"encoding/hex"
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// tablesReleases has the releases with the fence and the outbox, from 0.4.0 on, and the directory of each one's driver.py.
var tablesReleases = map[string]string{"0a7823b5": "test/database", "431b9a69": "test/clients/database"}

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

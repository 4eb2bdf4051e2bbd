package cluster_test

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/internal/format/snapshot"
)

// listed returns the namespaces of a backup.
func listed(t *testing.T, file []byte) []backup.Listed {
	t.Helper()
	r, err := backup.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	contents, err := r.Count()
	if err != nil {
		t.Fatal(err)
	}
	return contents.Namespaces
}

// savedRecords returns the records of a namespace backup. It omits a compacted revision of 0, which
// only BackupNamespace adds to a history that was never compacted.
func savedRecords(t *testing.T, file []byte) map[string]string {
	t.Helper()
	records := make(map[string]string)
	saved, err := backup.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	_, state, err := saved.Next()
	if err != nil {
		t.Fatal(err)
	}
	r, err := snapshot.NewReader(state)
	for err == nil {
		var key, value []byte
		if key, value, err = r.Next(); err == nil && string(key[4:])+string(value) != "\x01\x10\x01\x00" {
			records[string(key)] = string(value)
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return records
}

// The namespaces share a shard. One is empty, and one has the shifted clock of an earlier restore.
func TestExtractEqualsNamespaceBackup(t *testing.T) {
	a := newRig(t, 1, func(c *cluster.Config) { c.DataShards = 1 }).nodes[0]
	a.putIn("default", "k", "v")
	var first, all bytes.Buffer
	err := a.Backups().BackupNamespace(within(t), "default", 0, &first)
	a.putIn("default", "k", "w")
	if err = errors.Join(err,
		second(a.CreateNamespace(within(t), "empty", api.NamespaceOptions{MaxBytes: 1 << 30, MaxWrites: 7})),
		second(a.Backups().RestoreNamespace(within(t), "restored", 1, &first)),
		a.Backups().Backup(within(t), &all),
	); err != nil {
		t.Fatal(err)
	}
	namespaces := listed(t, all.Bytes())
	if len(namespaces) != 3 {
		t.Fatalf("the backup lists %+v", namespaces)
	}
	for _, ns := range namespaces {
		var got, want bytes.Buffer
		if err := errors.Join(backup.Extract(&got, bytes.NewReader(all.Bytes()), ns), a.Backups().BackupNamespace(within(t), ns.Name, 0, &want)); err != nil {
			t.Fatal(err)
		}
		if !maps.Equal(savedRecords(t, got.Bytes()), savedRecords(t, want.Bytes())) || listed(t, got.Bytes())[0] != ns || listed(t, want.Bytes())[0] != ns {
			t.Errorf("%+v is extracted as\n%x, want\n%x", ns, got.Bytes(), want.Bytes())
		}
	}
}

func TestConfirmedBackupSurvivesARestart(t *testing.T) {
	r := newRig(t, 1)
	a, made := r.nodes[0], time.Now().Add(-time.Hour)
	id := a.Status().ClusterID
	wantSentence(t, a.Backups().Confirm(id+1, true, time.Now(), 0), "the backup is of cluster")
	if err := errors.Join(a.Backups().Confirm(id, true, made, 0), a.Backups().Confirm(id, true, made.Add(-time.Hour), 0)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int64{made.Unix(), 0} { // the second start finds a damaged file
		a.kill()
		r.startAll(a)
		if got := a.Stats().Backups.Cluster.Load(); got != want {
			t.Errorf("the last backup was at %d, want %d", got, want)
		}
		file := testkit.Value(os.OpenFile(filepath.Join(a.Config.Dir, "last-backup"), os.O_WRONLY, 0))(t)
		testkit.Must(t, errors.Join(file.Truncate(40), file.Close()))
	}
}

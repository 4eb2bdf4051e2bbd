package cluster

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/conclavehq/conclave/internal/backup"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/snapshot"
)

// staged is the namespace of a backup, in a state machine of its own that no log has. There it
// is checked and made ready, before anything is written to the cluster.
type staged struct {
	dir   string
	log   offlineLog
	id    uint32 // of the namespace
	owned bool   // the owners of its sessions are users of this cluster
	made  time.Time
	head  logv1.RestoredHead
}

// stage reads a whole backup.
func (c *Cluster) stage(ctx context.Context, in io.Reader) (*staged, error) {
	r, err := backup.NewReader(bufio.NewReaderSize(&roomyReader{c, in}, restoreBuffer))
	if err != nil {
		return nil, err
	}
	ns := r.Header().Namespace
	if ns == nil || len(r.Header().Shards) != 1 {
		return nil, refused(logv1.Reason_REASON_INVALID_ARGUMENT, "this is not a backup of one namespace")
	}
	shard, state, err := r.Next()
	if err != nil {
		return nil, err
	}
	if err := fileutil.MkdirAll(c.scratchDir()); err != nil {
		return nil, err
	}
	s := &staged{id: ns.ID, made: r.Header().Made, owned: r.Header().Cluster == c.id.ClusterID}
	if s.dir, err = os.MkdirTemp(c.scratchDir(), "restore-"); err != nil {
		return nil, err
	}
	if err := s.fill(ctx, c, shard, state); err != nil {
		return nil, errors.Join(err, s.close())
	}
	if _, _, err := r.Next(); !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// fill makes the state machine of the state of the shard that the namespace was in.
func (s *staged) fill(ctx context.Context, c *Cluster, shard uint64, state io.Reader) error {
	if _, err := s.log.open(&c.cfg, shard, 1, s.dir, false).Open(ctx.Done()); err != nil {
		return err
	}
	return s.log.machine.RecoverFromSnapshot(state, ctx.Done())
}

// refound makes the namespace go on far above its revision: whoever held something does not
// hold it any more. A record that makes no sense to the rules would panic.
func (s *staged) refound(skip, floor int64) (err error) {
	defer func() {
		if odd := recover(); odd != nil {
			err = fmt.Errorf("%w: %v", backup.ErrDamaged, odd)
		}
	}()
	s.log.epoch, s.log.last = s.log.machine.Epoch()+1, s.log.machine.Applied()
	f := &founding{skip: skip, floor: floor, endSessions: true}
	return f.refound(&s.log, []uint32{s.id})
}

func (s *staged) close() error {
	var err error
	if s.log.machine != nil {
		err = s.log.machine.Close()
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// records calls send for the records, in parts of about restoredPartBytes.
func (s *staged) records(ctx context.Context, send func([]*logv1.StoredRecord) error) error {
	token, err := s.log.machine.PrepareSnapshot()
	if err != nil {
		return err
	}
	out, in := io.Pipe()
	defer func() { _ = out.Close() }() // ends the other goroutine
	go func() { _ = in.CloseWithError(s.log.machine.SaveSnapshot(token, in, ctx.Done())) }()
	r, err := snapshot.NewReader(out)
	if err != nil {
		return err
	}
	var part []*logv1.StoredRecord
	for size := 0; ; {
		key, value, err := r.Next()
		if errors.Is(err, io.EOF) {
			return send(part)
		}
		if err != nil {
			return err
		}
		table := keys.TableOf(key)
		ofRequests := table >= keys.DedupeClient && table <= keys.DedupeResults // those to the one are none to the other
		if keys.NamespaceOf(key) != keys.Namespace(s.id) || ofRequests {
			continue
		}
		record := &logv1.StoredRecord{Key: bytes.Clone(key[keys.HeaderLen-1:]), Value: bytes.Clone(value)}
		if !s.owned {
			record.Value = backup.WithoutOwner(key, value)
		}
		part = append(part, record)
		if size += record.SizeVT(); size >= restoredPartBytes {
			if err := send(part); err != nil {
				return err
			}
			part, size = nil, 0
		}
	}
}

// roomyReader reads as long as this node's disk has room.
type roomyReader struct {
	cluster *Cluster
	in      io.Reader
}

// Read implements io.Reader.
func (r *roomyReader) Read(into []byte) (int, error) {
	if room := r.cluster.DiskRoom(); room.Short {
		return 0, ErrNoSpace
	}
	return r.in.Read(into)
}

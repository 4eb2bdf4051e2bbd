package seed

import (
	"crypto/md5"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftpb"
	"github.com/lni/dragonboat/v4/tools"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// Replica is a replica whose state is in place.
type Replica struct {
	Shard, ID uint64
	// Index is that of the last entry in the state.
	Index uint64
	// Term is that of this entry. It must not be below the epoch of the state: a leader
	// claims a shard by a term above it.
	Term uint64
	// Members has the NodeHost IDs of the shard's replicas, by replica ID.
	Members map[uint64]string
}

// blank is the file of a snapshot without content.
//
//go:embed blank.gbsnap
var blank []byte

// The first bytes of a snapshot file are the length of its header and the header.
const headerLength = 8

// Plant writes the Raft log of a replica into host's directory, which no process may use
// meanwhile. host must be as it is when the log is opened.
func Plant(host config.NodeHostConfig, r Replica) (err error) {
	// The tool compares this address with the members, which are NodeHost IDs here. The log
	// does not depend on it.
	host.RaftAddress = r.Members[r.ID]
	source := filepath.Join(host.NodeHostDir, fmt.Sprintf("seed-%d", r.Shard))
	if err := r.export(source); err != nil {
		return fmt.Errorf("cannot write the initial state of shard %d: %w", r.Shard, err)
	}
	// A start would take this directory for the log of another host.
	defer func() { err = errors.Join(err, fileutil.RemoveAll(source)) }()
	if err := tools.ImportSnapshot(host, source, r.Members, r.ID); err != nil {
		return fmt.Errorf("cannot initialize the Raft log of shard %d: %w", r.Shard, err)
	}
	return nil
}

// export writes a snapshot without content as Dragonboat exports one.
func (r Replica) export(dir string) error {
	var header raftpb.SnapshotHeader
	if err := header.Unmarshal(blank[headerLength : headerLength+binary.LittleEndian.Uint64(blank)]); err != nil {
		return err
	}
	name := fmt.Sprintf("snapshot-%016X.gbsnap", r.Index)
	record := raftpb.Snapshot{
		ShardID: r.Shard, Index: r.Index, Term: r.Term,
		Type: raftpb.OnDiskStateMachine, Dummy: true,
		Filepath: name, FileSize: uint64(len(blank)), Checksum: header.PayloadChecksum,
	}
	content, err := record.Marshal()
	if err != nil {
		return err
	}
	if err := fileutil.MkdirAll(dir); err != nil {
		return err
	}
	sum := md5.Sum(content)
	if err := fileutil.WriteFile(filepath.Join(dir, "snapshot.metadata"), append(sum[8:], content...)); err != nil {
		return err
	}
	return fileutil.WriteFile(filepath.Join(dir, name), blank)
}

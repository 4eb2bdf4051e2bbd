package replica

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/internal/callstack"
)

// The engine's snapshot files have a header, blocks with a checksum each, the total
// length of the blocks, and a magic word.
const (
	snapshotHeaderBytes = 1024
	snapshotBlockBytes  = 2 << 20
	snapshotSumBytes    = 4
	snapshotTailBytes   = 16
)

// snapshotWord ends the file.
var snapshotWord = []byte{0x3f, 0x5b, 0xcb, 0xf1, 0xfa, 0xba, 0x81, 0x9f}

// finished matches the directory name of a complete snapshot.
var finished = regexp.MustCompile(`^snapshot-[0-9A-F]{16}$`)

// checkSnapshots checks the engine's snapshot files in a data directory. The engine
// itself panics on a damaged block, in a goroutine where the panic cannot be recovered.
func checkSnapshots(dir datadir.Dir) error {
	files, err := dir.LogFiles("snapshot-part-*/snapshot-*-*/snapshot-*/snapshot-*.gbsnap")
	if err != nil {
		return err
	}
	for _, name := range files {
		if !finished.MatchString(filepath.Base(filepath.Dir(name))) {
			continue // incomplete: the engine removes it
		}
		if err := checkSnapshot(name); err != nil {
			return fmt.Errorf("the Raft log in %s is damaged: %s: %w", dir, name, err)
		}
	}
	return nil
}

// errBlocks means that the content of a file is not what was written.
var errBlocks = errors.New("the file is corrupt")

func checkSnapshot(name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	left := info.Size() - snapshotHeaderBytes - snapshotTailBytes
	if left < 0 {
		return errBlocks
	}
	var header [snapshotHeaderBytes]byte
	if _, err := file.ReadAt(header[:], 0); err != nil {
		return err
	}
	if !validHeader(header[:]) {
		return errBlocks
	}
	var tail [snapshotTailBytes]byte
	if _, err := file.ReadAt(tail[:], info.Size()-snapshotTailBytes); err != nil {
		return err
	}
	if binary.LittleEndian.Uint64(tail[:]) != uint64(left) || !bytes.Equal(tail[8:], snapshotWord) {
		return errBlocks
	}
	return checkBlocks(io.NewSectionReader(file, snapshotHeaderBytes, left), left)
}

// validHeader checks the header of a snapshot file: a length and a message. A received file has a checksum
// after the message, and others have one inside it.
func validHeader(raw []byte) bool {
	size := binary.LittleEndian.Uint64(raw)
	if size > snapshotHeaderBytes-8-snapshotSumBytes {
		return false
	}
	message := raw[8 : 8+size]
	if sum := binary.BigEndian.Uint32(raw[8+size:]); sum != 0 {
		return sum == crc32.ChecksumIEEE(message)
	}
	var header pb.SnapshotHeader
	if header.Unmarshal(message) != nil || len(header.HeaderChecksum) != snapshotSumBytes {
		return false
	}
	sum := binary.BigEndian.Uint32(header.HeaderChecksum)
	header.HeaderChecksum = nil
	return sum == crc32.ChecksumIEEE(pb.MustMarshal(&header))
}

// emptySnapshotBytes is the size of a snapshot file from which the engine has removed the state.
const emptySnapshotBytes = snapshotHeaderBytes + 16 + snapshotSumBytes + snapshotTailBytes

// hasState reports whether the engine can load a replica's state from a snapshot. It fails if the engine
// needs a file that is missing.
func (r *Replica) hasState(snapshot pb.Snapshot) (bool, error) {
	if snapshot.Index == 0 || snapshot.Dummy {
		return false, nil
	}
	name := fmt.Sprintf("snapshot-%016X", snapshot.Index)
	files, err := r.host.opts.Dir.LogFiles(fmt.Sprintf("snapshot-part-*/snapshot-%d-%d/%s/%s.gbsnap", r.shard, r.id, name, name))
	if err != nil || len(files) == 0 {
		return false, cmp.Or(err, errors.New(name+" is missing"))
	}
	info, err := os.Stat(files[0])
	return err == nil && info.Size() > emptySnapshotBytes, err
}

func checkBlocks(blocks io.Reader, left int64) error {
	block := make([]byte, min(left, snapshotBlockBytes+snapshotSumBytes))
	for ; left > 0; left -= int64(len(block)) {
		block = block[:min(left, int64(len(block)))]
		if _, err := io.ReadFull(blocks, block); err != nil {
			return err
		}
		if len(block) <= snapshotSumBytes {
			return errBlocks
		}
		content, sum := block[:len(block)-snapshotSumBytes], block[len(block)-snapshotSumBytes:]
		if !bytes.Equal(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(content)), sum) {
			return errBlocks
		}
	}
	return nil
}

var errSendsNoSnapshot = errors.New("a damaged replica sends no snapshot")

// hostRegistry keeps a damaged replica from beginning a snapshot. After a stream that fails, Dragonboat pauses
// the messages of all shards to that node, so repeated attempts would cost the intact shards their quorum.
type hostRegistry struct {
	*transport.Registry
	host *Host
}

// Create implements config.NodeRegistryFactory.
func (h hostRegistry) Create(id string, connections uint64, valid config.TargetValidator) (raftio.INodeRegistry, error) {
	_, err := h.Registry.Create(id, connections, valid)
	return h, err
}

// Resolve implements raftio.INodeRegistry.
func (h hostRegistry) Resolve(shard, replica uint64) (addr, connKey string, err error) {
	if r, ok := h.host.Replica(shard); ok && r.Damage() != nil && callstack.Has("/transport.(*Transport).getStreamSink") {
		return "", "", errSendsNoSnapshot
	}
	return h.Registry.Resolve(shard, replica)
}

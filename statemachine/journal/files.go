package journal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

const (
	manifestName    = "manifest"
	manifestVersion = 1
	// segmentBytes is the size from which a class continues in a new file.
	segmentBytes = 1 << 20
	// A class takes shareBytes for each week of the retention, and for at most maxShares of them.
	shareBytes = 16 << 20
	maxShares  = 12
	week       = 7 * 24 * time.Hour
)

var errLowOnDisk = errors.New("the disk is low on space")

// share returns how many bytes the files of a class may have.
func (j *Journal) share() int64 {
	return shareBytes * min(int64((j.opts.Retention-1)/week)+1, maxShares)
}

func (j *Journal) path(segment *storagev1.JournalSegment) string {
	return filepath.Join(j.opts.Dir, strconv.FormatUint(segment.Number, 10))
}

// load returns the manifest, or an empty one. It removes the files that this does not list.
func (j *Journal) load() *storagev1.JournalManifest {
	m, err := readManifest(filepath.Join(j.opts.Dir, manifestName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		j.opts.Log.Warn().Err(err).Msg("cannot read the journal, so this node's history begins now")
	}
	if err != nil || m.ClusterId != j.opts.Cluster || j.opts.Retention == 0 {
		m = &storagev1.JournalManifest{Version: manifestVersion, ClusterId: j.opts.Cluster}
		for range classes {
			m.Classes = append(m.Classes, &storagev1.JournalClass{})
		}
		if err := os.RemoveAll(j.opts.Dir); err != nil {
			j.opts.Log.Warn().Err(err).Msg("cannot remove the old journal")
		}
	}
	if m.Unfinished != nil {
		m.Unfinished, m.Unsummarized = nil, coarsen(union(m.Unsummarized, periods{m.Unfinished}))
	}
	j.removeUnlisted(m)
	return m
}

func readManifest(path string) (*storagev1.JournalManifest, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	m := new(storagev1.JournalManifest)
	if len(data) < crc32.Size || binary.BigEndian.Uint32(data) != crc32.Checksum(data[crc32.Size:], castagnoli) || m.UnmarshalVT(data[crc32.Size:]) != nil {
		return nil, errors.New("its manifest is damaged")
	}
	if m.Version != manifestVersion || len(m.Classes) != int(classes) {
		return nil, errors.New("a newer release has written it")
	}
	return m, nil
}

// removeUnlisted removes the files that a manifest does not list. The next call repeats what fails.
func (j *Journal) removeUnlisted(m *storagev1.JournalManifest) {
	listed := map[string]bool{manifestName: true}
	for _, class := range m.Classes {
		for _, segment := range class.Segments {
			listed[filepath.Base(j.path(segment))] = true
		}
	}
	files, _ := os.ReadDir(j.opts.Dir)
	for _, file := range files {
		if !listed[file.Name()] {
			_ = os.Remove(filepath.Join(j.opts.Dir, file.Name()))
		}
	}
}

// write appends the records in j.writing, evicts old ones, and stores the manifest m with those changes.
func (j *Journal) write(m *storagev1.JournalManifest) error {
	if err := fileutil.MkdirAll(j.opts.Dir); err != nil {
		return err
	}
	oldest, evicted := j.opts.Now().Add(-j.opts.Retention).UnixMilli(), false
	for class, records := range j.writing {
		if err := j.append(m, m.Classes[class], records); err != nil {
			return err
		}
		evicted = j.evict(m.Classes[class], oldest) || evicted
	}
	data, err := m.MarshalVT()
	if err != nil {
		return err
	}
	err = fileutil.WriteFile(filepath.Join(j.opts.Dir, manifestName), slices.Concat(binary.BigEndian.AppendUint32(nil, crc32.Checksum(data, castagnoli)), data))
	if err == nil && evicted {
		j.removeUnlisted(m)
	}
	return err
}

// append adds records to the last file of a class, or to a new one. A file spans a seventh of the retention at most, so
// that it expires soon after its first record.
func (j *Journal) append(m *storagev1.JournalManifest, class *storagev1.JournalClass, records batch) error {
	if len(records.data) == 0 {
		return nil
	}
	n := len(class.Segments)
	if n == 0 || class.Segments[n-1].Bytes >= segmentBytes || records.period.ToMs-class.Segments[n-1].Period.GetFromMs() > j.opts.Retention.Milliseconds()/7 {
		m.LastSegment++
		class.Segments = append(class.Segments, &storagev1.JournalSegment{Number: m.LastSegment})
	}
	segment := class.Segments[len(class.Segments)-1]
	file, err := os.OpenFile(j.path(segment), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(records.data, segment.Bytes)
	segment.Bytes += int64(len(records.data))
	segment.Checksum = crc32.Update(segment.Checksum, castagnoli, records.data)
	segment.Period = widen(widen(segment.Period, records.period.FromMs), records.period.ToMs)
	return errors.Join(err, file.Sync(), file.Close())
}

// evict takes the expired files out of a class, and the oldest ones beyond its share.
func (j *Journal) evict(class *storagev1.JournalClass, oldestMs int64) (evicted bool) {
	var bytes int64
	for _, segment := range class.Segments {
		bytes += segment.Bytes
	}
	n := len(class.Segments)
	for len(class.Segments) > 0 && (bytes > j.share() || class.Segments[0].Period.GetToMs() < oldestMs) {
		class.EvictedMs = max(class.EvictedMs, class.Segments[0].Period.GetToMs())
		bytes, class.Segments = bytes-class.Segments[0].Bytes, class.Segments[1:]
	}
	return len(class.Segments) < n
}

func hasExpired(m *storagev1.JournalManifest, oldestMs int64) bool {
	return slices.ContainsFunc(m.Classes, func(class *storagev1.JournalClass) bool {
		return len(class.Segments) > 0 && class.Segments[0].Period.GetToMs() < oldestMs
	})
}

// read returns the records of a file, in buffer. What it cannot read is zero, and so counts as damaged.
func (j *Journal) read(segment *storagev1.JournalSegment, buffer *[]byte) batch {
	data, n := slices.Grow((*buffer)[:0], int(segment.Bytes))[:segment.Bytes], 0
	if file, err := os.Open(j.path(segment)); err == nil {
		n, _ = file.ReadAt(data, 0)
		_ = file.Close()
	}
	clear(data[n:])
	*buffer = data
	return batch{data, segment.Period, crc32.Checksum(data, castagnoli) == segment.Checksum}
}

package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
)

// Verify is Check, but also reports damage as a read does.
func (d *DB) Verify(ctx context.Context, bytesPerSecond int64) error {
	err := d.Check(ctx, bytesPerSecond)
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrClosed) {
		d.ReportDamage(err)
	}
	return err
}

// Check checks the manifest and every block of the DB's files, bypassing its caches. The DB stays usable
// after an error. A rate of 0 is no limit. Close waits for it.
func (d *DB) Check(ctx context.Context, bytesPerSecond int64) error {
	if err := d.acquire(); err != nil {
		return err
	}
	defer d.views.Done()
	w := d.witness
	w.readOnly = true // callers retry after an error, and a failed fsync must not be retried (promise S3)
	d.witnessing.Lock()
	err := w.check()
	if err != nil { // Pebble may just have replaced the manifest
		err = w.check()
	}
	d.witnessing.Unlock()
	if err == nil {
		throttle := &pause.Throttle{BytesPerSecond: bytesPerSecond}
		err = d.checkFiles(func(path string) error { return d.verifyFile(ctx, path, throttle) })
	}
	return err
}

// ReportDamage reports the failed check of a file as a read does, unless a resource or a permission was lacking.
func (d *DB) ReportDamage(err error) {
	if !fileutil.Environmental(err) && !d.log.checkDamage(err) {
		d.log.damage("damaged data: %v", err)
	}
}

// checkBlobFiles checks that the blob files exist and are complete. Pebble does that only for tables.
func (d *DB) checkBlobFiles() error {
	return d.checkFiles(func(path string) error {
		if filepath.Ext(path) != ".blob" {
			return nil
		}
		return checkFooter(d.files, path)
	})
}

// checkFiles calls check for each table and blob file, and returns the first error of one that is still in use.
func (d *DB) checkFiles(check func(path string) error) error {
	names, err := d.liveFiles()
	if err != nil {
		return err
	}
	for _, name := range names {
		path := d.files.PathJoin(d.witness.dir, name)
		failure := check(path)
		if errors.Is(failure, fs.ErrNotExist) {
			failure = d.confirmMissing(name, failure)
		}
		if failure != nil {
			return fmt.Errorf("%s: %w", path, failure)
		}
	}
	return nil
}

// liveFiles returns the sorted names of the tables, and those that their blob files were created with.
func (d *DB) liveFiles() (names []string, err error) {
	levels, err := d.pebble.SSTables()
	for _, table := range slices.Concat(levels...) {
		names = append(names, filesOf(table)...)
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

func filesOf(table pebble.SSTableInfo) []string {
	names := []string{fmt.Sprintf("%06d.sst", uint64(table.BackingSSTNum))}
	for _, id := range table.GetBlobReferenceFiles() {
		names = append(names, fmt.Sprintf("%06d.blob", uint64(id)))
	}
	return names
}

// confirmMissing returns failure unless a compaction has replaced the file. Pebble can also rewrite a blob
// file under a name that its API does not reveal. If there is such a candidate, reading the values decides.
func (d *DB) confirmMissing(name string, failure error) error {
	present, err := d.files.List(d.witness.dir)
	if err != nil {
		return err
	}
	levels, err := d.pebble.SSTables()
	if err != nil {
		return err
	}
	var user *pebble.SSTableInfo
	named := make(map[string]bool)
	for _, table := range slices.Concat(levels...) {
		for _, file := range filesOf(table) {
			if named[file] = true; file == name {
				user = &table
			}
		}
	}
	if user == nil {
		return nil
	}
	rewritten := func(file string) bool { return filepath.Ext(file) == ".blob" && !named[file] && newer(file, name) }
	if filepath.Ext(name) != ".blob" || !slices.ContainsFunc(present, rewritten) {
		return failure
	}
	iter, err := d.pebble.NewIter(&pebble.IterOptions{LowerBound: user.Smallest.UserKey, UpperBound: slices.Concat(user.Largest.UserKey, []byte{0})})
	if err != nil {
		return err
	}
	for valid := iter.First(); valid && err == nil; valid = iter.Next() {
		_, err = valueAt(iter)
	}
	return errors.Join(err, iter.Close())
}

func (d *DB) verifyFile(ctx context.Context, path string, throttle *pause.Throttle) error {
	file, err := d.files.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	readable, err := sstable.NewSimpleReadable(throttledFile{checkedFile{File: file}, ctx, throttle})
	if err != nil {
		return err
	}
	if filepath.Ext(path) == ".blob" {
		return verifyBlobs(ctx, readable)
	}
	table, err := sstable.NewReader(ctx, readable, d.reading)
	if err != nil {
		return err
	}
	return errors.Join(table.ValidateBlockChecksums(), table.Close())
}

// The index block of a blob file has a header, and a column with the bounds of the value blocks.
const (
	blobIndexHeaderBytes = 4
	blobIndexOffsets     = 1
)

func verifyBlobs(ctx context.Context, file objstorage.Readable) error {
	reader, err := blob.NewFileReader(ctx, file, blob.FileReaderOptions{})
	if err != nil {
		return err
	}
	index, err := reader.ReadIndexBlock(ctx, block.NoReadEnv, nil)
	if err != nil {
		return err
	}
	defer index.Release()
	var columns colblk.BlockDecoder
	columns.Init(index.BlockData(), blobIndexHeaderBytes)
	bounds := colblk.DecodeColumn(&columns, blobIndexOffsets, columns.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	for i := range columns.Rows() {
		values, err := reader.ReadValueBlock(ctx, block.NoReadEnv, nil,
			block.Handle{Offset: bounds.At(i), Length: bounds.At(i+1) - bounds.At(i) - block.TrailerLen})
		if err != nil {
			return err
		}
		values.Release()
	}
	return reader.Close()
}

// throttledFile limits the rate at which a file is read.
type throttledFile struct {
	vfs.File
	ctx      context.Context
	throttle *pause.Throttle
}

// ReadAt implements io.ReaderAt.
func (f throttledFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.throttle.Add(f.ctx, len(p)); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, offset)
}

// Close leaves the file to its owner.
func (throttledFile) Close() error { return nil }

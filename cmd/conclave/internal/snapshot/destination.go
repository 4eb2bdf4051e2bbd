package snapshot

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// writeAtomically passes a temporary file and its name to write, and renames the file once it is
// complete and synced. If path is -, it writes to standard output, and the name is empty.
func writeAtomically(a *cli.App, r *reserve, path string, write func(out io.Writer, part string) error) (err error) {
	if path == "-" {
		file := stdoutFile(a)
		if file == nil {
			return write(a.Stdout(), "")
		}
		if err := write(r.writer(file), ""); err != nil {
			return err
		}
		return file.Sync()
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return cli.UsageErrorf("%s is a directory: name a file, or set --every or --keep", path)
	} else if err == nil && !info.Mode().IsRegular() {
		return cli.UsageErrorf("%s is not a regular file, and would be replaced: use - and redirect standard output", path)
	}
	part, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".part-")
	if errors.Is(err, fs.ErrNotExist) {
		return &fs.PathError{Op: "open", Path: path, Err: syscall.ENOENT} // without the temporary name
	}
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = part.Close()
			_ = os.Remove(part.Name())
		}
	}()
	if err := write(r.writer(part), part.Name()); err != nil {
		return err
	}
	if err := errors.Join(part.Sync(), part.Close()); err != nil {
		return err
	}
	return fileutil.Rename(part.Name(), path)
}

// stdoutFile returns standard output if it is a regular file, and otherwise nil.
func stdoutFile(a *cli.App) *os.File {
	if file, ok := a.Stdout().(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return file
		}
	}
	return nil
}

// trackedWriter remembers its first error.
type trackedWriter struct {
	out io.Writer
	err error
}

func (w *trackedWriter) Write(data []byte) (int, error) {
	n, err := w.out.Write(data)
	w.err = cmp.Or(w.err, err)
	return n, err
}

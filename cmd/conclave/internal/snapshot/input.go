package snapshot

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/format/archive"
	"github.com/conclavehq/conclave/internal/format/backup"
)

const (
	inputBuffer = 256 << 10
	// magicBytes is enough of a file to detect its format.
	magicBytes = 64
)

// input is a snapshot in a file or on standard input, which may be encrypted. Reading it yields the
// plaintext.
type input struct {
	*bufio.Reader
	ctx context.Context
	app *cli.App
	// name is for messages, and format is a value of --format.
	name, format string
	// file is nil unless the input can be read again. identities decrypt it, if it is encrypted.
	file       *os.File
	identities []age.Identity
	encrypted  bool
	cleanups   []func() error
}

func identityFlag(cmd *cobra.Command, paths *[]string) {
	cmd.Flags().StringArrayVar(paths, "identity", nil, "decrypt with the age private keys in this `file`; may be repeated")
}

// openInput opens a file, or standard input if path is -, and detects its format.
func openInput(ctx context.Context, a *cli.App, path string, identityFiles []string) (*input, error) {
	identities, err := readIdentities(identityFiles)
	if err != nil {
		return nil, err
	}
	in, raw := &input{ctx: ctx, app: a, name: "standard input", identities: identities}, a.Stdin()
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		in.name, in.cleanups, raw = path, append(in.cleanups, file.Close), file
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			in.file = file
		}
	} else if output.IsTerminal(raw) {
		return nil, cli.UsageErrorf("standard input is a terminal: pipe a snapshot into the command, or name a file")
	}
	if err = in.begin(raw); err == nil {
		err = in.detect()
	}
	if err != nil {
		in.close()
		return nil, err
	}
	if len(identities) > 0 && !in.encrypted {
		a.Warnf("%s is not encrypted", in.name)
	}
	return in, nil
}

// begin makes the input read the plaintext of raw.
func (in *input) begin(raw io.Reader) error {
	in.Reader = bufio.NewReaderSize(cli.Interruptible(in.ctx, raw), inputBuffer)
	start, err := in.Peek(magicBytes)
	switch raw = in.Reader; {
	case err != nil && err != io.EOF:
		return err
	case bytes.HasPrefix(start, []byte(armor.Header)):
		raw = armor.NewReader(raw)
	case !bytes.HasPrefix(start, []byte(ageMagic)):
		return nil
	}
	if len(in.identities) == 0 {
		return cli.UsageErrorf("%s is encrypted: set --identity to the file with its private key", in.name)
	}
	plain, err := age.Decrypt(raw, in.identities...)
	if err != nil {
		return in.failed(decryptionFailed(err))
	}
	in.Reader, in.encrypted = bufio.NewReader(decrypted{plain}), true
	return nil
}

func (in *input) detect() error {
	start, err := in.Peek(magicBytes)
	if err != nil && err != io.EOF {
		return in.failed(err)
	}
	switch _, err := archive.NewReader(bytes.NewReader(start)); {
	case len(start) == 0:
		return fmt.Errorf("%s is not a snapshot: it is empty", in.name)
	case backup.Begins(start):
		in.format = formatAll
	case errors.Is(err, archive.ErrBolt):
		in.format = formatEtcd
	case errors.Is(err, archive.ErrForeign):
		return snapshotFailed(in.name, err)
	default:
		in.format = formatKeys
	}
	return nil
}

// failed adds the input's name to an error of reading it.
func (in *input) failed(err error) error {
	if errors.Is(err, errCiphertext) {
		err = errCiphertext // whatever was being parsed
	}
	return fmt.Errorf("%s: %w", in.name, err)
}

// retain prepares an unread input for Seek. It copies a stream to a temporary file, encrypted with a
// key that only this process has.
func (in *input) retain() error {
	if in.file != nil {
		return nil
	}
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		return err
	}
	if in.file, err = in.spool(key.Recipient()); err != nil {
		return err
	}
	in.identities = []age.Identity{key}
	_, err = in.Seek(0, io.SeekStart)
	return err
}

// Seek implements io.Seeker for the start of a retained input.
func (in *input) Seek(offset int64, whence int) (int64, error) {
	if offset != 0 || whence != io.SeekStart || in.file == nil {
		return 0, errors.ErrUnsupported
	}
	return 0, in.begin(io.NewSectionReader(in.file, 0, math.MaxInt64))
}

// plainPath returns the name of a file with the plaintext of an unread input, as etcd's format requires.
func (in *input) plainPath() (string, error) {
	if in.encrypted {
		in.app.Warnf("a snapshot in etcd's format is decrypted to temporary files in %s", os.TempDir())
	} else if in.file != nil {
		return in.file.Name(), nil
	}
	file, err := in.spool()
	if err != nil {
		return "", err
	}
	return file.Name(), nil
}

// spool copies the input to a temporary file. Only an unencrypted one keeps its name until close.
func (in *input) spool(recipients ...age.Recipient) (*os.File, error) {
	const noRoom = "cannot make a temporary copy of %s: %w; set TMPDIR to a writable directory with enough space, or name a file"
	file, err := os.CreateTemp("", "conclave-")
	if err != nil {
		return nil, fmt.Errorf(noRoom, in.name, err)
	}
	remove := func() error { return os.Remove(file.Name()) }
	if len(recipients) == 0 || remove() != nil { // Windows cannot remove an open file
		in.cleanups = append(in.cleanups, remove)
	}
	in.cleanups = append(in.cleanups, file.Close)
	out := &trackedWriter{out: file}
	err = encrypt(out, recipients, func(out io.Writer) error {
		_, err := io.Copy(out, in)
		return err
	})
	switch {
	case out.err != nil:
		return nil, fmt.Errorf(noRoom, in.name, out.err)
	case err != nil:
		return nil, in.failed(err)
	}
	return file, nil
}

func (in *input) close() {
	for _, cleanup := range slices.Backward(in.cleanups) {
		if err := cleanup(); err != nil {
			in.app.Warnf("%v", err)
		}
	}
}

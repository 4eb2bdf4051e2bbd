package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/fileutil"
)

const (
	// ageMagic begins a binary age file.
	ageMagic = "age-encryption.org/"
	// maxIdentityBytes is how much of an identity file is read, in case it is a backup instead.
	maxIdentityBytes = 16 << 20
)

var errCiphertext = errors.New("the encrypted snapshot is truncated or damaged")

// parseRecipients parses the values of --encrypt-to. Its errors omit them, because one may be a private key.
func parseRecipients(values []string) (all []age.Recipient, err error) {
	for i, value := range values {
		//lint:ignore SA1019 most existing keys are not post-quantum
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(value)))
		if err != nil {
			return nil, cli.UsageErrorf("--encrypt-to: value %d is not an age public key (age1…); `age-keygen -y FILE` prints that of an identity file", i+1)
		}
		all = append(all, parsed...)
	}
	// Some kinds of keys cannot be combined.
	if err := encrypt(io.Discard, all, func(io.Writer) error { return nil }); err != nil {
		return nil, cli.UsageErrorf("--encrypt-to: %w", err)
	}
	return all, nil
}

// encrypt passes write a writer that encrypts, or out itself if there are no recipients. After an error,
// the output lacks its last chunk, and so cannot pass for complete.
func encrypt(out io.Writer, recipients []age.Recipient, write func(io.Writer) error) error {
	if len(recipients) == 0 {
		return write(out)
	}
	plain, err := age.Encrypt(out, recipients...)
	if err != nil {
		return err
	}
	if err := write(plain); err != nil {
		return err
	}
	return plain.Close()
}

// readIdentities reads the files of --identity.
func readIdentities(paths []string) (all []age.Identity, err error) {
	for _, path := range paths {
		if strings.Contains(path, "AGE-SECRET-KEY-") {
			return nil, cli.UsageErrorf("--identity takes the name of a file, not the key itself")
		}
		file, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("--identity: %w", err)
		}
		parsed, err := parseIdentities(file)
		_ = file.Close()
		if err != nil {
			return nil, cli.UsageErrorf("--identity %s is not a private key file from age-keygen: %w", path, err)
		}
		all = append(all, parsed...)
	}
	return all, nil
}

// parseIdentities parses an identity file, and ignores the spaces around a pasted key.
func parseIdentities(file io.Reader) ([]age.Identity, error) {
	var text strings.Builder
	lines := fileutil.Lines(fileutil.Text(io.LimitReader(file, maxIdentityBytes)))
	for lines.Scan() {
		if strings.Contains(lines.Text(), "\x00") {
			return nil, errors.New("the file " + fileutil.NotText)
		}
		fmt.Fprintln(&text, strings.TrimSpace(lines.Text()))
	}
	if err := lines.Err(); err != nil {
		return nil, err
	}
	return age.ParseIdentities(strings.NewReader(text.String()))
}

// decryptionFailed explains an error of age. The result never matches io.ErrUnexpectedEOF, which
// callers would take for the end of the plaintext.
func decryptionFailed(err error) error {
	if _, wrongKey := errors.AsType[*age.NoIdentityMatchError](err); wrongKey {
		return errors.New("wrong key: the snapshot is not encrypted to any key in --identity")
	}
	if _, ofFile := errors.AsType[*os.PathError](err); ofFile || err == nil || err == io.EOF || errors.Is(err, context.Canceled) {
		return err
	}
	return errCiphertext
}

// decrypted applies decryptionFailed to the errors of a reader.
type decrypted struct{ in io.Reader }

func (d decrypted) Read(into []byte) (int, error) {
	n, err := d.in.Read(into)
	return n, decryptionFailed(err)
}

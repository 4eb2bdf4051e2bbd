package peers

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"
	"testing/iotest"
)

func enveloped(data []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(data))), data...)
}

// Each message takes one read, which returns although the next message has not been written.
func TestWholeMessagesJoinsPrefixAndData(t *testing.T) {
	r, w := io.Pipe()
	defer r.Close()
	body, buffer := &wholeMessages{ReadCloser: r}, make([]byte, 100)
	for _, data := range []string{"first", "", "third"} {
		message := enveloped([]byte(data))
		go func() {
			_, _ = w.Write(message[:envelopePrefix])
			if data != "" {
				_, _ = w.Write(message[envelopePrefix:])
			}
		}()
		if n, err := body.Read(buffer); err != nil || !bytes.Equal(buffer[:n], message) {
			t.Fatalf("read %q, %v; want %q", buffer[:n], err, message)
		}
	}
}

func TestWholeMessagesKeepsTheBytes(t *testing.T) {
	stream := bytes.Join([][]byte{enveloped(bytes.Repeat([]byte("x"), 100_000)), enveloped(nil), enveloped([]byte("y"))}, nil)
	for _, source := range []io.Reader{bytes.NewReader(stream), iotest.OneByteReader(bytes.NewReader(stream))} {
		var got bytes.Buffer
		if _, err := got.ReadFrom(&wholeMessages{ReadCloser: io.NopCloser(source)}); err != nil || !bytes.Equal(got.Bytes(), stream) {
			t.Errorf("read %d of %d bytes, %v", got.Len(), len(stream), err)
		}
	}
	_, err := io.ReadAll(&wholeMessages{ReadCloser: io.NopCloser(bytes.NewReader(stream[:3]))})
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a truncated prefix: %v", err)
	}
}

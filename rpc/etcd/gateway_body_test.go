package etcd_test

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
)

// endless is a value without an end.
type endless struct {
	began bool
	bytes int
}

func (e *endless) Read(p []byte) (int, error) {
	const begin = `{"key":"`
	if !e.began {
		e.began = true
		return copy(p, begin), nil
	}
	if e.bytes > 64<<20 {
		return 0, errors.New("64 MiB were read")
	}
	for i := range p {
		p[i] = 'a'
	}
	e.bytes += len(p)
	return len(p), nil
}

// The gateway refuses a body as soon as it is larger than any request, and takes
// the largest that etcd takes.
func TestGatewayBodies(t *testing.T) {
	s := newSite(t)
	post := func(body io.Reader) int {
		t.Helper()
		res, err := http.Post(s.plain+"/v3/kv/put", "application/json", body)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		return res.StatusCode
	}
	if code := post(&endless{}); code != http.StatusBadRequest {
		t.Errorf("a body without an end: %d", code)
	}
	if read := s.bodyBytes.Load(); read > 4<<20 {
		t.Errorf("the server read %d bytes of it", read)
	}
	const million = 1 << 20
	if code := post(strings.NewReader(`{"key":"YQ==","value":"` + strings.Repeat("AAAA", million/3) + `"}`)); code != http.StatusOK {
		t.Errorf("a value of %d bytes: %d", million, code)
	}
}

// A stream over one body may go on for days; only each of its messages is bounded.
func TestGatewayStreamsGoOn(t *testing.T) {
	s := newSite(t)
	asks := func(body io.Reader) (answers int) {
		t.Helper()
		res, err := http.Post(s.plain+"/v3/lease/keepalive", "application/json", body)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = res.Body.Close() }()
		for lines := bufio.NewScanner(res.Body); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), `{"result"`) {
				answers++
			}
		}
		return answers
	}
	const messages = 100
	message := `{"ID":"7"}` + strings.Repeat(" ", 64<<10) + "\n"
	for framing, body := range map[string]io.Reader{
		"Content-Length": strings.NewReader(strings.Repeat(message, messages)),
		"short":          strings.NewReader(strings.Repeat(message[:500]+"\n", messages)),
		"chunked":        io.MultiReader(strings.NewReader(strings.Repeat(message, messages))),
	} {
		if answers := asks(body); answers != messages {
			t.Errorf("%s: %d of %d messages were answered", framing, answers, messages)
		}
	}
	s.bodyBytes.Store(0)
	if answers := asks(&endless{}); answers > 0 || s.bodyBytes.Load() > 4<<20 {
		t.Errorf("of a message without an end %d bytes were read", s.bodyBytes.Load())
	}
}

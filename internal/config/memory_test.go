package config

import (
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/memory"
)

func TestMemoryLimit(t *testing.T) {
	for setting, want := range map[string]string{
		"auto": "", "128MiB": "", "2 GiB": "", "536870912": "",
		"512": "at least 128MiB", "127MiB": "at least 128MiB",
		"512M": "must be a size", "-1GiB": "must be a size", "50%": "must be a size", "99999999999TiB": "must be a size",
	} {
		s := Default()
		s.MemoryLimit = setting
		if err := s.Validate(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", setting, err, want)
		}
	}
	s := Server{MemoryLimit: "1GiB"}
	if got := s.Memory().Limit; got.Bytes != 1<<30 || got.Source != memory.FromSetting {
		t.Errorf("got %+v", got)
	}
}

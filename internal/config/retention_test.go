package config

import (
	"strings"
	"testing"
	"time"
)

func TestRetention(t *testing.T) {
	for _, c := range []struct {
		mode, value string
		want        Retention
		note, err   string
	}{
		{"periodic", "0", Retention{}, "", ""},
		{"revision", "0", Retention{}, "", ""},
		{"periodic", "1", Retention{For: time.Hour}, "", ""},
		{"periodic", "5m", Retention{For: 5 * time.Minute}, "", ""},
		{"periodic", "1000", Retention{For: 1000 * time.Hour}, "1000 hours", ""},
		{"revision", "1000", Retention{Revisions: 1000}, "", ""},
		{"revision", "1h", Retention{}, "not a number of revisions", ""},
		{"periodic", "-1", Retention{}, "", "must be a duration"},
		{"periodic", "0.5", Retention{}, "", "must be a duration"},
		{"revision", "-1", Retention{}, "", "must be a duration"},
		{"periodic", "9000000000", Retention{}, "", "means hours"},
		{"sometimes", "1h", Retention{}, "", "one of periodic, revision"},
	} {
		s, err := load(t, nil, "--auto-compaction-mode", c.mode, "--auto-compaction-retention", c.value)
		if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s %s: %v", c.mode, c.value, err)
			continue
		}
		if err == nil && (s.Retention() != c.want || !strings.Contains(strings.Join(s.Notes, ""), c.note) || c.note == "" && len(s.Notes) > 0) {
			t.Errorf("%s %s: %+v, %q", c.mode, c.value, s.Retention(), s.Notes)
		}
	}
}

func TestDefaultRetention(t *testing.T) {
	s, err := load(t, nil)
	if err != nil || s.Retention() != (Retention{For: time.Hour}) || s.RetentionIsSet {
		t.Errorf("the default is %+v, set: %v, %v", s.Retention(), s.RetentionIsSet, err)
	}
	if s, err = load(t, nil, "--auto-compaction-retention", "1h"); err != nil || !s.RetentionIsSet {
		t.Errorf("a flag with the default value does not count as set: %v", err)
	}
	if s, err = load(t, nil, "--auto-compaction-mode", "revision"); err != nil || s.Retention() != (Retention{}) || len(s.Notes) > 0 {
		t.Errorf("the mode alone gives %+v, %q, %v", s.Retention(), s.Notes, err)
	}
	if etcd := EtcdDefault(); etcd.Retention() != (Retention{}) {
		t.Errorf("etcd mode has %+v", etcd.Retention())
	}
}

func TestInitialClusterWithATrailingComma(t *testing.T) {
	s, err := load(t, nil, "--initial-cluster", "default=http://127.0.0.1:7401, ")
	if members, _ := s.Members(); err != nil || len(members) != 1 {
		t.Errorf("got %v, %v", members, err)
	}
}

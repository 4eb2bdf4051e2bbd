package main

import (
	"strings"
	"testing"
)

func TestOnlyAFullRunWritesThePage(t *testing.T) {
	for args, out := range map[string]string{
		"": ".", "-pairs 5 -dir /x -out y": "y", "-render": ".",
		"-pairs 2": "", "-quick": "", "-tls": "", "-sessions": "", "-workloads put-1": "", "-conclave x": "", "-baseline x": "", "-duration 1s -out y": "",
	} {
		if o, err := parse(strings.Fields(args)); err != nil || o.out != out {
			t.Errorf("%q: got %q, %v; want %q", args, o.out, err, out)
		}
	}
}

func TestChosen(t *testing.T) {
	for args, want := range map[string]string{
		"-workloads put-8":                   "put-8",
		"-workloads put-1,get-1,nodes3-put*": "put-1 get-1 nodes3-put-1 nodes3-put-256 nodes3-put-1000",
		"-sessions":                          "sessions heartbeats heartbeats-stopped heartbeats-starved holding holding-stopped holding-starved",
		"-growth":                            "growth",
		"-backup":                            "backup",
		"-workloads nothing":                 "",
		"-workloads sessions":                "sessions",
		"-sessions -workloads put-1":         "",
		"-backup -growth":                    "growth backup",
	} {
		o, err := parse(strings.Fields(args))
		if err != nil {
			t.Fatal(err)
		}
		chosen, err := o.chosen()
		var names []string
		for _, w := range chosen {
			names = append(names, w.Name)
		}
		if got := strings.Join(names, " "); got != want || (err == nil) != (want != "") {
			t.Errorf("%s: got %q, %v; want %q", args, got, err, want)
		}
	}
}

func TestMistakes(t *testing.T) {
	for _, args := range []string{"-pairs 0", "-duration -1s", "-render -quick", "put", "-clients 0", "-baseline x -tls"} {
		if _, err := parse(strings.Fields(args)); err == nil {
			t.Errorf("%q is taken", args)
		}
	}
}

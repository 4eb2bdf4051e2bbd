package grpcresolver

import (
	"testing"

	"github.com/conclavehq/conclave/internal/api/usable"
	conclave "github.com/conclavehq/conclave/sdk"
)

func TestAddressNeedsPort(t *testing.T) {
	for address, want := range map[string]bool{
		"10.0.0.1:80": true, "[::1]:80": true, "[::]:80": true, "web-1:80": true,
		"": false, "10.0.0.1": false, "::1": false, "web-1:": false, "web-1:0": false, "web-1:65536": false,
		"http://10.0.0.1": false, "unix:///run/web.sock": false, "unix:web.sock": false, "unix:80": false,
	} {
		filter, _ := filterOf("")
		got := (&watcher{filter: filter}).rank(conclave.Instance{Address: address, Status: conclave.InstanceServing, Weight: 1}) != usable.Never
		if got != want {
			t.Errorf("%q is usable: %t, want %t", address, got, want)
		}
	}
}

package core

import (
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Replicas store fingerprints, so these values are part of command format 12.
func TestFingerprintsDoNotChange(t *testing.T) {
	for _, c := range []struct {
		command string
		want    uint32
	}{
		{`put{key:"k" value:"v" lease_id:7}`, 0xd724549f},
		{`delete_range{key:"a" range_end:"b"}`, 0xf7a9e494},
		{`txn{compares{key:"k" number:3} success{enqueue{queue:"q" body:"b"}} failure{txn{success{range{key:"k"}}}}}`, 0x16f137a2},
		{`grant_lease{lease_id:7 ttl_ms:1000}`, 0x1becb708},
		{`acquire_locks{parts{name:"a"} parts{name:"b"} lease_id:7}`, 0xd2898fd9},
		{`release_locks{holds{name:"a" token:3}}`, 0x4fd6557},
		{`resign{name:"e" term:3}`, 0xeaec22d2},
		{`ack_job{queue:"q" job_id:3}`, 0x6b65da4e},
		{`register_instance{instance{service:"web" id:"w1" lease_id:7}}`, 0xdad2ae4b},
		{`add_counter{name:"c" delta:-1}`, 0x502e82c},
	} {
		var cmd logv1.Command
		if err := prototext.Unmarshal([]byte(c.command), &cmd); err != nil {
			t.Fatal(err)
		}
		if got := fingerprintOf(&cmd); got != c.want {
			t.Errorf("%s: got %#x, want %#x", c.command, got, c.want)
		}
	}
}

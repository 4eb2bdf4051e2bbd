package admission

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

var update = flag.Bool("update", false, "rewrite testdata/table.golden")

// variants are the commands whose fields matter.
var variants = []string{
	`campaign{} request_id{client:"new"}`,
	`campaign{} request_id{client:"resent"}`,
	`enqueue{continuing:true}`,
	`txn{success{ack_job{}} success{enqueue{}}}`,
	`txn{guards{claim{}} success{enqueue{}}}`,
	`txn{guards{mutex{}} success{enqueue{}}}`,
	`txn{success{enqueue{continuing:true}} success{enqueue{}}}`,
	`enqueue{} request_id{client:"resent"}`,
	`grant_lease{ttl_ms:61000}`,
	`grant_lease{ttl_ms:61000 card{}}`,
	`put{lease_id:1}`,
	`txn{success{txn{failure{put{lease_id:1}}}}}`,
	`txn{success{ack_job{}} success{put{}}}`,
	`grant_lease{card{}}`,
	`grant_lease{} request_id{}`,
	`grant_lease{card{purpose:"etcd v2 TTL"}}`,
	`update_instance{status:INSTANCE_STATUS_DOWN}`,
	`update_instance{metadata{key:"k"}}`,
	`update_instance{metadata{key:"k" value:"v"}}`,
	`set_counter{value:1}`,
	`set_counter{given:true}`,
	`set_rate{rate{}}`,
	`set_mutex_limit{remove:true}`,
	`set_queue_policy{queue:"new"}`,
	`set_queue_policy{queue:"dead"}`,
	`kick_jobs{queue:"dead"}`,
	`kick_selected_jobs{queue:"dead"}`,
	`kick_selected_jobs{queue:"dead" state:JOB_STATE_DELAYED}`,
	`txn{success{range{key:"large"}}} request_id{}`,
	`txn{success{range{key:"large"}} success{ack_job{}}} request_id{}`,
	`delete_range{key:"large" previous:true} request_id{}`,
	`restore_namespace{abandon:true}`,
	`create_namespace{name:"default"}`,
}

// encode encodes a command in the text format.
func encode(t *testing.T, text string) []byte {
	t.Helper()
	var command logv1.Command
	if err := prototext.Unmarshal([]byte(text), &command); err != nil {
		t.Fatal(err)
	}
	encoded, err := command.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

// eachOf returns a command for each field of a oneof.
func eachOf(m protoreflect.ProtoMessage, oneof protoreflect.Name, format string) (commands []string) {
	fields := m.ProtoReflect().Descriptor().Oneofs().ByName(oneof).Fields()
	for i := range fields.Len() {
		commands = append(commands, fmt.Sprintf(format, fields.Get(i).Name()))
	}
	return commands
}

// The states of a shard's nodes that the tests use.
var (
	unlimited  = levels{}
	nearDisk   = levels{jobSpace: high}
	diskLimit  = levels{jobSpace: full, keySpace: full, leasedSpace: full}
	memoryHigh = levels{memory: high}
	memoryFull = levels{memory: full}
	exhausted  = levels{memory: full, jobSpace: full, keySpace: full, leasedSpace: full, headroom: full}
	// columns are those of the golden table.
	columns = []levels{nearDisk, {jobSpace: full}, diskLimit, memoryHigh, memoryFull, exhausted, {writes: full}}
)

// verdicts returns a command's row of the table.
func verdicts(t *testing.T, command []byte) (row []string) {
	for _, l := range columns {
		r, verdict := newRig(t), "ok"
		backlog := nodes{most: &peerv1.MemoryUse{Kind: keys.KindJobs.String()}}
		if _, rejected := (&batch{gate: r.Gate, to: r, nodes: backlog}).decide(&candidate{encoded: command}, l); rejected {
			verdict = "rejected"
		} else if len(r.sessions.taken) > 0 {
			verdict = "reserve"
		}
		row = append(row, verdict)
	}
	return row
}

// The manual prints the table that decides.
func TestManualHasTheTable(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	for kind, name := range map[work]string{newWork: "New", continuing: "Continuing", ending: "Ending"} {
		row := "| " + name + " |"
		for _, admitted := range admits[kind] {
			row += map[bool]string{true: " accepted |", false: " rejected |"}[admitted]
		}
		if !bytes.Contains(page, []byte(row)) {
			t.Errorf("docs/limits.md lacks the row %q", row)
		}
	}
}

// Promise S5. Promise S6.
func TestEveryCommandUnderEveryLimit(t *testing.T) {
	const golden = "testdata/table.golden"
	var got bytes.Buffer
	table := tabwriter.NewWriter(&got, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "COMMAND\tJOBS HIGH\tJOBS FULL\tKEYS FULL\tMEMORY HIGH\tMEMORY FULL\tALL FULL\tWRITES FULL")
	for _, command := range slices.Concat(eachOf(&logv1.Command{}, "body", "%s{}"), eachOf(&logv1.TxnOp{}, "op", "txn{failure{%s{}}}"), variants) {
		fmt.Fprintf(table, "%s\t%s\n", command, strings.Join(verdicts(t, encode(t, command)), "\t"))
	}
	err := table.Flush()
	if err == nil && *update {
		err = os.WriteFile(golden, got.Bytes(), 0o644)
	}
	if want, _ := os.ReadFile(golden); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the table differs from %s; run this test with -update, and review the change (%v)", golden, err)
	}
}

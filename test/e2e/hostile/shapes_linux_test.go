package hostile

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// nest returns an empty message within depth rounds of fields, the outermost first.
func nest(depth int, fields ...protowire.Number) []byte {
	var headers [][]byte
	size := 0
	for range depth {
		for _, field := range slices.Backward(fields) {
			header := protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.BytesType), uint64(size))
			headers, size = append(headers, header), size+len(header)
		}
	}
	slices.Reverse(headers)
	return bytes.Join(headers, nil)
}

func within(field protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), content)
}

func jsonList(before, item string, n int, after string) []byte {
	return []byte(before + "[" + strings.Repeat(item+",", n) + item + "]" + after)
}

// shaped is a request in both encodings.
type shaped struct {
	path         string
	binary, json []byte
}

const (
	nativeTxn = "/conclave.v1.KVService/Txn"
	nativePut = "/conclave.v1.KVService/Put"
	etcdTxn   = "/etcdserverpb.KV/Txn"
)

// putJSON returns a PutRequest without a key, whose value is a JSON list of n empty objects.
func putJSON(n int) []byte {
	value := (&conclavev1.PutRequest{}).ProtoReflect().Descriptor().Fields().ByName("value").Number()
	return within(value, within(2, within(6, bytes.Repeat(nest(1, 1, 5), n))))
}

func costlyRequests() map[string]shaped {
	deep := func(open, end string) []byte {
		return []byte(strings.Repeat(open, 9000) + "{}" + strings.Repeat(end, 9000))
	}
	return map[string]shaped{
		"deep":        {nativeTxn, nest(400_000, 5, 4), deep(`{"success":[{"txn":`, "}]}")},
		"wide":        {nativeTxn, many(1_900_000, "\x2a\x00"), jsonList(`{"success":`, "{}", 1_300_000, "}")},
		"wide value":  {nativePut, putJSON(900_000), jsonList(`{"value":{"json":`, "{}", 1_300_000, "}}")},
		"dense value": {nativePut, putJSON(60_000), jsonList(`{"value":{"json":`, "{}", 60_000, "}}")},
		"etcd, deep":  {etcdTxn, nest(200_000, 2, 4), deep(`{"success":[{"request_txn":`, "}]}")},
		"etcd, wide":  {etcdTxn, many(400_000, "\x12\x02\x0a\x00"), jsonList(`{"compare":`, "{}", 600_000, "}")},
		"etcd, watch": {"/etcdserverpb.Watch/Watch", within(1, many(900_000, "\x28\x00")), nil},
		"permissions": {"/conclave.v1.MigrationService/ImportAuth", within(2, within(4, many(1_900_000, "\x12\x00"))), nil},
	}
}

// No request costs much more memory than its size, through any door. The kernel ends the node if it passes a cap.
func TestCostOfDecoding(t *testing.T) {
	const growth, callers = 224 << 20, 4 // the garbage collector doubles what is in use
	n := start(t)
	ways, before := doors(t, n), n.statusBytes(t, "VmHWM")
	limit := uint64(n.statusBytes(t, "VmData") + 2*growth)
	testkit.Must(t, unix.Prlimit(n.PID(), unix.RLIMIT_DATA, &unix.Rlimit{Cur: limit, Max: limit}, nil))
	check := func(name string, send func(context.Context) error) {
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				if err := send(testkit.Within(t, launch.Patience)); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		all.Wait()
		if grown := n.statusBytes(t, "VmHWM") - before; grown > growth {
			t.Fatalf("%s: the node has grown by %d MiB", name, grown>>20)
		}
	}

	all := methods("conclave.v1", "etcdserverpb")
	for name, r := range costlyRequests() {
		m := all[slices.IndexFunc(all, func(m method) bool { return m.path == r.path })]
		for _, d := range ways {
			if body := map[bool][]byte{false: r.binary, true: r.json}[d.json]; d.fits(m) && body != nil {
				check(name+" through "+d.name, func(ctx context.Context) error {
					code, text, err := d.send(ctx, m, body)
					if err == nil && code == codes.OK {
						return fmt.Errorf("the request was accepted: %.200s", text)
					}
					return err
				})
			}
		}
	}

	call := func(procedure conclavev1.Procedure, request []byte) []byte {
		return testkit.Value((&conclavev1.PipelineRequest{Calls: []*conclavev1.Call{{CallId: 1, Procedure: procedure, Request: request}}}).MarshalVT())(t)
	}
	smallTxn := call(conclavev1.Procedure_PROCEDURE_KV_TXN, bytes.Repeat(within(5, within(1, within(3, []byte("k")))), 128))
	for name, c := range map[string]struct {
		message []byte
		want    string
	}{
		"deep call":           {call(conclavev1.Procedure_PROCEDURE_KV_TXN, nest(400_000, 5, 4)), "too complex"},
		"wide call":           {call(conclavev1.Procedure_PROCEDURE_KV_TXN, many(1_900_000, "\x2a\x00")), "too complex"},
		"empty calls":         {many(1_900_000, "\x0a\x00"), "too complex"},
		"many dense calls":    {bytes.Repeat(smallTxn, 4000), "too many requests are waiting"},
		"wide call in JSON":   {jsonList(`{"calls":[{"callId":1,"procedure":"`+nativeTxn+`","request":{"success":`, "{}", 1_300_000, "}}]}"), "too complex"},
		"empty calls in JSON": {jsonList(`{"calls":`, "{}", 1_300_000, "}"), "too complex"},
	} {
		check(name, func(context.Context) error { return n.wantFromPipeline(c.message, c.want) })
	}
	t.Logf("the node has grown by %d MiB", (n.statusBytes(t, "VmHWM")-before)>>20)
}

// wantFromPipeline sends a message over a new pipeline, and waits for a text in the responses.
func (n *node) wantFromPipeline(message []byte, want string) error {
	conn, err := net.Dial("tcp", n.client)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(launch.Patience)) // it fails only on a closed connection
	protocol := "conclave-pipeline"
	if message[0] == '{' {
		protocol += "-json"
	}
	upgrade := "GET /conclave.v1.PipelineService/Pipeline HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: " + protocol + "\r\n\r\n\x00"
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32([]byte(upgrade), uint32(len(message))), message...)); err != nil {
		return err
	}
	var received bytes.Buffer
	for piece := make([]byte, 64<<10); !bytes.Contains(received.Bytes(), []byte(want)); {
		size, err := io.ReadAtLeast(conn, piece, 1)
		if received.Write(piece[:size]); err != nil {
			return fmt.Errorf("%w without %q, after %.300q", err, want, received.Bytes())
		}
	}
	return nil
}

// statusBytes returns a size from the process's status, and fails the test if the process has ended.
func (n *node) statusBytes(t *testing.T, field string) int64 {
	t.Helper()
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID())) // without it, the field is missing too
	found := regexp.MustCompile(field + `:\s*(\d+) kB`).FindSubmatch(status)
	if found == nil {
		t.Fatalf("the node has ended:\n%s", n.Tail())
	}
	return testkit.Value(strconv.ParseInt(string(found[1]), 10, 64))(t) << 10
}

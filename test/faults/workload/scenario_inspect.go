package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/rig/profile"
)

var inspectScenarios = []Scenario{
	{Name: "inspect", Workload: history.DataScenarios, Proves: []string{"L10", "R5"}, Every: 20 * time.Second, run: inspectNamespace},
}

// rawClient returns root's client for calls that the SDK does not make.
func (t *trial) rawClient() *http.Client {
	transport := t.load.pool.newTransport()
	if p := t.load.cfg.Profile; p != nil {
		transport.TLSClientConfig = cheap(must(p.UserTLS(profile.Root())))
	}
	t.cleanup(func(context.Context) { transport.CloseIdleConnections() })
	return &http.Client{Transport: transport}
}

// post makes one attempt of a call. Any goroutine may call it. Every failure is excused, so one that
// persists shows as a lack of progress.
func (t *trial) post(c *http.Client, node int, method string, message proto.Message) ([]byte, error) {
	body, err := proto.Marshal(message)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(t.ctx, http.MethodPost, t.load.cfg.Endpoints[node]+"/conclave.v1."+method, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/proto")
	res, err := c.Do(req)
	if err != nil {
		return nil, errors.Join(errAbandoned, err)
	}
	body, err = io.ReadAll(res.Body)
	if err = errors.Join(err, res.Body.Close()); err != nil || res.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("%w: %s: %s", errAbandoned, res.Status, body), err)
	}
	return body, nil
}

// inspectNamespace checks what `conclave why` and the console show.
func inspectNamespace(t *trial) {
	ctx, a, b, raw := t.ctx, t.session("a"), t.session("b"), t.rawClient()
	node := t.rand.IntN(len(t.load.cfg.Endpoints))
	inspect := func(method string, req, res proto.Message) {
		t.OK(proto.Unmarshal(must(t.post(raw, node, "InspectService/"+method, req)), res))
	}
	t.possess(a)
	outer := must(b.Mutex("outer").Lock(ctx))
	async(t, func(ctx context.Context) (*conclave.Hold, error) {
		return b.Mutex("m").Lock(b.Keeping(ctx, outer.Ref()))
	})
	t.until(func() bool { return must(t.sdk.Mutex("m").Info(ctx)).Waiting == 1 })
	m := must(t.sdk.Mutex("m").Info(ctx))
	t.Equal("R5", "the holder and the waiter", m.Hold.Card.Identity+m.Waiters[0].Card.Identity, "ab")
	t.Require("R5", !m.Hold.Card.Since.IsZero() && !m.Waiters[0].Card.Since.IsZero(), "a start time is missing in %+v", m)
	t.Equal(manual, "the root of a chain of waits", must(t.sdk.Explain(ctx, "outer", "")).RootBlockers, "[m]")

	var possessions conclavev1.ListPossessionsResponse
	inspect("ListPossessions", &conclavev1.ListPossessionsRequest{Namespace: t.name, LeaseId: int64(a.ID())}, &possessions)
	t.Equal("L10", "the number of possessions", len(possessions.GetPossessions()), 5)
	var workers conclavev1.ListWorkersResponse
	inspect("ListWorkers", &conclavev1.ListWorkersRequest{Namespace: t.name, Queue: "q"}, &workers)
	t.Require("R5", len(workers.GetWorkers()) == 1 && workers.GetWorkers()[0].GetLeaseId() == int64(a.ID()), "the workers are %v", &workers)

	must(t.sdk.Txn().Then(conclave.OpEnqueue("q", []byte("hay")), conclave.OpEnqueue("q", []byte("needle")),
		conclave.OpPut("dir/a", "1"), conclave.OpPut("dir/b", "1")).Commit(ctx))
	var jobs conclavev1.SearchJobsResponse
	inspect("SearchJobs", &conclavev1.SearchJobsRequest{Namespace: t.name, Queue: "q", State: conclavev1.JobState_JOB_STATE_READY, Contains: "needle"}, &jobs)
	t.Equal(manual, "the jobs that match", len(jobs.GetJobs()), 1)
	var keys conclavev1.ListKeysResponse
	inspect("ListKeys", &conclavev1.ListKeysRequest{Namespace: t.name, Delimiter: "/"}, &keys)
	t.Equal(manual, "the folders and keys", []int{len(keys.GetFolders()), len(keys.GetKeys())}, "[1 1]")

	first := must(t.sdk.Put(ctx, "k", "1"))
	must(t.sdk.Delete(ctx, "k"))
	must(t.sdk.Put(ctx, "k", "2"))
	var past conclavev1.GetKeyHistoryResponse
	if inspect("GetKeyHistory", &conclavev1.GetKeyHistoryRequest{Namespace: t.name, Key: "k"}, &past); past.GetCompactedRevision() >= int64(first) {
		t.OK(conclave.ErrCompacted)
	}
	var deleted []bool
	for _, v := range past.GetVersions() {
		deleted = append(deleted, v.GetDeleted())
	}
	t.Equal(manual, "which versions of a key are deletions", deleted, "[false true false]")
}

package drill

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// v2Response has the fields of etcd's v2 API that the drill checks.
type v2Response struct {
	Action    string
	ErrorCode int
	Node      struct {
		Value         string
		ModifiedIndex int64
		Nodes         []struct{ Value string }
	}
}

func (s *site) v2(n *rig.Node, method, path, form string) (res v2Response, err error) {
	status, body := s.request(method, n.EtcdURL()+"/v2/keys"+path, form)
	if status == 0 || status >= http.StatusInternalServerError {
		return res, fmt.Errorf("%s %s: status %d: %s", method, path, status, body)
	}
	err = json.Unmarshal([]byte(body), &res)
	return res, err
}

func (s *site) etcdV2() {
	const notEmpty = 108
	call := func(method, path, form string) v2Response {
		return must(s.v2(oneOf(s, s.Nodes()...), method, path, form))
	}
	for _, value := range []string{"a", "b", "c"} {
		call(http.MethodPost, "/dir", "value="+value)
	}
	s.Equal(manual, "keys that were created in order", call(http.MethodGet, "/dir?sorted=true", "").Node.Nodes, "[{a} {b} {c}]")
	s.Equal(manual, "the error of deleting their directory", call(http.MethodDelete, "/dir?dir=true", "").ErrorCode, notEmpty)
	call(http.MethodDelete, "/dir?recursive=true", "")
	s.Equal(manual, "the keys after a recursive delete", must(s.root.Range(s.ctx, "/dir", conclave.WithPrefix())).Count, 0)

	call(http.MethodPut, "/ttl", "value=v&ttl=3")
	s.sleep(500 * time.Millisecond)
	refreshed := time.Now()
	index := call(http.MethodPut, "/ttl", "refresh=true&prevExist=true&ttl=3").Node.ModifiedIndex
	event := call(http.MethodGet, fmt.Sprint("/ttl?wait=true&waitIndex=", index+1), "")
	s.Require("T3", event.Action == "expire" && time.Since(refreshed) > 2990*time.Millisecond, "%q came %v after a refresh for 3s", event.Action, time.Since(refreshed))

	// A client at each node appends to a value by compare-and-swap.
	call(http.MethodPut, "/cas", "value=")
	var acknowledged, unknown atomic.Int64
	s.disturbed(s.Nodes(), func() {
		var clients sync.WaitGroup
		for _, n := range s.Nodes() {
			clients.Go(func() {
				for range 10 {
					old, err := s.v2(n, http.MethodGet, "/cas", "")
					if err != nil {
						continue
					}
					res, err := s.v2(n, http.MethodPut, "/cas", fmt.Sprintf("value=%sx&prevIndex=%d", old.Node.Value, old.Node.ModifiedIndex))
					if err != nil {
						unknown.Add(1)
					} else if res.ErrorCode == 0 {
						acknowledged.Add(1)
					}
				}
			})
		}
		clients.Wait()
	})
	got := int64(len(must(s.root.Get(s.ctx, "/cas")).Value))
	s.Require("D1", got >= acknowledged.Load() && got <= acknowledged.Load()+unknown.Load(),
		"%d swaps took effect; %d were acknowledged, and %d have an unknown outcome", got, acknowledged.Load(), unknown.Load())
}

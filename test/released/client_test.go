package released

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// client calls the JSON API of one node. Unlike the SDK, it sends the same bytes to every
// version, and never acknowledges responses, so they all stay in the replicated state.
type client struct {
	*cluster
	http       *http.Client
	url, token string
	// name is unique. It identifies the client in request IDs and names its resources.
	name     string
	sequence int
}

func (c *cluster) client(node int) *client {
	h := &http.Client{Timeout: launch.Patience, Transport: &http.Transport{}}
	c.Cleanup(h.CloseIdleConnections)
	return &client{cluster: c, http: h, url: c.urls[node], name: rand.Text()}
}

// response is a JSON object: a response message or an error.
type response map[string]any

// text returns a scalar field, "" if it is absent.
func (r response) text(field string) string {
	if r[field] == nil {
		return ""
	}
	return fmt.Sprint(r[field])
}

func (r response) object(field string) response {
	object, _ := r[field].(map[string]any)
	return object
}

func (r response) list(field string) (list []response) {
	items, _ := r[field].([]any)
	for _, item := range items {
		list = append(list, item.(map[string]any))
	}
	return list
}

// call sends a request with the given fields, in which $name is the client's name. It retries
// while the cluster is unavailable.
func (c *client) call(method, format string, args ...any) (r response) {
	c.Helper()
	body := bytes.ReplaceAll(fmt.Appendf(nil, "{"+format+"}", args...), []byte("$name"), []byte(c.name))
	testkit.Until(c, launch.Patience, method, func() bool {
		req, err := http.NewRequest(http.MethodPost, c.url+"/conclave.v1."+method, bytes.NewReader(body))
		if err != nil {
			c.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		if c.token != "" {
			req.Header.Set("Authorization", "Bearer "+c.token)
		}
		res, err := c.http.Do(req)
		if err != nil {
			c.Fatal(err)
		}
		defer res.Body.Close()
		r = nil
		if err := json.NewDecoder(res.Body).Decode(&r); err != nil {
			c.Fatalf("%s: %s: %v", method, res.Status, err)
		}
		retry := r.text("code") == "unavailable" || r.text("code") == "deadline_exceeded"
		if retry {
			c.Logf("retrying %s: %s", method, r["message"])
		}
		return !retry
	})
	return r
}

// ok sends a request that must succeed.
func (c *client) ok(method, format string, args ...any) response {
	c.Helper()
	r := c.call(method, format, args...)
	if r["code"] != nil {
		c.Fatalf("%s: %s: %s", method, r["code"], r["message"])
	}
	return r
}

// apply is ok with a request ID.
func (c *client) apply(method, format string, args ...any) response {
	c.Helper()
	return c.ok(method, c.nextID()+format, args...)
}

// reject sends a request with an ID that the state machine must reject.
func (c *client) reject(method, format string, args ...any) {
	c.Helper()
	codes := []string{"not_found", "already_exists", "failed_precondition", "aborted", "out_of_range", "resource_exhausted"}
	if r := c.call(method, c.nextID()+format, args...); !slices.Contains(codes, r.text("code")) {
		c.Errorf("%s: got %v, want a rejection", method, r)
	}
}

func (c *client) nextID() string {
	c.sequence++
	return fmt.Sprintf(`"requestId":{"client":"$name","sequence":%d},`, c.sequence)
}

// compareHashes requires all replicas of every shard to have the same hash.
func (c *client) compareHashes(when string) {
	c.Helper()
	shards := c.ok("ClusterService/CompareHashes", "").list("shards")
	if len(shards) < 2 {
		c.Fatalf("%s: got hashes of %d shards", when, len(shards))
	}
	for _, shard := range shards {
		replicas := shard.list("replicas")
		differs := func(r response) bool { return r.text("hash") == "" || r["hash"] != replicas[0]["hash"] }
		if len(replicas) != len(c.nodes) || slices.ContainsFunc(replicas, differs) {
			c.Fatalf("%s: the replicas differ: %v", when, shard)
		}
	}
}

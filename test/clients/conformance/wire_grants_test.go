package conformance

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// Promise A1: the calls with which a client checks its grants show only what its user may see.
func TestWireGrants(t *testing.T) {
	testtier.Full(t)
	c, _ := productionCluster(t)
	for name, steps := range wireGrantCases {
		t.Run(name, func(t *testing.T) { runSDKCase(t, c, steps) })
	}
}

// expect makes a call as curl does, with the smallest role for a task, and returns the response. The format has the
// fields of the request.
func (r *rig) expect(status int, task profile.Task, method, format string, args ...any) string {
	user, request := r.userFor(task), fmt.Sprintf(`{"namespace":%q,%s}`, r.namespace, fmt.Sprintf(format, args...))
	req, err := http.NewRequestWithContext(r.brief(), http.MethodPost, r.cluster.urls[0]+"/conclave.v1."+method, strings.NewReader(request))
	r.must(err)
	req.Header.Set("Content-Type", "application/json")
	req.SetBasicAuth(user.Name, user.Password)
	res, err := (&http.Transport{TLSClientConfig: r.cluster.nodes.TLS(), DisableKeepAlives: true}).RoundTrip(req)
	r.must(err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	r.require(err == nil && res.StatusCode == status, "%s: status %d, want %d: %s, %v", method, res.StatusCode, status, body, err)
	return string(body)
}

var wireGrantCases = map[string]func(*rig){
	"Check": func(r *rig) {
		holder := r.sessionOf(r.direct(profile.ClientPort, profile.Lock), time.Hour)
		stranger := r.sessionOf(r.direct(profile.ClientPort, profile.ReadKeys), time.Hour)
		hold, err := holder.Mutex("m").Lock(r.brief())
		r.must(err)
		const request = `"leaseId":%d,"check":[%s]`
		grant := fmt.Sprintf(`{"kind":"KIND_MUTEX","name":"m","token":%d}`, hold.Token())
		got := r.expect(http.StatusOK, profile.Lock, "LeaseService/RenewLease", request, holder.ID(), grant)
		r.require(strings.Contains(got, `"checked":{}`), "a current hold: %s", got)
		r.breakHold("m")
		for _, method := range []string{"LeaseService/RenewLease", "LeaseService/GetLease"} {
			got = r.expect(http.StatusOK, profile.Lock, method, request, holder.ID(), grant)
			r.require(strings.Contains(got, "deploy 42"), "the holder gets %s", got)
			got = r.expect(http.StatusOK, profile.ReadKeys, method, request, stranger.ID(), grant)
			r.require(!strings.Contains(got, "broken"), "a user without a permission gets %s", got)
			r.expect(http.StatusForbidden, profile.ReadKeys, method, request, holder.ID(), grant)
			for _, invalid := range []string{`{}`, `{"kind":9,"name":"a","token":1}`, `{"kind":1,"name":"a"}`, strings.Repeat(grant+",", 1000) + grant} {
				r.expect(http.StatusBadRequest, profile.Lock, method, request, holder.ID(), invalid)
			}
		}
	},

	"MemberSeesOnlyItsOwnShare": func(r *rig) {
		other := r.rival()
		r.must(errorOf(joinGroup(r, other)))
		const method, request = "PartitionService/GetGroup", `"name":%q,"leaseId":%d`
		r.expect(http.StatusForbidden, profile.JoinPartitions, method, request, resource, other.ID())
		r.expect(http.StatusForbidden, profile.JoinPartitions, method, request, resource, 0)
		r.expect(http.StatusOK, profile.ReadPartitions, method, request, resource, other.ID())
	},
}

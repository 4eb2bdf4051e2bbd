package holds

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// expect makes a call as curl does, with the smallest role for a task, and returns the response.
func (r *rig) expect(status int, task profile.Task, method, format string, args ...any) string {
	r.t.Helper()
	user, err := r.User(r.ctx, task)
	testkit.Must(r.t, err)
	url := r.Endpoints(r.port)[0] + "/conclave.v1." + method
	req, err := http.NewRequestWithContext(r.ctx, http.MethodPost, url, strings.NewReader(fmt.Sprintf(format, args...)))
	testkit.Must(r.t, err)
	req.Header.Set("Content-Type", "application/json")
	req.SetBasicAuth(user.Name, user.Password)
	res, err := (&http.Transport{TLSClientConfig: r.TLS(), DisableKeepAlives: true}).RoundTrip(req)
	testkit.Must(r.t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	testkit.Must(r.t, err)
	if res.StatusCode != status {
		r.t.Errorf("%s: status %d, want %d: %s", method, res.StatusCode, status, body)
	}
	return string(body)
}

// Promise A1
func TestCheckShowsOnlyWhatTheCallerMaySee(t *testing.T) {
	r := newRig(t, false)
	holder, stranger := r.session(r.client(profile.Lock), time.Hour), r.session(r.client(profile.ReadKeys), time.Hour)
	hold, err := holder.Mutex(r.name).Lock(r.ctx)
	testkit.Must(r.t, err)
	grant := fmt.Sprintf(`{"kind":"KIND_MUTEX","name":%q,"token":%d}`, r.name, hold.Token())
	const request = `{"leaseId":%d,"check":[%s]}`
	if got := r.expect(http.StatusOK, profile.Lock, "LeaseService/RenewLease", request, holder.ID(), grant); !strings.Contains(got, `"checked":{}`) {
		t.Errorf("a current hold: %s", got)
	}
	testkit.Must(r.t, breakMutex(r, holder))
	for _, method := range []string{"LeaseService/RenewLease", "LeaseService/GetLease"} {
		if got := r.expect(http.StatusOK, profile.Lock, method, request, holder.ID(), grant); !strings.Contains(got, reason) {
			t.Errorf("the holder gets %s", got)
		}
		if got := r.expect(http.StatusOK, profile.ReadKeys, method, request, stranger.ID(), grant); strings.Contains(got, "broken") {
			t.Errorf("a user without a permission gets %s", got)
		}
		r.expect(http.StatusForbidden, profile.ReadKeys, method, request, holder.ID(), grant)
		for _, invalid := range []string{`{}`, `{"kind":9,"name":"a","token":1}`, `{"kind":1,"name":"a"}`, strings.Repeat(grant+",", 1000) + grant} {
			r.expect(http.StatusBadRequest, profile.Lock, method, request, holder.ID(), invalid)
		}
	}
}

// Promise A1
func TestMemberSeesOnlyItsOwnShare(t *testing.T) {
	r := newRig(t, false)
	other := r.session(r.Root, time.Hour)
	_, err := joinGroup(r, other)
	testkit.Must(r.t, err)
	const method, request = "PartitionService/GetGroup", `{"name":%q,"leaseId":%d}`
	r.expect(http.StatusForbidden, profile.JoinPartitions, method, request, r.name, other.ID())
	r.expect(http.StatusForbidden, profile.JoinPartitions, method, request, r.name, 0)
	r.expect(http.StatusOK, profile.ReadPartitions, method, request, r.name, other.ID())
}

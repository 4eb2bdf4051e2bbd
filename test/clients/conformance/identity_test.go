package conformance

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/security/oidc/oidctest"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const idSubject = "app"

// identityEnv returns the variables of a driver that logs in with the ID token in a file.
func identityEnv(file string) []string {
	return []string{"CONCLAVE_USER=", "CONCLAVE_PASSWORD=", "CONCLAVE_ID_TOKEN_FILE=" + file}
}

func (r *rig) tokenFile() string {
	return oidctest.Write(filepath.Join(r.t.TempDir(), "token"), r.cluster.issuer.Token(idSubject, nil))
}

// withIdentity continues with a driver that has an ID token, and returns its file.
func (r *rig) withIdentity() string {
	file := r.tokenFile()
	r.restart(identityEnv(file)...)
	return file
}

// rotate replaces the ID token, and waits until the driver has sent it so many times.
func (r *rig) rotate(file, token string, times int) {
	oidctest.Write(file, token)
	r.until("logins with the file's new token", func() bool {
		return len(slices.DeleteFunc(r.Calls("Login"), func(c *proxy.Call) bool { return idTokenOf(c) != token })) >= times
	})
}

func idTokenOf(c *proxy.Call) string {
	request, _ := c.Request.(*conclavev1.LoginRequest)
	return request.GetIdToken()
}

func (o *operation) failsSaying(text string) {
	m := o.response()
	o.require(m.Error != "" && strings.Contains(m.Message, text), "%s %d: got %q (%s), want an error with %q", o.op, o.id, m.Error, m.Message, text)
}

// identityCases are about logins with an ID token.
var identityCases = map[string]func(*rig){
	// The client is idle, so no rejection causes these logins.
	"IDToken/BackgroundLogin": func(r *rig) {
		file := r.withIdentity()
		op, with, method := "put", fields{"key": "k", "value": ""}, "Put"
		if r.client == wrapper { // each other command is a new process
			op, with, method = "release", fields{"of": r.lock(longTTL)}, "RevokeLease"
		} else {
			r.do("add", fields{"name": "c"})
		}
		r.rotate(file, r.cluster.issuer.Expired(idSubject), 2)
		r.rotate(file, r.cluster.issuer.Token(idSubject, nil), 2)
		r.rotate(file, r.cluster.issuer.Expired(idSubject), 2)
		r.start(op, with).response() // the old login may have expired by now
		r.require(len(r.Calls(method)) > 0, "the client dropped its login when the renewal failed")
	},

	"IDToken/StreamsOutliveLogins": func(r *rig) {
		file, rival := r.withIdentity(), r.take("w")
		hold, waiter := r.lock(ttl), r.start("lock", fields{"name": "w", "ttl_ms": longTTL})
		watch := r.start("watch", fields{"key": "k", "revision": 1})
		observer := r.start("observe", fields{"name": "e"}) // unlike a watch, it has its own stream in Go
		r.waiters("w", 1)
		r.rotate(file, r.cluster.issuer.Token(idSubject, nil), 1)
		r.elapse(profile.TokenTTL + moment)
		r.do("put", fields{"key": "k", "value": ""})
		watch.event("change")
		_, err := r.rival().Election("e").Campaign(r.brief(), "rival")
		r.must(err)
		for observer.event("leader").Token == 0 {
		}
		r.must(rival.Unlock(r.brief()))
		waiter.ok()
		r.require(hold.held(), "the lock was lost")
	},

	"IDToken/ExpiresDuringAWait": func(r *rig) {
		file := r.withIdentity()
		r.take("m")
		waiter := r.start("lock", fields{"name": "m", "ttl_ms": longTTL})
		r.waiters("m", 1)
		oidctest.Write(file, r.cluster.issuer.Expired(idSubject))
		waiter.failsSaying("the ID token expired")
	},

	"IDToken/BadFileAndUnavailableIssuer": func(r *rig) {
		file := r.withIdentity()
		r.must(os.Remove(file))
		r.start("add", fields{"name": "c"}).failsSaying("cannot read the ID token")
		oidctest.Write(file, "another secret")
		r.start("add", fields{"name": "c"}).failsSaying("must contain one JWT")
		r.require(len(r.Calls("Login")) == 0, "the file's contents were sent")

		oidctest.Write(file, r.cluster.issuer.Token(idSubject, nil))
		r.Handle("Login", func(c *proxy.Call) {
			if c.Node == r.Calls("Login")[0].Node {
				c.Reject(connect.CodeUnavailable, &conclavev1.ErrorInfo{})
			} else {
				c.Pass()
			}
		})
		r.do("add", fields{"name": "c"})
		r.counted(1)
	},

	"Presence/IDToken": func(r *rig) {
		r.withGrace(shortGrace, identityEnv(r.tokenFile())...)
		hold := r.lock(longTTL)
		for range 3 {
			r.until("the streams to end with their login", r.attached().closed)
		}
		hold.outlastsGrace(shortGrace)
	},
}

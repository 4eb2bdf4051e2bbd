package conformance

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// hang enqueues jobs with a time limit, and starts a worker whose handlers never end.
func (r *rig) hang(jobs, concurrency int) *operation {
	for range jobs {
		_, err := r.root.Queue(resource).Enqueue(r.brief(), []byte("job"), conclave.WithJobTimeout(time.Second), conclave.WithMaxAttempts(1))
		r.must(err)
	}
	return r.start("block", fields{
		"grant": "job", "name": resource, "form": "never", "ttl_ms": longTTL, "grace_ms": grace, "concurrency": concurrency, "linger_ms": 0,
	})
}

// foreignCertificate returns a self-signed certificate and its key, in PEM.
func (r *rig) foreignCertificate() (cert, key []byte) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	r.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "former"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true,
	}
	cert, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	r.must(err)
	key, err = x509.MarshalPKCS8PrivateKey(private)
	r.must(err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}

// codeCases are about application code, beyond the matrix.
var codeCases = map[string]func(*rig){
	"ErrorBeforeTheBlock": func(r *rig) {
		r.Handle("AcquireMutex", func(c *proxy.Call) { deny(c, conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED) })
		s := cell{grant: lockGrant, form: "plain"}.begin(r, nil)
		m := s.response()
		r.require(m.Error != "" && !m.Ran && !m.Completed && !s.happened("enter"), "the response is %+v", m)
	},

	// The session outlasts the case, so only a retry frees the lock.
	"ReleaseFailsAfterTheBlock": func(r *rig) {
		s := cell{grant: lockGrant, form: "plain"}.begin(r, fields{"ttl_ms": longTTL})
		r.require(s.entered(), "the block was rejected")
		r.Handle("ReleaseMutex", noQuorum)
		r.Handle("RevokeLease", noQuorum)
		r.do("finish", fields{"of": s.operation})
		ctx, cancel := context.WithTimeout(r.ctx, 3*patience)
		defer cancel()
		m, arrived := s.next(ctx, "")
		r.require(arrived && m.Error == "", "the block has completed, but its call has not succeeded: %+v", m)
		if r.client == wrapper {
			return // it has exited, and its session expires
		}
		r.Handle("ReleaseMutex", nil)
		r.Handle("RevokeLease", nil)
		r.take(resource)
	},

	// Only the response to the release reports the break.
	"LossIsFoundAfterTheBlock": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		s := cell{grant: lockGrant, form: "plain"}.begin(r, fields{"ttl_ms": longTTL})
		r.require(s.entered(), "the block was rejected")
		r.breakHold(resource)
		r.do("finish", fields{"of": s.operation})
		m := s.response()
		r.require(m.Error != "" && m.Ran && m.Completed, "the response is %+v", m)
	},

	"RejoinsAfterALostSession": func(r *rig) {
		s := cell{grant: partitionsGrant, form: "plain"}.begin(r, fields{"ttl_ms": longTTL})
		s.event("enter")
		lost := r.members()[0].Lease
		r.revoke(lost)
		s.event("exit")
		s.event("enter")
		members := r.members()
		r.require(len(members) == 1 && members[0].Lease != lost, "the members are %+v", members)
	},

	"AbandonedHandlersFreeTheirSlots": func(r *rig) {
		worker := r.hang(3, 1)
		for range 3 {
			worker.event("enter")
		}
		worker.never("")
	},

	"TooManyAbandonedHandlers": func(r *rig) {
		r.hang(40, 6).fails("HANDLERS_ABANDONED")
		stats, err := r.root.Queue(resource).Stats(r.brief())
		r.must(err)
		r.require(stats.Ready >= 40-18, "only %d jobs are left", stats.Ready)
	},

	// The claim and the session are still valid when the process continues.
	"StalledJob": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		id := r.enqueue(conclave.WithJobTimeout(3*time.Second), conclave.WithMaxAttempts(1))
		worker := r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": longTTL, "grace_ms": time.Second, "ttl_ms": longTTL})
		worker.event("job")
		check := r.start("stall", fields{"of": worker, "job": id})
		r.stopped()
		r.jobIn(id, conclave.JobDead)
		r.elapse(time.Second) // the client's limit is late by the latency of the claim's response
		r.must(r.driver.cmd.Process.Signal(syscall.SIGCONT))
		r.require(!check.ok().Held, "the first check after the time limit has passed")
	},

	"ProgressNoteIsAdjusted": func(r *rig) {
		id, worker := r.enqueue(), r.work(1)
		worker.event("job")
		r.do("progress", fields{"of": worker, "job": id, "value": "10%\r20%" + strings.Repeat("€", 1000)})
		for _, call := range r.Calls("ExtendClaim") {
			note := call.Request.(*conclavev1.ExtendClaimRequest).GetNote()
			r.require(len(note) <= 1024 && !strings.Contains(note, "\r"), "the client sent the note %q", note)
		}
		note := r.jobIn(id, conclave.JobClaimed).Note
		r.require(strings.HasPrefix(note, "10%") && strings.Contains(note, "20%€"), "the note is %q", note)
	},

	// The client starts with the files of a CA that the cluster no longer uses.
	"ReplacedCertificates": func(r *rig) {
		cert, key := r.foreignCertificate()
		former, current, dir := map[string][]byte{"CONCLAVE_CACERT": cert, "CONCLAVE_CERT": cert, "CONCLAVE_KEY": key}, map[string][]byte{}, r.t.TempDir()
		var env []string
		for _, variable := range r.cluster.env {
			if name, file, _ := strings.Cut(variable, "="); former[name] != nil {
				data, err := os.ReadFile(file)
				r.must(err)
				current[name], env = data, append(env, name+"="+filepath.Join(dir, name))
			}
		}
		r.require(len(current) == len(former), "the profile does not use mTLS")
		install := func(files map[string][]byte) {
			for name, data := range files {
				r.must(os.WriteFile(filepath.Join(dir, name), data, 0o600))
			}
		}
		install(former)
		r.restart(env...)
		var waiting *operation
		if r.client == wrapper { // each other command is a new process
			waiting = r.start("lock", fields{"name": "m", "ttl_ms": longTTL})
		}
		r.start("add", fields{"name": "c", "timeout_ms": time.Second}).fails()
		if install(current); waiting != nil {
			waiting.ok()
		}
		r.do("add", fields{"name": "c"})
	},
}

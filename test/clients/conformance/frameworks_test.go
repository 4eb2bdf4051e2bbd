package conformance

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// checkEvery is the interval of the examples' health checks.
const checkEvery = 2 * time.Second

// site runs programs from an installation, in a namespace.
type site struct {
	*rig
	installed installation
}

// runSite runs steps in a new namespace.
func runSite(t *testing.T, c *cluster, installed installation, steps func(site)) {
	testtier.Timed(t)
	namespace := newNamespace(t, c)
	r := &rig{t: t, ctx: t.Context(), cluster: c, namespace: namespace, root: c.dial(t, namespace)}
	if failure := r.play(func(r *rig) { steps(site{r, installed}) }); failure != "" {
		t.Error(failure)
	}
}

func (s site) environment() []string {
	return slices.Concat(launch.Environment(), s.cluster.env, s.installed.env,
		[]string{"CONCLAVE_ENDPOINTS=" + strings.Join(s.cluster.urls, ","), "CONCLAVE_NAMESPACE=" + s.namespace})
}

// launch starts a command, in which PORT stands for the port of an address. It ends with the test, as do
// its children.
func (s site) launch(address, command string) *launch.Process {
	_, port, _ := net.SplitHostPort(address) // it may be empty
	cmd := commandIn(s.installed.dir, strings.Fields(strings.ReplaceAll(command, "PORT", port))...)()
	cmd.Env = append(s.environment(), "ADDRESS="+address, "HOME="+s.t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p, err := launch.Start(cmd)
	s.must(err)
	s.t.Cleanup(func() {
		if p.Runs() {
			_ = syscall.Kill(-p.PID(), syscall.SIGKILL) // it may just have exited
		}
		if p.Kill(); s.t.Failed() {
			s.t.Logf("%s:\n%s", command, p.Tail())
		}
	})
	return p
}

func (s site) write(name, text string) {
	s.must(os.WriteFile(filepath.Join(s.installed.dir, name), []byte(text), 0o600))
}

// stop ends a process gracefully.
func (s site) stop(p *launch.Process) {
	_, err := p.End(syscall.SIGTERM)
	s.must(err)
	s.require(!strings.Contains(p.Output(), "Traceback"), "the process has logged an exception")
}

// load sends POST requests through each client's balancer, with and without its retries, until end is
// called. That requires that none has failed, and that each address has responded to each caller.
func (s site) load(addresses []string) (end func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var callers sync.WaitGroup
	s.t.Cleanup(func() { cancel(); callers.Wait() })
	failures := make([]error, 2*len(clients))
	for i, client := range clients {
		d := startDriver(s.t, client.driver(s.t), s.environment())
		for j, direct := range []bool{false, true} {
			r, served := &rig{t: s.t, ctx: s.ctx, driver: d}, map[string]bool{}
			send := func() {
				served[r.do("request", fields{"name": "web", "value": "POST", "key": fmt.Sprint("/invoices/", j), "direct": direct}).Value] = true
			}
			s.require(r.play(func(*rig) { send() }) == "", "%s: %s\n%s", client.name, r.failure, d.transcript())
			callers.Go(func() {
				if r.play(func(r *rig) {
					for ; ctx.Err() == nil; r.elapse(50 * time.Millisecond) {
						send()
					}
					r.until("a response of each instance", func() bool { send(); return len(served) == len(addresses) })
				}) != "" {
					failures[2*i+j] = fmt.Errorf("%s, direct %t: %s", client.name, direct, r.failure)
				}
			})
		}
	}
	return func() {
		cancel()
		callers.Wait()
		s.must(errors.Join(failures...))
	}
}

// restartUnderLoad starts instances, and restarts one after the other. Promise G9.
func (s site) restartUnderLoad(instances int, command string) {
	addresses, processes := launch.Addresses(instances), map[string]*launch.Process{}
	start := func(address string) {
		processes[address] = s.launch(address, command)
		s.awaitStatus(address, conclave.InstanceServing)
	}
	for _, address := range addresses {
		start(address)
	}
	end := s.load(addresses)
	for _, address := range addresses {
		s.stop(processes[address])
		s.require(len(s.instances()) == instances-1, "after the stop of %s, the instances are %+v", address, s.instances())
		start(address)
	}
	end()
	s.require(len(s.instances()) == instances, "the instances are %+v", s.instances())
}

// requireEjection requires that an instance leaves service within its check's timeout and one interval.
func (s site) requireEjection(command string, hang func(*launch.Process)) {
	const slack = time.Second // for a commit and a poll on a busy machine
	address := launch.Addresses(1)[0]
	p := s.launch(address, command)
	s.awaitStatus(address, conclave.InstanceServing)
	hang(p)
	began := time.Now()
	s.until("the ejection", func() bool {
		return !slices.ContainsFunc(s.instances(), func(i conclave.Instance) bool { return i.Status == conclave.InstanceServing })
	})
	s.require(time.Since(began) < 2*checkEvery+slack, "the hung instance was serving for %v", time.Since(began))
}

func (s site) value(key string) string {
	kv, err := s.root.Get(s.brief(), key)
	s.require(err == nil || errors.Is(err, conclave.ErrKeyNotFound), "%v", err)
	return kv.String()
}

// requireOneScheduler requires that one of two processes runs the jobs, and that the other one takes over.
func (s site) requireOneScheduler(command string) {
	wrote := func(p *launch.Process) int { return strings.Count(p.Output(), "wrote the report") }
	first := s.launch("", command)
	s.until("a report", func() bool { return wrote(first) > 0 })
	second := s.launch("", command)
	s.until("a candidate", func() bool {
		info, err := s.root.Election("scheduler").Info(s.brief())
		return err == nil && len(info.Candidates) > 0
	})
	before := wrote(first)
	s.until("more reports", func() bool { return wrote(first) > before+1 })
	s.require(wrote(second) == 0, "both processes run jobs")
	s.stop(first)
	s.until("the takeover", func() bool { return s.value("report/author") == strconv.Itoa(second.PID()) })
	s.stop(second)
}

const (
	uvicorn  = "python3 -m uvicorn --port PORT --no-access-log "
	gunicorn = "python3 -m gunicorn --config gunicorn_conf.py --workers 2 django_app "

	hangingFastAPI = `import signal, time
from fastapi_app import app
signal.signal(signal.SIGUSR1, lambda *_: time.sleep(600))  # runs in the event loop's thread
`
	// The master creates the client, and uses it before it forks.
	uwsgiApp = `import os, time, conclave
client = conclave.Client()
client.counter("requests").add()
def application(environ, start_response):
    with client.lock("m", timeout=15) as hold:
        print("in", hold.token, client.counter("requests").add(), os.getpid(), flush=True)
        time.sleep(0.1)
        print("out", flush=True)
    start_response("204 No Content", [])
    return []
`
	celeryOnFiles = `import sys
from celery_app import app, issue_invoice
app.conf.broker_url = "filesystem://"
app.conf.broker_transport_options = {"data_folder_in": "broker", "data_folder_out": "broker"}
if __name__ == "__main__":
    for _ in range(20):
        issue_invoice.delay()
`
)

var pythonFrameworks = map[string]func(site){
	"FastAPI":              func(s site) { s.restartUnderLoad(3, uvicorn+"fastapi_app:app") },
	"FastAPI with workers": func(s site) { s.restartUnderLoad(2, uvicorn+"--workers 2 fastapi_app:app") },
	"hung FastAPI": func(s site) {
		s.write("hanging.py", hangingFastAPI)
		s.requireEjection(uvicorn+"hanging:app", func(p *launch.Process) { s.must(p.Signal(syscall.SIGUSR1)) })
	},
	"Django": func(s site) { s.restartUnderLoad(2, gunicorn) },
	"reloaded gunicorn": func(s site) {
		address := launch.Addresses(1)[0]
		p := s.launch(address, gunicorn)
		s.awaitStatus(address, conclave.InstanceServing)
		s.must(p.Signal(syscall.SIGHUP))
		s.until("new workers", func() bool { return strings.Count(p.Output(), "Booting worker") == 4 })
		s.stop(p)
		s.require(len(s.instances()) == 0, "the instance is still registered")
	},
	"Django with threads": func(s site) { s.restartUnderLoad(2, gunicorn+"--threads 4") },
	"Django with gevent":  func(s site) { s.restartUnderLoad(2, gunicorn+"--worker-class gevent --preload") },
	"APScheduler":         func(s site) { s.requireOneScheduler("python3 apscheduler_app.py") },
	"Celery": func(s site) {
		s.write("on_files.py", celeryOnFiles)
		s.must(os.Mkdir(filepath.Join(s.installed.dir, "broker"), 0o700))
		code, err := s.launch("", "python3 on_files.py").Wait()
		s.require(code == 0 && err == nil, "cannot send the tasks: %d, %v", code, err)
		worker := s.launch("", "python3 -m celery --app on_files worker --concurrency 4 --prefetch-multiplier 5")
		s.until("20 invoices", func() bool { return s.value("invoices/last") == "20" })
		s.stop(worker)
	},
}

// The examples of docs/frameworks.md run in the production profile. test/clients/database has Django's worker.
func TestFrameworks(t *testing.T) {
	testtier.Full(t)
	c, _ := productionCluster(t)
	python := installWheel(t, checkout, checkout)
	for name, steps := range pythonFrameworks {
		t.Run(name, func(t *testing.T) { runSite(t, c, python, steps) })
	}
	t.Run("Express", func(t *testing.T) {
		const express = "node examples/express.mjs"
		node := installNPM(t, checkout, checkout)
		installMore(t, node, "express@5.3.0")
		runSite(t, c, node, func(s site) { s.restartUnderLoad(3, express) })
		runSite(t, c, node, func(s site) { // to the cluster, a blocked event loop is a stopped process
			s.requireEjection(express, func(p *launch.Process) { s.must(p.Signal(syscall.SIGSTOP)) })
		})
	})
	t.Run("gocron", func(t *testing.T) {
		dir := t.TempDir()
		testkit.Must(t, run(launch.Go(filepath.Join(checkout, "examples/gocron"), "build", "-o", dir, ".")))
		runSite(t, c, installation{dir: dir}, func(s site) { s.requireOneScheduler("./gocron") })
	})
}

// uWSGI forks its workers without Python's hooks.
func TestUWSGI(t *testing.T) {
	testtier.Full(t)
	const requests = 16
	uwsgi := os.Getenv("CONCLAVE_TEST_UWSGI")
	if uwsgi == "" {
		if os.Getenv("CI") != "" {
			t.Fatal("CONCLAVE_TEST_UWSGI is not set; run make test/clients/conformance")
		}
		t.Skip("run make test/clients/conformance")
	}
	source, err := filepath.Abs(filepath.Join(checkout, "clients/python/src"))
	testkit.Must(t, err)
	c, _ := productionCluster(t)
	runSite(t, c, installation{dir: t.TempDir(), env: []string{"PYTHONPATH=" + source}}, func(s site) {
		s.write("app.py", uwsgiApp)
		address := launch.Addresses(1)[0]
		p := s.launch(address, uwsgi+" --master --processes 4 --disable-logging --wsgi-file app.py --http-socket "+address)
		s.until("the workers", func() bool { return strings.Contains(p.Output(), "spawned uWSGI worker 4") })
		var callers sync.WaitGroup
		for range requests {
			callers.Go(func() {
				if res, err := (&http.Client{Timeout: patience, Transport: &http.Transport{}}).Get("http://" + address); err == nil {
					_ = res.Body.Close() // the output shows whether the request ran
				}
			})
		}
		callers.Wait()
		blocks := regexp.MustCompile(`(?m)^in (\d+) (\d+) (\d+)\nout$`)
		s.until("blocks without an overlap", func() bool { return len(blocks.FindAllString(p.Output(), -1)) == requests })
		tokens, workers := map[string]bool{}, map[string]bool{}
		for i, block := range blocks.FindAllStringSubmatch(p.Output(), -1) {
			s.require(block[2] == strconv.Itoa(i+2), "request %d has counted %s", i, block[2])
			tokens[block[1]], workers[block[3]] = true, true
		}
		s.require(len(tokens) == requests && len(workers) > 1, "%d workers had %d tokens", len(workers), len(tokens))
	})
}

func installMore(t *testing.T, to installation, packages ...string) {
	testkit.Must(t, run(commandIn(to.dir, append([]string{"npm", "install", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts"}, packages...)...)()))
}

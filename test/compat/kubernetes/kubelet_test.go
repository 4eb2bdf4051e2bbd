package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// This file stands in for the scheduler and the kubelets.

const (
	pollInterval  = 250 * time.Millisecond
	readyInterval = 2 * time.Second // between the probes of a ready container
	restartDelay  = time.Second
)

// zones has the names of the zones, and of the only Node in each.
var zones = []string{"east", "west", "north"}

// runPods runs the pods of the namespace until ctx is done.
func (s *site) runPods(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	stops := make(map[string]context.CancelFunc) // by UID
	for pause.For(ctx, pollInterval) {
		var list struct{ Items []*pod }
		s.report(s.call("GET", "pods?resourceVersion=0", "", &list))
		for _, p := range list.Items {
			if p.Spec.NodeName == "" {
				index, _ := strconv.Atoi(p.Metadata.Labels["apps.kubernetes.io/pod-index"]) // 0 for a Job
				s.report(s.call("POST", p.url()+"/binding",
					fmt.Sprintf(`{"metadata":{"name":%q},"target":{"kind":"Node","name":%q}}`, p.Metadata.Name, zones[index%len(zones)]), nil))
				continue
			}
			if stops[p.Metadata.UID] == nil {
				exists, stop := context.WithCancel(ctx)
				stops[p.Metadata.UID] = stop
				running.Go(func() { s.runPod(exists, p) })
			}
			if p.Metadata.DeletionTimestamp != "" {
				stops[p.Metadata.UID]()
			}
		}
	}
}

// report fails the test, unless the error only means that a pod was deleted meanwhile.
func (s *site) report(err error) {
	if err != nil && !errors.Is(err, errGone) {
		s.t.Error(err)
	}
}

// runPod runs a pod until ctx is done, and then completes its deletion.
func (s *site) runPod(ctx context.Context, p *pod) {
	if p.Spec.RestartPolicy == "Never" {
		s.runOnce(ctx, p)
		<-ctx.Done()
	}
	for ; ctx.Err() == nil; pause.For(ctx, restartDelay) {
		s.runContainer(ctx, p, p.Spec.Containers[0])
	}
	s.report(os.RemoveAll(filepath.Join(s.root, p.url())))
	s.report(s.call("DELETE", p.url(), fmt.Sprintf(`{"gracePeriodSeconds":0,"preconditions":{"uid":%q}}`, p.Metadata.UID), nil))
}

// runOnce runs the containers of a Job's pod in order.
func (s *site) runOnce(ctx context.Context, p *pod) {
	for i, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		if code := s.runContainer(ctx, p, c); code != 0 {
			field := "containerStatuses"
			if i < len(p.Spec.InitContainers) {
				field = "initContainerStatuses"
			}
			s.setStatus(p, fmt.Sprintf(`{"phase":"Failed",%q:[{"name":%q,"state":{"terminated":{"exitCode":%d}}}]}`, field, c.Name, code))
			return
		}
	}
	s.setStatus(p, `{"phase":"Succeeded"}`)
}

// runContainer runs a container until it exits or ctx is done, and returns its exit code.
func (s *site) runContainer(ctx context.Context, p *pod, c container) int {
	var process *launch.Process
	cmd, err := s.command(p, c)
	if err == nil {
		process, err = launch.Start(cmd)
	}
	if err != nil {
		s.t.Errorf("starting %s in %s: %v", c.Name, p.Metadata.Name, err)
		<-ctx.Done()
		return -1
	}
	s.mu.Lock()
	s.processes[p.Metadata.Name] = process
	s.mu.Unlock()
	for probed := time.Now(); process.Runs() && pause.For(ctx, pollInterval); {
		if c.ReadinessProbe != nil && (!p.ready || time.Since(probed) > readyInterval) {
			s.setReady(p, s.passes(p, c, c.ReadinessProbe) && s.passes(p, c, c.StartupProbe) && s.passes(p, c, c.LivenessProbe))
			probed = time.Now()
		}
	}
	s.setReady(p, false)
	if s.t.Context().Err() != nil {
		process.Kill()
	}
	code, err := process.End(syscall.SIGTERM)
	s.report(err)
	return code
}

func (s *site) passes(p *pod, c container, probe *httpProbe) bool {
	if probe == nil {
		return true
	}
	for _, port := range c.Ports {
		if port.Name == probe.HTTPGet.Port {
			url := s.address(p.Metadata.Name, fmt.Sprintf("http://127.0.0.1:%d%s", port.ContainerPort, probe.HTTPGet.Path))
			response, err := (&http.Client{Timeout: 5 * time.Second}).Get(url)
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		}
	}
	return false
}

func (s *site) setReady(p *pod, ready bool) {
	if p.ready != ready {
		p.ready = ready
		s.setStatus(p, fmt.Sprintf(`{"phase":"Running","conditions":[{"type":"Ready","status":%q}]}`, map[bool]string{true: "True", false: "False"}[ready]))
	}
}

func (s *site) setStatus(p *pod, status string) {
	s.report(s.call("PATCH", p.url()+"/status", `{"status":`+status+`}`, nil))
}

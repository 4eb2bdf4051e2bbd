package rights

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/security/authority"
)

// canary matches the stored names and values, also in base64 at any offset.
var canary = regexp.MustCompile(`canary[-\w]*|Y2FuYXJ5|NhbmFye|jYW5hcn`)

var paths = []string{
	"/", "/version", "/health", "/livez?verbose", "/readyz?verbose", "/readyz?shards&verbose", "/metrics", "/console/", "/debug/pprof/",
	"/v2/keys/?recursive=true", "/v2/members", "/v2/machines", "/v2/stats/self", "/v2/auth/users", "/v2/auth/roles", "/v2/auth/enable",
	"/sd/prometheus",
}

// Every procedure and path of every port shows nothing of a namespace, neither to a stranger nor to another
// tenant. The node is at its memory limit, where it explains what takes the memory.
//
// Promises A4, S8.
func TestNoPortShowsStoredData(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	p, metrics := newPapers(t), testport.Listen(t)
	testkit.Must(t, metrics.Close())
	testkit.Must(t, p.ca.Revoke(p.file("revoked.pem")))
	s := newSite(t, p.need, func(s *config.Server) {
		s.Auth.AuthRequired, s.TLS.ClientCertOptional, s.Auth.BcryptCost = true, true, 4
		s.MemoryLimit, s.ListenMetricsURLs = "128MiB", "http://"+metrics.Addr().String()
		s.TLS.PeerAutoTLS, s.InitialClusterToken = true, "a token that no stranger can guess"
		for _, url := range []*string{&s.ListenPeerURLs, &s.InitialAdvertisePeerURLs, &s.InitialCluster} {
			*url = strings.Replace(*url, "http://", "https://", 1)
		}
	})
	root, stranger := s.by(new(p.issue(authority.Client("root", time.Hour)))), s.by(nil)
	root.must("NamespaceService/CreateNamespace", `{"name":"tenant"}`)
	tenant := root.user("tenant", `{"namespace":"tenant","rights":["read","write"]}`)
	root.storeCanaries()
	testkit.Until(t, patience, "the names in the metrics", func() bool { return canary.MatchString(root.fetch("", s.url+"/metrics", "", "")) })
	ports := []string{s.url, s.node.EtcdURLs()[0], s.settings.ListenMetricsURLs, s.settings.InitialAdvertisePeerURLs}

	for who, token := range map[string]string{"a stranger": "", "a tenant": tenant} {
		for request, response := range stranger.callEverything(token, ports) {
			if found := canary.FindString(response); found != "" {
				t.Errorf("%s gets %q from %s", who, found, request)
			}
		}
	}
	for _, call := range []string{"KVService/Range", "QueueService/ListQueues", "NamespaceService/ListNamespaces"} {
		method := methodOf("conclave.v1." + call)
		if got := root.post("", s.url, method, "default"); !canary.MatchString(got) {
			t.Errorf("the search misses what root gets from %s: %.200s", call, got)
		}
	}
}

// storeCanaries stores resources of each kind in two namespaces, and then fills the node's memory.
func (s *site) storeCanaries() {
	s.must("NamespaceService/CreateNamespace", `{"name":"canary-namespace"}`)
	s.user("canary-user")
	var in, lease string
	for _, namespace := range []string{"default", "canary-namespace"} {
		in = fmt.Sprintf(`{"namespace":%q,`, namespace)
		lease = `"leaseId":` + s.must("LeaseService/GrantLease", in+`"ttl":"600s","card":{"identity":"canary-host"}}`).text("leaseId")
		s.must("KVService/Put", in+`"key":"/canary-key","value":{"text":"canary-value"}}`)
		s.must("QueueService/Enqueue", in+`"queue":"canary-queue","body":{"text":"canary-body"}}`)
		s.must("CounterService/AddCounter", in+`"name":"canary-counter","delta":1}`)
		s.must("MutexService/AcquireMutex", in+lease+`,"name":"canary-mutex"}`)
		s.must("ElectionService/Campaign", in+lease+`,"name":"canary-election"}`)
		s.must("RegistryService/RegisterInstance", in+`"instance":{`+lease+`,"service":"canary-service","id":"canary-id","address":"canary-host:80"}}`)
	}
	value, n := strings.Repeat("v", 60<<10), 0
	testkit.Until(s.t, patience, "the memory limit", func() bool {
		for range 50 {
			n++
			switch a := s.asRoot("ElectionService/Campaign", fmt.Sprintf(`%s%s,"name":"canary-%d","value":{"text":%q}}`, in, lease, n, value)); a.code {
			case "":
			case "resource_exhausted":
				return strings.Contains(a.body, "memory")
			default:
				s.t.Fatal(a.body)
			}
		}
		return false
	})
}

// callEverything returns the responses to all paths, and to all procedures that this program knows, by request.
func (s *site) callEverything(token string, ports []string) map[string]string {
	responses := map[string]string{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	slots := make(chan struct{}, 16)
	call := func(request string, send func() string) {
		slots <- struct{}{}
		calls.Go(func() {
			response := send()
			<-slots
			mu.Lock()
			defer mu.Unlock()
			responses[request] = response
		})
	}
	for _, port := range ports {
		for _, path := range paths {
			call(port+path, func() string { return s.fetch(token, port+path, "", "") })
		}
		for _, method := range allMethods() {
			for _, namespace := range []string{"default", "tenant"} {
				call(fmt.Sprint(port, " ", method.FullName(), " in ", namespace), func() string { return s.post(token, port, method, namespace) })
			}
			if inGateway(row{}, method) {
				call(port+pathOf(method), func() string { return s.fetch(token, port+pathOf(method), "application/json", requestFor(method, "")) })
			}
		}
	}
	calls.Wait()
	return responses
}

// allMethods omits Logout, which would turn the tenant into a stranger.
func allMethods() (methods []protoreflect.MethodDescriptor) {
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for service := range each(file.Services()) {
			methods = slices.AppendSeq(methods, each(service.Methods()))
		}
	}
	return slices.DeleteFunc(methods, func(m protoreflect.MethodDescriptor) bool { return m.Name() == "Logout" })
}

// requestFor returns a request that is valid for most procedures, and asks for everything where it can.
func requestFor(method protoreflect.MethodDescriptor, namespace string) string {
	request, fields := message(method.Input()), method.Input().Fields()
	set := func(name protoreflect.Name, kind protoreflect.Kind, value any) {
		if field := fields.ByName(name); field != nil && field.Kind() == kind && !field.IsList() {
			request.ProtoReflect().Set(field, protoreflect.ValueOf(value))
		}
	}
	set("namespace", protoreflect.StringKind, namespace)
	for _, name := range []protoreflect.Name{"name", "key", "queue", "service"} {
		if !strings.HasPrefix(string(method.Name()), "List") || name != "name" { // there it is a filter
			set(name, protoreflect.StringKind, "x")
		}
	}
	set("key", protoreflect.BytesKind, []byte{0})
	set("range_end", protoreflect.BytesKind, []byte{0})
	set("shard_id", protoreflect.Uint64Kind, uint64(2))
	if span := fields.ByName("span"); span != nil {
		_ = protojson.Unmarshal([]byte(`{"key":"/","prefix":true}`), request.ProtoReflect().Mutable(span).Message().Interface()) // the test checks its effect
	}
	return protojson.Format(request)
}

func (s *site) post(token, port string, method protoreflect.MethodDescriptor, namespace string) string {
	kind, body := "application/json", requestFor(method, namespace)
	if method.IsStreamingServer() || method.IsStreamingClient() {
		kind, body = "application/connect+json", string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))))+body
	}
	return s.fetch(token, fmt.Sprintf("%s/%s/%s", port, method.Parent().FullName(), method.Name()), kind, body)
}

// fetch returns the headers and the body of a response, or the error. It reads a stream for a second.
func (s *site) fetch(token, url, kind, body string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()
	method := http.MethodPost
	if kind == "" {
		method = http.MethodGet
	}
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	req.Header.Set("Content-Type", kind)
	req.Header.Set("Conclave-Cluster", fmt.Sprintf("%x", s.node.Cluster().Status().ClusterID))
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := s.http.Do(req)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	defer time.AfterFunc(time.Second, cancel).Stop()
	text, _ := io.ReadAll(res.Body)
	return fmt.Sprint(res.Header, string(text))
}

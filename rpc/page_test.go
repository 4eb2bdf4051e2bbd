package rpc_test

import (
	"context"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/rpc"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/inspect"
)

// pageCommand matches a call with its response, or the login that sets TOKEN.
var pageCommand = regexp.MustCompile(`(?m)^\$ (?:call (\w+Service/\w+) '(.*)'\n(.*)|TOKEN=\$\(call AuthService/Login '(.*)' \| jq -r \.token\))$`)

// TestAPIPage makes the calls of docs/api.md in order, and expects the responses that it shows.
// "…" matches anything.
func TestAPIPage(t *testing.T) {
	file, err := os.ReadFile("../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	page := string(file)
	calls := pageCommand.FindAllStringSubmatch(page, -1)
	if want := strings.Count(page, "\n$ "); len(calls) != want || want == 0 {
		t.Fatalf("recognized %d of %d commands", len(calls), want)
	}
	s := newSiteWithAuth(t)
	called := map[string]bool{}
	for _, call := range calls {
		if login := call[4]; login != "" {
			s.token, _ = s.ok("AuthService/Login", login)["token"].(string)
			continue
		}
		service, _, _ := strings.Cut(call[1], "/")
		called[service] = true
		want := strings.ReplaceAll(regexp.QuoteMeta(call[3]), "…", ".*")
		if code, answer := s.post(call[1], call[2]); !regexp.MustCompile("^"+want+"$").MatchString(answer) || code != 200 && !strings.HasPrefix(call[3], `{"code"`) {
			t.Errorf("%s %s:\n got %d %s\nwant %s", call[1], call[2], code, answer, call[3])
		}
	}

	// These need a stream, or a value that differs between runs, so the page only describes them.
	described := map[string]bool{"PipelineService": true, "RateWaitService": true}
	protoregistry.GlobalFiles.RangeFilesByPackage("conclave.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			name := string(f.Services().Get(i).Name())
			if !called[name] && !(described[name] && strings.Contains(page, name)) {
				t.Errorf("the page has no example of %s", name)
			}
		}
		return true
	})
}

// newGuard returns a guard that follows the users of a node.
func newGuard(t *testing.T, node *cluster.Cluster) *auth.Guard {
	guard := auth.NewGuard(node, auth.Config{TokenTTL: patience, BcryptCost: bcrypt.MinCost, Log: zerolog.Nop()})
	ctx, cancel := context.WithCancel(context.Background())
	var following sync.WaitGroup
	following.Go(func() { guard.Follow(ctx) })
	t.Cleanup(func() {
		cancel()
		following.Wait()
	})
	return guard
}

// newSiteWithAuth returns a site with the console's data, on which authentication can be enabled.
func newSiteWithAuth(t *testing.T) *site {
	node := newSite(t).node
	sampler, keys := inspect.NewSampler(node, zerolog.Nop()), inspect.NewKeyCounter(node, zerolog.Nop())
	return serveConfig(t, node, rpc.Config{Sampler: sampler, Keys: keys})
}

package process

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/authority"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Three nodes move from plain connections to TLS, between each other and with their clients,
// by the two rounds of restarts in docs/security.md. No operation fails meanwhile.
//
// Promise U1.
func TestRollingRestartToTLS(t *testing.T) {
	t.Parallel()
	rounds := pageBlocks(t, "yaml")
	c := prepareCluster(t, 3)
	file := issueAll(t, c)
	c.start()

	secured, err := conclave.Dial(t.Context(), strings.Split(https(strings.Join(c.endpoints(), ",")), ","),
		conclave.WithTLSFiles(file("ca.pem"), file("app.pem"), file("app-key.pem")))
	if err != nil {
		t.Fatal(err)
	}
	defer secured.Close()
	for i, client := range []*conclave.Client{c.client, secured} {
		writes := keepWriting(t, fmt.Sprint("round", i), client)
		for _, n := range c.nodes {
			n.more = c.fromPage(rounds[i], n, file)
			n.restart()
		}
		writes.end()
	}

	_, members, err := secured.Members(testkit.Within(t, patience))
	if err != nil || len(members) != 3 {
		t.Fatal(members, err)
	}
	for _, m := range members {
		if !strings.HasPrefix(m.PeerURL, "https://") || !strings.HasPrefix(m.ClientURLs[0], "https://") {
			t.Errorf("%+v", m)
		}
	}
	c.client = secured
	c.checkHashes()
}

// pageBlocks returns the blocks of docs/security.md in a language.
func pageBlocks(t *testing.T, language string) []string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	var blocks []string
	for _, found := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllSubmatch(page, -1) {
		blocks = append(blocks, string(found[1]))
	}
	if len(blocks) != 2 {
		t.Fatalf("the page has %d blocks of %s, not 2", len(blocks), language)
	}
	return blocks
}

// fromPage returns the settings for a node that the page shows for n1 at 10.0.0.1.
func (c *cluster) fromPage(yaml string, n *node, file func(string) string) []setting {
	var settings []setting
	for line := range strings.Lines(yaml) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch {
		case key == "initial-cluster":
			for i, other := range c.nodes {
				value = strings.ReplaceAll(value, fmt.Sprintf("10.0.0.%d:7401", i+1), address(other.PeerURL))
			}
		case strings.HasSuffix(key, "-file"):
			value = file(strings.Replace(value, "n1", n.Name, 1))
		default:
			value = strings.NewReplacer("10.0.0.1:7400", address(n.ClientURL), "10.0.0.1:7401", address(n.PeerURL)).Replace(value)
		}
		settings = append(settings, setting{key, value})
	}
	return settings
}

func address(url string) string { return strings.TrimPrefix(url, "http://") }

func https(urls string) string { return strings.ReplaceAll(urls, "http://", "https://") }

// restart restarts a node gracefully, and waits until it serves.
func (n *node) restart() {
	n.t.Helper()
	if code := n.stop(); code != 0 {
		n.t.Fatalf("%s ended with %d", n.Name, code)
	}
	n.start()
	n.waitReady()
}

// issueAll makes a CA, and the certificates of all nodes and of the client "app". It returns
// where a file of that name is.
func issueAll(t *testing.T, c *cluster) (file func(name string) string) {
	t.Helper()
	dir := t.TempDir()
	file = func(name string) string { return filepath.Join(dir, name) }
	save := func(name string, pair authority.Pair, err error) {
		t.Helper()
		if err == nil {
			err = pair.Save(file(name+".pem"), file(name+"-key.pem"))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := authority.New("ca", time.Hour)
	save("ca", ca, err)
	app, err := ca.Issue(authority.Client("app", time.Hour))
	save("app", app, err)
	for _, n := range c.nodes {
		pair, err := ca.Issue(authority.Node(n.Name, []string{"127.0.0.1"}, time.Hour))
		save(n.Name, pair, err)
	}
	return file
}

// writer writes until its end, and fails the test if one write fails.
type writer struct {
	stop context.CancelFunc
	done sync.WaitGroup
	t    *testing.T
	n    int
}

func keepWriting(t *testing.T, key string, client *conclave.Client) *writer {
	ctx, cancel := context.WithCancel(t.Context())
	w := &writer{t: t, stop: cancel}
	w.done.Go(func() {
		for ; ctx.Err() == nil; w.n++ {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			_, err := client.Put(ctx, key, fmt.Sprint(w.n))
			cancel()
			if err != nil {
				t.Errorf("%s write %d: %v", key, w.n, err)
				return
			}
		}
	})
	return w
}

func (w *writer) end() {
	w.t.Helper()
	w.stop()
	w.done.Wait()
	if w.n == 0 {
		w.t.Error("nothing was written")
	}
	w.t.Logf("%d writes", w.n)
}

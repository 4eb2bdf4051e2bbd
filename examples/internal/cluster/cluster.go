// Package cluster connects an example to Conclave: to the cluster at the given
// endpoints, or to a node that runs as long as the example.
package cluster

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/conclavehq/conclave/embed"
	conclave "github.com/conclavehq/conclave/sdk"
)

// patience is how long the cluster may take to answer the first call.
const patience = 5 * time.Second

// DisconnectGrace is how soon the grants of a killed example pass on. It suits direct connections;
// behind a proxy, use at least a second (docs/takeover.md).
const DisconnectGrace = 100 * time.Millisecond

// Connect dials endpoints, a comma-separated list of URLs, and fails if no
// cluster answers there. If the list is empty, it first starts a node in a
// temporary directory. The caller must call leave, which closes the client and
// stops the node.
func Connect(ctx context.Context, endpoints string, out *log.Logger) (client *conclave.Client, leave func(), err error) {
	stop := func() {}
	opts := []conclave.Option{conclave.WaitForAnswer()}
	urls := strings.Split(endpoints, ",")
	if endpoints == "" {
		if urls, stop, err = ownNode(ctx); err != nil {
			return nil, nil, err
		}
		out.Printf("no -endpoints given: started a node at %s", urls[0])
		opts = append(opts, conclave.WithNamespace("default"))
	} else {
		opts = append(opts, conclave.FromEnv())
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if client, err = conclave.Dial(ctx, urls, opts...); err != nil {
		stop()
		return nil, nil, fmt.Errorf("no cluster at %s: %w", strings.Join(urls, ","), err)
	}
	return client, func() {
		_ = client.Close()
		stop()
	}, nil
}

func ownNode(ctx context.Context) (urls []string, stop func(), err error) {
	dir, err := os.MkdirTemp("", "conclave-example-")
	if err != nil {
		return nil, nil, err
	}
	node, err := embed.Start(ctx, embed.Config{Dir: dir})
	if err != nil {
		_ = os.RemoveAll(dir)
		return nil, nil, fmt.Errorf("start a node: %w", err)
	}
	return node.Endpoints(), func() {
		_ = node.Stop() // its data is deleted anyway
		_ = os.RemoveAll(dir)
	}, nil
}

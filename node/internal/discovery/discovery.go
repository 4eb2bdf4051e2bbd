// Package discovery lets the nodes of a new cluster find each other: at a running etcd or
// Conclave, where each registers under a token, or by SRV records in DNS. The protocols are
// etcd's.
package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/pause"
)

// between is the time between two looks at who is there.
const between = 500 * time.Millisecond

// logEvery is how often a failing request is logged.
const logEvery = 10 * time.Second

// member is a registered node: NAME=PEER-URL, when it registered, and under which key.
type member struct {
	entry string
	at    int64
	key   string
}

// registry is where nodes register.
type registry interface {
	// size returns how many nodes the cluster is to have.
	size(ctx context.Context) (string, error)
	// register adds a node, unless it is there.
	register(ctx context.Context, id, entry string) error
	// members returns all that are there.
	members(ctx context.Context) ([]member, error)
}

// errFinal are errors that another attempt does not cure.
type errFinal struct{ error }

// Node is the node that looks for the others.
type Node struct {
	Name, PeerURL string
	// Log receives what the node waits for.
	Log zerolog.Logger
}

// register registers a node and waits until its cluster is complete. It returns the value for
// --initial-cluster.
func register(ctx context.Context, r registry, self Node) (string, error) {
	failures := self.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: logEvery})
	text, err := retried(ctx, failures, r.size)
	if err != nil {
		return "", err
	}
	size, err := strconv.Atoi(text)
	if err != nil || size < 1 {
		return "", fmt.Errorf("the cluster size at the discovery service, %q, is not a number", text)
	}
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(self.Name))
	own, id := self.Name+"="+self.PeerURL, strconv.FormatUint(hash.Sum64(), 16)
	for seen, registered := -1, false; ; {
		all, err := retried(ctx, failures, r.members)
		if err != nil {
			return "", err
		}
		slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.at, b.at) })
		entries := make([]string, 0, len(all))
		for _, m := range all {
			if name, url, _ := strings.Cut(m.entry, "="); (name == self.Name) != (url == self.PeerURL) {
				return "", fmt.Errorf("this node is %s, but %s is already registered: correct --name or --initial-advertise-peer-urls, or delete the key %s at the discovery service",
					own, m.entry, m.key)
			}
			entries = append(entries, m.entry)
		}
		switch i := slices.Index(entries, own); {
		case i < 0 && len(entries) >= size || i >= size:
			return "", fmt.Errorf("the cluster at the discovery service already has all of its %d nodes: use another token, or add this node with `conclave member add`", size)
		case i < 0 && registered:
			return "", fmt.Errorf("the registration %s of this node was removed or replaced at the discovery service: check the entries of the token, and start the node again", id)
		case i < 0:
			if _, err := retried(ctx, failures, func(ctx context.Context) (struct{}, error) { return struct{}{}, r.register(ctx, id, own) }); err != nil {
				return "", err
			}
			registered = true
			continue
		case len(entries) >= size:
			return strings.Join(entries[:size], ","), nil
		}
		if len(entries) != seen {
			seen = len(entries)
			self.Log.Info().Int("nodes", seen).Int("of", size).Msg("waiting for the other nodes of this cluster")
		}
		if !pause.For(ctx, between) {
			return "", context.Cause(ctx)
		}
	}
}

// retried repeats a request until it is answered, and logs the failures.
func retried[T any](ctx context.Context, log zerolog.Logger, ask func(context.Context) (T, error)) (T, error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, 10*time.Second)
		answer, err := ask(attempt)
		cancel()
		if err == nil || errors.As(err, new(errFinal)) {
			return answer, err
		}
		if ctx.Err() == nil {
			log.Warn().Err(err).Msg("a request to the discovery service failed; retrying")
		}
		if !pause.For(ctx, between) {
			return answer, errors.Join(context.Cause(ctx), err)
		}
	}
}

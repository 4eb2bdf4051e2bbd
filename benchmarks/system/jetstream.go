package system

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/conclavehq/conclave/internal/pause"
)

// JetStream is a NATS cluster that syncs each write. Its only workloads are those of a JobQueue.
type JetStream struct{ foreign }

var _ Installed = JetStream{}

// Name is "jetstream".
func (JetStream) Name() string { return "jetstream" }

var natsServer = sync.OnceValues(func() (string, error) {
	out, err := exec.Command("go", "tool", "-n", "nats-server").Output()
	if failure, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("cannot build nats-server: %w\n%s", err, failure.Stderr)
	}
	return strings.TrimSpace(string(out)), err
})

// Program builds the server in the version of go.mod.
func (JetStream) Program() (string, error) { return natsServer() }

// Version is that of the server.
func (JetStream) Version() string {
	program, err := natsServer()
	if err != nil {
		return ""
	}
	out, _ := exec.Command(program, "--version").Output() // nats-server: v2.15.3
	return strings.TrimPrefix(strings.TrimSpace(string(out)), "nats-server: v")
}

// Prepare writes the settings that have no flag.
func (JetStream) Prepare(self Node) error {
	return os.WriteFile(self.Dir+".conf", fmt.Appendf(nil, "jetstream { store_dir: %q, sync_interval: always }\n", self.Dir), 0o600)
}

// Arguments advertise the addresses of the proxies, so that no connection bypasses them.
func (JetStream) Arguments(self Node, all []Node) []string {
	var routes []string
	for _, n := range all {
		if n != self {
			routes = append(routes, "nats://"+hostOf(n.PeerURL))
		}
	}
	at, _ := url.Parse(self.ClientListenURL)
	return []string{
		"--config", self.Dir + ".conf", "--server_name", self.Name,
		"--addr", at.Hostname(), "--port", at.Port(), "--client_advertise", hostOf(self.ClientURL),
		"--cluster_name", "benchmark", "--cluster", "nats://" + hostOf(self.PeerListenURL),
		"--cluster_advertise", hostOf(self.PeerURL), "--routes", strings.Join(routes, ","),
	}
}

// Ready returns nil when JetStream has a leader.
func (JetStream) Ready(ctx context.Context, endpoint string) error {
	js, err := dialJetStream(endpoint)
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	_, err = js.AccountInfo(ctx)
	return err
}

// Dial returns a client without operations.
func (JetStream) Dial(context.Context, []string) (Client, error) { return noClient{}, nil }

type noClient struct{ Client }

func (noClient) Close() error { return nil }

func dialJetStream(endpoint string) (jetstream.JetStream, error) {
	conn, err := nats.Connect("nats://"+hostOf(endpoint), nats.NoReconnect())
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn)
}

// jetStreamQueue is a stream with work-queue retention and a replica on each node, and one durable consumer.
type jetStreamQueue struct {
	js       jetstream.JetStream
	stream   jetstream.Stream
	consumer jetstream.Consumer
	// plainAcks is set if nothing waits for the confirmation of an ack.
	plainAcks bool
}

// openJetStream connects to the leader of the stream.
func openJetStream(ctx context.Context, nodes []Node) (JobQueue, error) {
	leader, err := createStream(ctx, nodes)
	if err != nil {
		return nil, err
	}
	var q jetStreamQueue
	if q.js, err = dialJetStream(leader.ClientURL); err != nil {
		return nil, err
	}
	if q.stream, err = q.js.Stream(ctx, queueName); err == nil {
		q.consumer, err = q.stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "workers", AckPolicy: jetstream.AckExplicitPolicy})
	}
	if err != nil {
		return nil, errors.Join(err, q.Close())
	}
	return q, nil
}

func createStream(ctx context.Context, nodes []Node) (leader Node, err error) {
	js, err := dialJetStream(nodes[0].ClientURL)
	if err != nil {
		return Node{}, err
	}
	defer js.Conn().Close()
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	cfg := jetstream.StreamConfig{Name: queueName, Retention: jetstream.WorkQueuePolicy, Storage: jetstream.FileStorage, Replicas: len(nodes)}
	for {
		stream, err := js.CreateStream(ctx, cfg)
		if err == nil {
			name := stream.CachedInfo().Cluster.Leader
			if i := slices.IndexFunc(nodes, func(n Node) bool { return n.Name == name }); i >= 0 {
				return nodes[i], nil
			}
			err = errors.New("it has no leader")
		}
		fmt.Fprintln(os.Stderr, "benchmarks: waiting for JetStream's stream:", err) // a node may not have joined yet
		if !pause.For(ctx, time.Second) {
			return Node{}, err
		}
	}
}

func (q jetStreamQueue) Enqueue(ctx context.Context, body string) error {
	_, err := q.js.Publish(ctx, queueName, []byte(body))
	return err
}

// Work uses the client's default prefetch.
func (q jetStreamQueue) Work(ctx context.Context, handlers int, handle func(string)) error {
	working, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	messages := make(chan jetstream.Msg)
	consuming, err := q.consumer.Consume(func(m jetstream.Msg) {
		select {
		case messages <- m:
		case <-working.Done():
		}
	})
	if err != nil {
		return err
	}
	defer consuming.Stop()
	var running sync.WaitGroup
	for range handlers {
		running.Go(func() {
			for working.Err() == nil {
				select {
				case m := <-messages:
					handle(string(m.Data()))
					if err := q.ack(working, m); err != nil {
						fail(err)
					}
				case <-working.Done():
				}
			}
		})
	}
	if running.Wait(); ctx.Err() != nil {
		return nil
	}
	return context.Cause(working)
}

func (q jetStreamQueue) ack(ctx context.Context, m jetstream.Msg) error {
	if q.plainAcks {
		return m.Ack()
	}
	return m.DoubleAck(ctx)
}

func (q jetStreamQueue) Unfinished(ctx context.Context) (int64, error) {
	info, err := q.consumer.Info(ctx)
	if err != nil {
		return 0, err
	}
	return int64(info.NumPending) + int64(info.NumAckPending), nil
}

func (q jetStreamQueue) Close() error {
	q.js.Conn().Close()
	return nil
}

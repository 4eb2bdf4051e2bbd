package system

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"strings"

	"github.com/redis/go-redis/v9"
)

// Redis is a single Redis that syncs each write, as the installed program has it, with go-redis.
type Redis struct{ foreign }

var _ Installed = Redis{}

// Name is "redis".
func (Redis) Name() string { return "redis" }

// Program finds the installed server.
func (Redis) Program() (string, error) { return installed("redis-server", "redis-server") }

// Version is that of the installed program.
func (Redis) Version() string {
	out, _ := exec.Command("redis-server", "--version").Output() // Redis server v=7.0.15 sha=…
	_, rest, _ := strings.Cut(string(out), "v=")
	version, _, _ := strings.Cut(rest, " ")
	return version
}

// Arguments make it answer a write when it is on the disk.
func (Redis) Arguments(self Node, _ []Node) []string {
	at, _ := url.Parse(self.ClientURL)
	return []string{
		"--bind", at.Hostname(), "--port", at.Port(), "--dir", self.Dir,
		"--appendonly", "yes", "--appendfsync", "always", "--save", "",
	}
}

// Prepare makes the directory, which has to be there.
func (Redis) Prepare(self Node) error { return os.MkdirAll(self.Dir, 0o700) }

// Ready returns nil when it answers.
func (Redis) Ready(ctx context.Context, endpoint string) error {
	answer, err := ask(ctx, endpoint, "PING\r\n")
	if err == nil && !strings.HasPrefix(answer, "+PONG") {
		err = fmt.Errorf("it answers %q", answer)
	}
	return err
}

// ask sends one line to a server and returns the beginning of its answer.
func ask(ctx context.Context, endpoint, line string) (string, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(endpoint, "http://"))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		_ = conn.SetDeadline(deadline)
	}
	if _, err := conn.Write([]byte(line)); err != nil {
		return "", err
	}
	answer := make([]byte, 1000)
	n, err := conn.Read(answer)
	return string(answer[:n]), err
}

// Dial makes a client with a connection for each caller, as for PostgreSQL.
func (Redis) Dial(_ context.Context, endpoints []string) (Client, error) {
	return redisClient{c: redis.NewClient(&redis.Options{Addr: strings.TrimPrefix(endpoints[0], "http://"), PoolSize: 256})}, nil
}

type redisClient struct {
	Client // what it cannot do
	c      *redis.Client
}

// Put sets a key. Redis has no revisions.
func (r redisClient) Put(ctx context.Context, key, value string) (int64, error) {
	return 0, r.c.Set(ctx, key, value, 0).Err()
}

// PutMany sets keys at once.
func (r redisClient) PutMany(ctx context.Context, keys, values []string) error {
	pairs := make([]any, 0, 2*len(keys))
	for i, key := range keys {
		pairs = append(pairs, key, values[i])
	}
	return r.c.MSet(ctx, pairs...).Err()
}

// Get reads a key.
func (r redisClient) Get(ctx context.Context, key string) (string, error) {
	value, err := r.c.Get(ctx, key).Result()
	if errors.Is(err, redis.Nil) {
		return "", errNoKey
	}
	return value, err
}

// Close closes the connections.
func (r redisClient) Close() error { return r.c.Close() }

// foreign is what the systems that are only compared in a few workloads do not have.
type foreign struct{}

// Save is not compared.
func (foreign) Save(string, string, string) []string { return nil }

// Restore is not compared.
func (foreign) Restore(string, string) []string { return nil }

// installed finds a program of a Debian package.
func installed(program, packages string) (string, error) {
	path, err := exec.LookPath(program)
	if err != nil {
		return "", fmt.Errorf("%s is missing; install it with `apt install %s`", program, packages)
	}
	return path, nil
}

package system

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"
)

var errNotHeld = errors.New("the lock was not held")

// redisUnlock deletes a lock's key if the caller still owns it.
var redisUnlock = redis.NewScript(`return redis.call("GET", KEYS[1]) == ARGV[1] and redis.call("DEL", KEYS[1]) or 0`)

// redisSession locks by setting a key that expires. Redis cannot wait, so it is only for uncontended locks.
type redisSession struct {
	Session // what it cannot do
	c       *redis.Client
	ttl     time.Duration
}

func (r redisClient) Session(_ context.Context, ttl time.Duration) (Session, error) {
	return redisSession{c: r.c, ttl: ttl}, nil
}

func (r redisSession) Lock(ctx context.Context, name string) (Release, error) {
	owner := rand.Text()
	if err := r.c.SetArgs(ctx, name, owner, redis.SetArgs{Mode: "NX", TTL: r.ttl}).Err(); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		return wasHeld(redisUnlock.Run(ctx, r.c, []string{name}, owner).Bool())
	}, nil
}

func (redisSession) Close(context.Context) error { return nil }

// postgresSession takes advisory locks on a connection of its own.
type postgresSession struct {
	Session // what it cannot do
	conn    *pgxpool.Conn
}

func (p postgresClient) Session(ctx context.Context, _ time.Duration) (Session, error) {
	conn, err := p.pool.Acquire(ctx)
	return postgresSession{conn: conn}, err
}

func (p postgresSession) Lock(ctx context.Context, name string) (Release, error) {
	if _, err := p.conn.Exec(ctx, "SELECT pg_advisory_lock(hashtextextended($1, 0))", name); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		var held bool
		err := p.conn.QueryRow(ctx, "SELECT pg_advisory_unlock(hashtextextended($1, 0))", name).Scan(&held)
		return wasHeld(held, err)
	}, nil
}

// Lost is never closed: PostgreSQL reports a loss only to the next query.
func (postgresSession) Lost() <-chan struct{} { return nil }

func (p postgresSession) Close(context.Context) error {
	p.conn.Release()
	return nil
}

func wasHeld(held bool, err error) error {
	if err == nil && !held {
		return errNotHeld
	}
	return err
}

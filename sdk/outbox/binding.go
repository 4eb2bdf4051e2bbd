package outbox

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/conclavehq/conclave/internal/api/relays"
	conclave "github.com/conclavehq/conclave/sdk"
)

// ErrOrigin means that the outbox belongs to relays of another cluster, namespace or name. Retrying does not help;
// the message says how to reset it.
var ErrOrigin = errors.New("outbox: the table belongs to other relays")

// djangoPrefix begins the key if a worker of conclave.django was the first relay. Nobody has chosen that
// name, so a relay of any name joins those workers.
const djangoPrefix = relays.Prefix + "django/"

// bind returns the key that all relays of the database share. Relays with different keys would each
// enqueue the same rows, so the first one records its key in the database. The random part keeps two
// databases from sharing a key.
func (t table) bind(ctx context.Context, client *conclave.Client, name string, rebind bool) (key string, err error) {
	prefix := relays.Prefix + name + "/"
	proposed := prefix + rand.Text()
	// This resolves the namespace, and keeps a relay without permission from taking the table.
	if _, err := client.Get(ctx, proposed); !errors.Is(err, conclave.ErrKeyNotFound) {
		return "", fmt.Errorf("outbox: reading the relay's key: %w", err)
	}
	origin, reached := "", false
	err = t.connected(ctx, roundTimeout, func(ctx context.Context, c connection) error {
		reached = true
		origin, key, err = c.propose(ctx, client.NamespaceAddress(), proposed)
		if err == nil && rebind && strings.HasPrefix(key, prefix) {
			origin = client.NamespaceAddress()
			_, err = c.conn.ExecContext(ctx, "UPDATE conclave_outbox_relay SET origin = "+c.pick("$1", "?"), origin)
		}
		return err
	})
	switch {
	case !reached, errors.Is(err, errReadOnly), errors.As(err, new(*keepError)) && !lostStatement(err):
		return "", fmt.Errorf("outbox: starting the relay: %w", err)
	case lostStatement(err):
		return "", fmt.Errorf("outbox: starting the relay (behind a pooler in transaction mode, disable the driver's prepared statements; "+
			"for pgx, add default_query_exec_mode=exec to the connection string): %w", err)
	case err != nil:
		return "", fmt.Errorf("outbox: starting the relay (this needs the tables conclave_outbox and conclave_outbox_relay, "+
			"which `conclave outbox tables --create` creates, and a database of the dialect %q): %w", t.dialect, err)
	case origin != client.NamespaceAddress() || !strings.HasPrefix(key, prefix) && !strings.HasPrefix(key, djangoPrefix):
		return "", fmt.Errorf("%w: they use the key %q in %q, and this one has the name %q in %q; "+
			"once all of them have stopped, run: DELETE FROM conclave_outbox_relay", ErrOrigin, key, origin, name, client.NamespaceAddress())
	}
	return key, t.checkCluster(ctx, client, key, rebind && strings.HasPrefix(key, prefix))
}

// propose checks the database, records an origin and a key unless it has some, and returns the recorded ones.
func (c connection) propose(ctx context.Context, newOrigin, newKey string) (origin, key string, err error) {
	if err = c.checkSettings(ctx); err == nil {
		_, err = c.list(ctx, 1, nil)
	}
	var keptSince int64
	if err == nil {
		keptSince, err = c.checkKeeping(ctx)
	}
	if err == nil {
		_, err = c.conn.ExecContext(ctx, "INSERT INTO conclave_outbox_relay (id, origin, relay_key) VALUES "+
			c.pick("(1, $1, $2) ON CONFLICT (id) DO NOTHING", "(1, ?, ?) ON DUPLICATE KEY UPDATE id = id"), newOrigin, newKey)
	}
	if err == nil {
		err = c.recordKeptSince(ctx, keptSince)
	}
	if err == nil {
		err = c.conn.QueryRowContext(ctx, "SELECT origin, relay_key FROM conclave_outbox_relay WHERE id = 1").Scan(&origin, &key)
	}
	return origin, key, err
}

// lostStatement reports whether PostgreSQL has rejected the name of a prepared statement as a duplicate or as unknown.
func lostStatement(err error) bool {
	var coded interface{ SQLState() string }
	return errors.As(err, &coded) && (coded.SQLState() == "42P05" || coded.SQLState() == "26000")
}

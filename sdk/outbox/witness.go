package outbox

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/conclavehq/conclave/internal/api/relays"
	conclave "github.com/conclavehq/conclave/sdk"
)

// A cluster's ID does not say whether an outbox belongs to it: a restore changes the ID, and clusters with the same
// flags share one. So row 4 of conclave_outbox_relay names a witness, a key that the table's cluster has, and that
// its backups and standbys have too. It is the relays' own key until a rebind moves the table to another cluster.

// checkCluster fails if the client's cluster lacks the witness, unless it rebinds. It records one if there is none.
func (t table) checkCluster(ctx context.Context, client *conclave.Client, key string, rebind bool) error {
	var witness string
	err := t.connected(ctx, roundTimeout, func(ctx context.Context, c connection) error {
		return c.conn.QueryRowContext(ctx, "SELECT relay_key FROM conclave_outbox_relay WHERE id = 4").Scan(&witness)
	})
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return fmt.Errorf("outbox: starting the relay: %w", err)
	}
	if !strings.HasPrefix(witness, key) {
		err := t.recordWitness(ctx, client, key)
		if errors.Is(err, conclave.ErrQuotaExceeded) || errors.Is(err, conclave.ErrNoSpace) {
			return nil // the relay waits for space, and a later start records it
		}
		return err
	}
	switch _, err := client.Get(ctx, witness); {
	case err == nil:
		return nil
	case !errors.Is(err, conclave.ErrKeyNotFound):
		return fmt.Errorf("outbox: the relays of this table use the key %q: %w", key, err)
	case rebind:
		return t.recordWitness(ctx, client, key+relays.Rebound+rand.Text())
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(key, relays.Prefix), "/")
	return fmt.Errorf("%w: their cluster has the key %q, and the one at %s does not; check the endpoints. If this cluster replaces theirs, "+
		"because its data was deleted or its backup is older than that key, call Rebind or run: conclave -n %s outbox relay --name %s --once --rebind",
		ErrOrigin, witness, strings.Join(client.Endpoints(), ","), client.Namespace(), name)
}

// recordWitness creates the key first, so that other relays of this cluster never miss it.
func (t table) recordWitness(ctx context.Context, client *conclave.Client, witness string) error {
	_, err := client.Txn().If(conclave.Version(witness).Equal(0)).Then(conclave.OpPut(witness, "")).Commit(ctx)
	if err != nil {
		return fmt.Errorf("outbox: the relays of this table use the key %q: %w", witness, err)
	}
	err = t.connected(ctx, roundTimeout, func(ctx context.Context, c connection) error {
		_, err := c.exec(ctx, "INSERT INTO conclave_outbox_relay (id, origin, relay_key) VALUES "+c.pick(
			"(4, '', $1) ON CONFLICT (id) DO UPDATE SET relay_key = excluded.relay_key",
			"(4, '', ?) ON DUPLICATE KEY UPDATE relay_key = VALUES(relay_key)"), witness)
		return err
	})
	if err != nil {
		return fmt.Errorf("outbox: starting the relay: %w", err)
	}
	return nil
}

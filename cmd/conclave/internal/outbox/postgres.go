package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// relistenAfter is the pause after a failure of the connection for notifications.
const relistenAfter = 5 * time.Second

var errPooled = errors.New("the database is behind a pooler")

func (d *database) postgresConfig() (*pgx.ConnConfig, error) {
	u := d.url
	if d.tls != (secure.Files{}) {
		query := u.Query()
		mode := query.Get("sslmode")
		if mode == "disable" {
			return nil, errors.New("the flags for the database's certificates need TLS; remove sslmode=disable from its URL")
		}
		if mode != "verify-ca" {
			query.Set("sslmode", "verify-full")
		}
		for name, file := range map[string]string{"sslrootcert": d.tls.CA, "sslcert": d.tls.Cert, "sslkey": d.tls.Key} {
			if file != "" {
				query.Set(name, file)
			}
		}
		u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
	}
	config, err := pgx.ParseConfig(u.String())
	if err != nil {
		return nil, fmt.Errorf("invalid settings for the database: %w", cmp.Or(errors.Unwrap(err), err))
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec // named statements fail behind a pooler in transaction mode
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout)
	config.RuntimeParams["application_name"] = cmp.Or(config.RuntimeParams["application_name"], "conclave outbox")
	if config.ValidateConnect == nil { // finds the primary among several hosts
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	config.Password, err = d.password(config.Password)
	return config, err
}

// listen passes on the notifications of the optional trigger until ctx ends. A missed one only delays a
// row until the relay's next poll.
func (d *database) listen(ctx context.Context, log *slog.Logger, committed chan<- struct{}) {
	for {
		switch err := d.listenOnce(ctx, committed); {
		case ctx.Err() != nil:
			return
		case errors.Is(err, errPooled):
			log.Info("outbox: the relay polls, and does not listen for notifications", "reason", err)
			return
		case err != nil:
			log.Warn("outbox: cannot listen for notifications, and will retry", "in", relistenAfter, "error", err)
			pause.For(ctx, relistenAfter)
		}
	}
}

// listenOnce returns nil at the end of the connection's lifetime, which also replaces a silently dead one.
func (d *database) listenOnce(ctx context.Context, committed chan<- struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, connectionLifetime)
	defer cancel()
	config, err := d.postgresConfig()
	if err != nil {
		return err
	}
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = conn.Close(closing) // it has written nothing
	}()
	// A pooler invents the process ID. It would pass the listening session on to other clients.
	var pid uint32
	if err := conn.QueryRow(ctx, "SELECT pg_backend_pid()").Scan(&pid); err != nil || pid != conn.PgConn().PID() {
		return cmp.Or(err, errPooled)
	}
	for _, err = conn.Exec(ctx, "LISTEN conclave_outbox"); err == nil; _, err = conn.WaitForNotification(ctx) {
		select {
		case committed <- struct{}{}:
		default:
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// Command godriver is the Go worker of the database tests, whose package comment has its protocol.
package main

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

const overlapping = 3

type request struct {
	Op, Namespace, Style, Dialect, Database, Name, Kind, Text string
	Port, TTL, Idle                                           int
	Unfenced, Escape                                          bool
}

type querier = sqlfence.Querier

type worker struct {
	in  *json.Decoder
	out *json.Encoder

	client  *conclave.Client
	db      *sql.DB
	fence   *sqlfence.Fence
	outbox  *outbox.Outbox
	session *conclave.Session
	holder  sqlfence.Holder
	last    *sql.Tx
}

func main() {
	w := &worker{in: json.NewDecoder(os.Stdin), out: json.NewEncoder(os.Stdout)}
	log.Fatal(w.serve(context.Background(), nil))
}

// serve handles requests until one ends the transaction.
func (w *worker) serve(ctx context.Context, tx *sql.Tx) error {
	for {
		var r request
		if err := w.in.Decode(&r); err != nil {
			log.Fatal(err)
		}
		switch r.Op {
		case "commit":
			return nil
		case "rollback":
			return errors.New("rolled back")
		}
		value, err := w.handle(ctx, r, tx)
		if err != nil && r.Escape {
			return err
		}
		w.respond(value, err)
	}
}

func (w *worker) respond(value string, err error) {
	res := map[string]string{"value": value}
	if err != nil {
		res["error"] = err.Error()
	}
	switch {
	case errors.Is(err, sqlfence.ErrStale):
		res["kind"] = "stale"
	case errors.Is(err, sqlfence.ErrOrigin):
		res["kind"] = "origin"
	}
	if err := w.out.Encode(res); err != nil {
		log.Fatal(err)
	}
}

func (w *worker) handle(ctx context.Context, r request, tx *sql.Tx) (string, error) {
	switch r.Op {
	case "open":
		return "", w.open(ctx, r)
	case "lock":
		token, err := w.lock(ctx, r)
		return token.String(), err
	case "unlock":
		return "", w.session.Close(ctx)
	case "await loss":
		<-w.holder.Context().Done()
		return "", nil
	case "begin":
		return "", w.begin(ctx, r)
	case "race":
		return "", w.race(ctx, r)
	case "overlap":
		return "", w.overlap(ctx)
	case "enqueue":
		return "", w.enqueue(ctx, r, tx)
	case "late":
		_, err := w.last.ExecContext(ctx, r.Text)
		return "", err
	case "sql":
		var value sql.NullString
		var target querier = w.db
		if tx != nil {
			target = tx
		}
		if err := target.QueryRowContext(ctx, r.Text).Scan(&value); !errors.Is(err, sql.ErrNoRows) {
			return value.String, err
		}
		return "", nil
	}
	return "", fmt.Errorf("unknown request %q", r.Op)
}

func (w *worker) open(ctx context.Context, r request) (err error) {
	if w.client != nil {
		if err := errors.Join(w.client.Close(), w.db.Close()); err != nil {
			log.Print(err) // the test has ended a connection
		}
	}
	w.client, err = conclave.Dial(ctx, strings.Split(os.Getenv("CONCLAVE_ENDPOINTS"), ","),
		conclave.WithNamespace(r.Namespace),
		conclave.WithTLSFiles(os.Getenv("CONCLAVE_CACERT"), os.Getenv("CONCLAVE_CERT"), os.Getenv("CONCLAVE_KEY")),
		conclave.WithUser(os.Getenv("CONCLAVE_USER"), os.Getenv("CONCLAVE_PASSWORD")))
	if err != nil {
		return err
	}
	driver, mode, _ := strings.Cut(r.Style, " ")
	source := fmt.Sprintf("postgres://postgres@127.0.0.1:%d/%s?sslmode=disable", r.Port, r.Database)
	if driver == "mysql" {
		source = fmt.Sprintf("root@tcp(127.0.0.1:%d)/%s?autocommit=%t", r.Port, r.Database, mode != "manual")
	}
	if w.db, err = sql.Open(driver, source); err != nil {
		return err
	}
	w.db.SetMaxOpenConns(1) // so that a test sees the settings that the fence leaves behind
	w.outbox = outbox.New(nil, sqlfence.Dialect(r.Dialect), outbox.WithJobHeaders(func(_ context.Context, headers map[string]string) {
		headers["hook"], headers["own"], headers["baggage"] = "hook", "hook", strings.Repeat("b", 5000)
	}))
	w.fence = sqlfence.New(w.db, sqlfence.Dialect(r.Dialect), sqlfence.WithIdleTimeout(time.Duration(r.Idle)*time.Millisecond))
	return nil
}

func (w *worker) lock(ctx context.Context, r request) (_ conclave.Token, err error) {
	s, err := w.client.NewSession(ctx, conclave.WithTTL(time.Duration(r.TTL)*time.Millisecond))
	if err != nil {
		return 0, err
	}
	w.session = s
	mutex := s.Mutex(r.Name)
	switch r.Kind {
	case "election":
		term, err := s.Election(r.Name).Campaign(ctx, "")
		if err != nil {
			return 0, err
		}
		w.holder = term
		return term.Number(), nil
	case "partition":
		owned := make(chan conclave.Partition)
		go s.Partitions(r.Name, 1).DoEach(ctx, func(ctx context.Context, p conclave.Partition) error {
			owned <- p
			<-ctx.Done()
			return nil
		})
		p := <-owned
		w.holder = p
		return p.Token, nil
	case "shared":
		mutex = s.Mutex(r.Name, conclave.Shared())
	case "semaphore":
		mutex = s.Semaphore(r.Name, 2)
	}
	hold, err := mutex.Lock(ctx)
	if err != nil {
		return 0, err
	}
	w.holder = hold
	return hold.Token(), nil
}

func (w *worker) begin(ctx context.Context, r request) error {
	block := func(tx *sql.Tx) error {
		w.last = tx
		w.respond("", nil)
		return w.serve(ctx, tx)
	}
	if !r.Unfenced {
		return w.fence.Tx(ctx, w.holder, nil, block)
	}
	tx, err := w.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := block(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

// race is described in ../end_test.go.
func (w *worker) race(ctx context.Context, r request) error {
	var work sync.WaitGroup
	defer work.Wait()
	return w.fence.Tx(ctx, w.holder, nil, func(tx *sql.Tx) error {
		writeTwice := func() {
			for range 2 {
				_, _ = tx.ExecContext(ctx, r.Text) // the work ignores errors
			}
		}
		if r.Kind == "fail" {
			work.Go(writeTwice)
		}
		w.respond("", nil)
		_ = w.serve(ctx, tx) // until the next request
		if r.Kind == "fail" {
			w.respond("", nil)
			return errors.New("rolled back")
		}
		writeTwice()
		return nil
	})
}

func (w *worker) enqueue(ctx context.Context, r request, tx *sql.Tx) error {
	body, err := hex.DecodeString(r.Text)
	if err != nil {
		return err
	}
	var target outbox.Execer = w.db
	if tx != nil {
		target = tx
	}
	return w.outbox.Add(ctx, target, r.Name, body, conclave.WithPriority(5), conclave.WithGroup("group"), conclave.WithMaxAttempts(3),
		conclave.WithDelay(time.Hour), conclave.WithHeaders(map[string]string{"own": r.Name}))
}

func (w *worker) overlap(ctx context.Context) error {
	w.db.SetMaxOpenConns(overlapping)
	var begun, ended sync.WaitGroup
	begun.Add(overlapping)
	errs := make([]error, overlapping)
	for i := range errs {
		ended.Go(func() {
			errs[i] = w.fence.Tx(ctx, w.holder, nil, func(*sql.Tx) error {
				begun.Done()
				begun.Wait()
				return nil
			})
		})
	}
	ended.Wait()
	return cmp.Or(errs...)
}

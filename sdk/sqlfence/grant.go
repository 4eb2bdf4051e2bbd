package sqlfence

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/fencing"
)

// Dialect is the SQL dialect of a database.
type Dialect string

const (
	// Postgres is the dialect of PostgreSQL.
	Postgres Dialect = "postgres"
	// MySQL is the dialect of MariaDB and MySQL.
	MySQL Dialect = "mysql"
)

// maxIdle is below the largest idle timeout of both databases.
const maxIdle = 24 * 24 * time.Hour

var errNotAdvanced = errors.New("sqlfence: the token is not recorded; call Advance before the transaction begins")

var warnedOfDriver atomic.Bool

// row is the content of a row of conclave_fence.
type row struct {
	origin string
	token  int64
}

// stamp is the row that a holder expects, with its primary key.
type stamp struct {
	id int64
	row
}

// grant is a hold or term at the start of a transaction.
type grant struct {
	stamp
	fencing.Grant
	holder Holder
	idle   time.Duration
}

// mismatch is a row that is not its holder's.
type mismatch struct {
	// index is that of the grant.
	index int
	found row
}

// lockAll locks the rows of grants, up to the first one that is not the holder's.
func lockAll(all []grant, lock func(grant) (row, error)) (*mismatch, error) {
	for i, g := range all {
		if found, err := lock(g); err != nil || found != g.row {
			return &mismatch{i, found}, err
		}
	}
	return nil, nil
}

// describe validates the arguments of a call, and returns a grant for each row of the holder. A partition also has the
// row of its group: with another number of partitions, its keys belong to other rows, whose owners must fence it too.
func (f *Fence) describe(h Holder) ([]grant, error) {
	details, ok := fencing.Of(h)
	switch {
	case f.db == nil:
		return nil, errors.New("sqlfence: the database is nil")
	case f.dialect != Postgres && f.dialect != MySQL:
		return nil, fmt.Errorf("sqlfence: unknown dialect %q; use sqlfence.Postgres or sqlfence.MySQL", f.dialect)
	case !ok:
		return nil, fmt.Errorf("sqlfence: %T is not a *conclave.Hold or a *conclave.Term, or a conclave.Partition of Do or DoEach", h)
	case !details.Exclusive:
		return nil, fmt.Errorf("sqlfence: the hold of %q is shared; only an exclusive hold or a term can be fenced", details.Name)
	case details.Group != nil && details.Group.Token == 0:
		return nil, fmt.Errorf("sqlfence: group %q has no generation; finalize the cluster's upgrade, and join again", details.Group.Name)
	}
	g, err := f.grantOf(h, details)
	if err != nil || details.Group == nil {
		return []grant{g}, err
	}
	group, err := f.grantOf(h, *details.Group)
	return []grant{group, g}, err
}

// grantOf is describe for valid arguments.
func (f *Fence) grantOf(h Holder, details fencing.Grant) (grant, error) {
	if name := fmt.Sprintf("%T", f.db.Driver()); name != "*stdlib.Driver" && name != "*mysql.MySQLDriver" && !warnedOfDriver.Swap(true) {
		details.Warnings.Warn("the SQL fence is tested only with pgx and go-sql-driver/mysql; see docs/database.md", "driver", name)
	}
	sum := sha256.Sum256([]byte(details.Kind + "\x00" + details.Name))
	g := grant{Grant: details, holder: h, idle: details.TTL}
	g.stamp = stamp{int64(binary.BigEndian.Uint64(sum[:])), row{h.Namespace(), details.Token}}
	if f.idle > 0 {
		g.idle = min(f.idle, maxIdle)
	}
	return g, g.ended()
}

// isGroup reports whether all members of a group have the token.
func (g grant) isGroup() bool { return g.Kind == "group" }

// ended returns ErrStale if the holder knows that its grant has ended.
func (g grant) ended() error {
	if life := g.holder.Context(); life.Err() != nil {
		return fmt.Errorf("%w: %w", ErrStale, context.Cause(life))
	}
	return nil
}

// follows reports whether recording the token would change what was found.
func (g grant) follows(found row) bool {
	return found == (row{}) || found.origin == g.origin && found.token < g.token
}

// idleIn returns the idle timeout in a unit. It rounds up, because 0 would disable the timeout.
func (g grant) idleIn(unit time.Duration) int64 { return int64((g.idle + unit - 1) / unit) }

// reject returns the error for a row that is not the holder's. Only the service can tell a
// successor's token from that of another cluster. before is the advance that preceded the check, if any.
func (f *Fence) reject(ctx context.Context, g grant, found row, before *advance) error {
	err := g.Verify(ctx)
	if ended := g.ended(); ended != nil {
		return ended
	}
	if now, _ := fencing.Of(g.holder); now.Token != g.token && !g.isGroup() {
		return fmt.Errorf("%w: the hold of %q was upgraded", ErrStale, g.Name)
	}
	switch {
	case err != nil && found.origin == g.origin && found.token > g.token:
		return fmt.Errorf("%w: the database has token %d for %s %q, and the holder has %d: %w", ErrStale, found.token, g.Kind, g.Name, g.token, err)
	case err != nil:
		return fmt.Errorf("sqlfence: the database does not have the token of %s %q, and verifying it failed: %w", g.Kind, g.Name, err)
	}
	if before != nil {
		before.unwatch()
		before.forget()
	}
	if g.follows(found) || g.inherits(found) {
		return errNotAdvanced
	}
	return fmt.Errorf("%w: %s %q is held with token %d of %q, but the database has token %d of %q; "+
		"once all holders from there have stopped, run: DELETE FROM conclave_fence WHERE id = %d",
		ErrOrigin, g.Kind, g.Name, g.token, g.origin, found.token, found.origin, g.id)
}

package outbox

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

var (
	//go:embed floor_postgres.sql
	postgresFloor string
	//go:embed floor_mysql.sql
	mysqlFloor string
)

const pruneHelp = `Delete the rows of conclave_fence whose holds, terms and partitions have ended, for one namespace.
Former holders stay fenced. This is safe to run at any time, and to interrupt.
Run "conclave fence tables --create" once before.

The cluster must be the only one that uses this table with this namespace.`

func newFenceCommand(a *cli.App) *cobra.Command {
	var d database
	prune := &cobra.Command{
		Use: "prune", Short: "Delete the fence's rows of holds and terms that have ended", Long: pruneHelp, Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error { return pruneFence(cmd.Context(), a, &d) },
	}
	d.define(prune)
	tables := newTablesCommand(a, schema{
		short: "Print or create the table and the trigger that pruning needs",
		long:  "Print the SQL that lets an existing conclave_fence be pruned, or run it with --create.",
		done:  "conclave_fence can be pruned", postgres: postgresFloor, mysql: mysqlFloor,
	})
	group := cli.NewGroup("fence", "Maintain the table of the SQL fence",
		"The SQL fence keeps a row for each lock name in PostgreSQL, MariaDB or MySQL. Prune it regularly.", tables, prune)
	group.Example = "  export DATABASE_URL=postgres://app@localhost/billing\n  conclave fence tables --create\n  conclave fence prune"
	return group
}

func pruneFence(ctx context.Context, a *cli.App, d *database) error {
	db, err := d.open(ctx)
	if err != nil {
		return err
	}
	defer db.Close()
	t := fenceTable{db: db, dialect: d.dialect}
	err = a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		_, err := c.Txn().Commit(ctx) // resolves the address
		if t.origin = c.NamespaceAddress(); err != nil {
			return err
		}
		return checkReadsAllLocks(ctx, c)
	})
	if err != nil {
		return err
	}
	// The order matters: a grant below the floor began before the grants are listed.
	highest, err := t.highest(ctx)
	if err != nil {
		return tableFailed(err)
	}
	var floor int64
	var held map[int64]int64
	err = a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		now, err := c.Txn().Commit(ctx)
		if err != nil {
			return err
		}
		if highest > int64(now.Revision)+1 { // the trigger can write the floor itself
			return fmt.Errorf("the database has token %d of %q, which this cluster has not issued; check --endpoints, "+
				"or see \"Reset and remove rows\" in docs/database.md if the cluster is new", highest, t.origin)
		}
		floor = min(highest, int64(now.Revision)) + 1
		held, err = heldTokens(ctx, c)
		return err
	})
	if err != nil {
		return err
	}
	deleted, err := t.prune(ctx, floor, held)
	if err != nil {
		return tableFailed(err)
	}
	return a.PrintOne(map[string]any{"origin": t.origin, "deleted": deleted},
		fmt.Sprintf("deleted %s of %s", output.Count(deleted, "row"), t.origin), []string{"ORIGIN", "DELETED"}, t.origin, fmt.Sprint(deleted))
}

// tableFailed does not wrap, because the CLI would attribute a timeout to the cluster.
func tableFailed(err error) error {
	return fmt.Errorf("cannot prune conclave_fence: %v; the command needs `conclave fence tables --create` once, and is safe to repeat", err)
}

// checkReadsAllLocks rejects a user to whom the lists could omit a grant.
func checkReadsAllLocks(ctx context.Context, c *conclave.Client) error {
	permissions, err := c.Permissions(ctx)
	if err != nil {
		return err
	}
	namespace, _, _ := strings.Cut(c.Namespace(), "@")
	for _, kind := range []string{"mutex", "election", "partition"} {
		if !slices.ContainsFunc(permissions, func(p conclave.Permission) bool {
			applies := (p.Namespace == "" || p.Namespace == namespace) && (p.Thing == "" || p.Thing == kind)
			allNames := p.Name == "" && p.Prefix == "" && len(p.From)+len(p.To) == 0
			return applies && allNames && (slices.Contains(p.Rights, "read") || slices.Contains(p.Rights, "admin"))
		}) {
			return errors.New("pruning must see every holder: grant `read mutex`, `read election` and `read partition` for all names in namespace " + namespace)
		}
	}
	return nil
}

// heldTokens returns the tokens of the current holds, terms, groups and partitions, by the ID of their row.
func heldTokens(ctx context.Context, c *conclave.Client) (map[int64]int64, error) {
	held := make(map[int64]int64)
	add := func(kind, name string, token conclave.Token) {
		sum := sha256.Sum256([]byte(kind + "\x00" + name))
		held[int64(binary.BigEndian.Uint64(sum[:]))] = int64(token)
	}
	for m, err := range c.Mutexes(ctx, "") {
		if err != nil {
			return nil, err
		} else if m.Hold != nil {
			add("mutex", m.Name, m.Hold.Token)
		}
	}
	for e, err := range c.Elections(ctx, "") {
		if err != nil {
			return nil, err
		} else if e.Leader != nil {
			add("election", e.Name, e.Leader.Term)
		}
	}
	for listed, err := range c.Groups(ctx, "") {
		if err != nil {
			return nil, err
		}
		g, err := c.Group(listed.Name).Info(ctx)
		if err != nil {
			return nil, err
		} else if g.Generation == 0 { // its members cannot use the fence
			continue
		}
		add("group", g.Name, g.Generation)
		for _, m := range g.Members {
			for _, p := range slices.Concat(m.Partitions, m.Surplus) {
				add("partition", fmt.Sprint(g.Name, "/", p.Number), p.Token)
			}
		}
	}
	return held, nil
}

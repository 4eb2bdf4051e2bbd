package outbox

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

// Blank lines separate the statements in these files.
var (
	//go:embed postgres.sql
	postgresTables string
	//go:embed mysql.sql
	mysqlTables string
	//go:embed notify.sql
	notifyTrigger string
)

// schema is what a tables command creates, with its texts.
type schema struct {
	short, long, done string
	postgres, mysql   string
	// notify is the optional part for PostgreSQL, if there is one.
	notify string
}

var outboxSchema = schema{
	short: "Print or create the tables of the outbox and the fence",
	long:  "Print the SQL for the tables of the outbox and of the SQL fence, or run it with --create.",
	done:  "the tables conclave_outbox, conclave_outbox_relay, conclave_outbox_relayed and conclave_fence exist",

	postgres: postgresTables, mysql: mysqlTables, notify: notifyTrigger,
}

func newTablesCommand(a *cli.App, s schema) *cobra.Command {
	var d database
	var dialect string
	var create, notify bool
	cmd := &cobra.Command{
		Use: "tables [--create]", Short: s.short, Long: s.long + "\nExisting tables stay unchanged. This does not contact the cluster.", Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if d.dialect = dialects[dialect]; dialect != "" && d.dialect == "" {
				return cli.UsageErrorf("--dialect must be postgres, mariadb or mysql, not %q", dialect)
			}
			if create || dialect == "" {
				if err := d.parse(); err != nil {
					return cli.UsageErrorf("%v; to print the SQL, --dialect is enough", err)
				}
			}
			script := s.postgres
			switch {
			case dialect != "" && d.dialect != dialects[dialect]:
				return cli.UsageErrorf("--dialect %s contradicts the database's URL; omit it", dialect)
			case d.dialect == sqlfence.MySQL && notify:
				return cli.UsageErrorf("--notify needs PostgreSQL; with other databases, the relay polls")
			case d.dialect == sqlfence.MySQL:
				script = s.mysql
			case notify:
				script += "\n" + s.notify
			}
			statements := strings.Split(strings.TrimSpace(script), "\n\n")
			result := output.Result{Data: map[string]any{"statements": statements}, Header: []string{"STATEMENT"}}
			for _, statement := range statements {
				result.Rows = append(result.Rows, []string{output.OneLine(statement)})
			}
			if create {
				if err := d.execute(cmd.Context(), a, statements); err != nil {
					return err
				}
				script = s.done + "\n"
			}
			result.Plain = func(w io.Writer) { fmt.Fprint(w, script) }
			return a.Print(result)
		},
	}
	d.define(cmd)
	cmd.Flags().StringVar(&dialect, "dialect", "", "postgres, mariadb or mysql (default: that of the database's URL)")
	cmd.Flags().BoolVar(&create, "create", false, "run the SQL instead of printing it")
	if s.notify != "" {
		cmd.Use += " [--notify]"
		cmd.Flags().BoolVar(&notify, "notify", false, "add a trigger that wakes the relay at a commit; PostgreSQL only")
	}
	return cmd
}

// execute gives up after --timeout, because a statement that waits for a lock on a table blocks its writers.
func (d *database) execute(ctx context.Context, a *cli.App, statements []string) error {
	db, err := d.open(ctx)
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	for _, statement := range statements {
		if _, err := db.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("%.50s...: %v; the command is safe to repeat", statement, err)
		}
	}
	return nil
}

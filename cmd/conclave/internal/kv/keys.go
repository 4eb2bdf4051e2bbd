package kv

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// spanFlags select several keys: --prefix, --from-key, --range-end or a second
// argument.
type spanFlags struct {
	prefix   bool
	fromKey  bool
	rangeEnd string
}

func (f *spanFlags) define(cmd *cobra.Command) {
	set := cmd.Flags()
	set.BoolVar(&f.prefix, "prefix", false, "select keys with the prefix KEY")
	set.BoolVar(&f.fromKey, "from-key", false, "select keys greater than or equal to KEY")
	set.StringVar(&f.rangeEnd, "range-end", "", "select keys from KEY up to, but excluding, this key")
}

// options reads the flags and the arguments KEY [RANGE-END].
func (f *spanFlags) options(args []string) (key string, options []conclave.SpanOption, err error) {
	key, end := args[0], f.rangeEnd
	if len(args) > 1 {
		if end != "" {
			return "", nil, cli.UsageErrorf("--range-end and the argument RANGE-END cannot both be set")
		}
		end = args[1]
	}
	if f.prefix {
		options = append(options, conclave.WithPrefix())
	}
	if f.fromKey {
		options = append(options, conclave.WithFromKey())
	}
	if end != "" {
		options = append(options, conclave.WithEnd(end))
	}
	if end != "" && end <= key {
		return "", nil, cli.UsageErrorf("RANGE-END %q must come after KEY %q", end, key)
	}
	if len(options) > 1 {
		return "", nil, cli.UsageErrorf("only one of --prefix, --from-key and a range end can be set")
	}
	if len(options) == 0 && key == "" {
		return "", nil, cli.UsageErrorf("KEY is empty: add --from-key to select all keys")
	}
	return key, options, nil
}

// checkDelete rejects an empty prefix, which is usually an unset shell variable.
func (f *spanFlags) checkDelete(key string) error {
	if f.prefix && key == "" {
		return cli.UsageErrorf("the prefix is empty: to delete all keys, use --from-key ''")
	}
	return nil
}

// kvJSON is one version of a key.
type kvJSON struct {
	Key      output.Text       `json:"key"`
	Value    output.Text       `json:"value"`
	Created  conclave.Revision `json:"create_revision"`
	Modified conclave.Revision `json:"mod_revision"`
	Version  int64             `json:"version"`
	Lease    conclave.LeaseID  `json:"lease_id,omitempty"`
}

func kvView(kv conclave.KV) kvJSON {
	return kvJSON{output.Text(kv.Key), output.Text(kv.Value), kv.Created, kv.Modified, kv.Version, kv.Lease}
}

func kvViews(kvs []conclave.KV) []kvJSON {
	views := make([]kvJSON, 0, len(kvs))
	for _, kv := range kvs {
		views = append(views, kvView(kv))
	}
	return views
}

var kvHead = []string{"KEY", "VALUE", "VERSION", "CREATED", "MODIFIED", "LEASE"}

func kvRow(kv conclave.KV) []string {
	lease := ""
	if kv.Lease != 0 {
		lease = kv.Lease.String()
	}
	return []string{kv.Key, string(kv.Value), fmt.Sprint(kv.Version), kv.Created.String(), kv.Modified.String(), lease}
}

func kvRows(kvs []conclave.KV) [][]string {
	var rows [][]string
	for _, kv := range kvs {
		rows = append(rows, kvRow(kv))
	}
	return rows
}

// printKVs writes each key and each value on its own line, unchanged.
func printKVs(w io.Writer, kvs []conclave.KV) {
	for _, kv := range kvs {
		fmt.Fprintf(w, "%s\n%s\n", kv.Key, kv.Value)
	}
}

// Commands returns the commands for keys and leases.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		newPutCommand(a), newGetCommand(a), newDelCommand(a), newWatchCommand(a),
		newTxnCommand(a), newRevertCommand(a), newCompactCommand(a), newLeaseCommand(a),
	}
}

package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/format/backup"
	conclave "github.com/conclavehq/conclave/sdk"
)

// selectNamespace returns the namespace of a backup that the flags select.
func (r *restoring) selectNamespace(a *cli.App, file string, found savedBackup) (backup.Listed, error) {
	all := found.contents.Namespaces
	if found.header.Namespace != nil && r.source == "" {
		return all[0], nil
	}
	name := cmp.Or(r.source, a.NamespaceName())
	switch i := slices.IndexFunc(all, func(ns backup.Listed) bool { return ns.Name == name }); {
	case i < 0:
		return backup.Listed{}, fmt.Errorf("%s has no namespace %q: set --from-namespace to one that `conclave snapshot status` lists", file, name)
	case all[i].Incomplete:
		return backup.Listed{}, fmt.Errorf("%s lacks the data of namespace %s, which was being created, restored or deleted: use another backup", file, name)
	default:
		return all[i], nil
	}
}

// restoreNamespace restores a namespace from a verified backup. From a cluster backup, only that
// namespace is sent to the node.
func (r *restoring) restoreNamespace(ctx context.Context, a *cli.App, in *input, found savedBackup) error {
	ns, err := r.selectNamespace(a, in.name, found)
	if err != nil {
		return err
	}
	client, err := connectCluster(ctx, a, "snapshot restore")
	if err != nil {
		return err
	}
	if ns.Protected && !r.skipAuth {
		if err := requireAuth(ctx, a, client, "the snapshot of a namespace has no users"); err != nil {
			return err
		}
	}
	show := a.NewProgress()
	counted := &countingReader{in: in, each: func(done int64) { show.Bytes("restoring", done, found.size) }}
	var revision conclave.Revision
	send := func(in io.Reader) (err error) {
		revision, err = client.RestoreNamespace(ctx, in, r.bump)
		return err
	}
	if found.header.Namespace != nil {
		err = send(counted)
	} else {
		err = backup.Pipe(func(out io.Writer) error { return backup.Extract(out, counted, ns) }, send)
	}
	show.End()
	switch {
	case err != nil && ctx.Err() != nil:
		return cli.Exit(cli.ExitFailed, "interrupted; nothing was restored")
	case errors.Is(err, conclave.ErrNamespaceNotEmpty) && found.header.Namespace == nil:
		return fmt.Errorf("namespace %s is in use; restore under a new name with --from-namespace %s --namespace NEW", a.NamespaceName(), ns.Name)
	case errors.Is(err, conclave.ErrNamespaceNotEmpty):
		return fmt.Errorf("namespace %s is in use; set --namespace to a new name, which will be created", a.NamespaceName())
	case err != nil:
		return err
	}
	if err := restoreQuotas(ctx, a, client, ns.Namespace); err != nil {
		a.Incomplete("the quotas (%s) may be missing: %v; set them with `conclave namespace set`", formatQuotas(ns.MaxBytes, ns.MaxWrites), err)
	}
	return a.PrintOne(map[string]any{"namespace": a.NamespaceName(), "revision": revision},
		fmt.Sprintf("restored namespace %s, which is at revision %d now; all holds were released", a.NamespaceName(), revision),
		[]string{"NAMESPACE", "REVISION"}, a.NamespaceName(), fmt.Sprint(revision))
}

// restoreQuotas sets the saved limits that the destination lacks, because it already existed.
func restoreQuotas(ctx context.Context, a *cli.App, client *conclave.Client, saved backup.Namespace) error {
	if saved.MaxBytes == 0 && saved.MaxWrites == 0 {
		return nil
	}
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	all, err := client.Namespaces(ctx)
	for _, ns := range all {
		maxBytes, maxWrites := cmp.Or(ns.MaxBytes, saved.MaxBytes), cmp.Or(ns.MaxWrites, saved.MaxWrites)
		if ns.Name == a.NamespaceName() && (maxBytes != ns.MaxBytes || maxWrites != ns.MaxWrites) {
			_, err = client.SetQuota(ctx, ns.Name, conclave.QuotaChange{MaxBytes: &maxBytes, MaxWrites: &maxWrites})
		}
	}
	return err
}

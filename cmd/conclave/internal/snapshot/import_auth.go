package snapshot

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	conclave "github.com/conclavehq/conclave/sdk"
)

const importAuthHelp = `etcd's users and roles are imported first, with their passwords and their permissions on
the namespace's keys. Existing users and roles are not changed. If etcd has
authentication enabled, it is enabled here before any key is written.`

// importUserTimeout is how long the removal of the temporary user may take.
const importUserTimeout = 10 * time.Second

// skipAuthFlag defines --skip-auth, which allows imported keys to lose their protection.
func skipAuthFlag(cmd *cobra.Command, skip *bool) {
	cmd.Flags().BoolVar(skip, "skip-auth", false, "skip users and roles, and write the keys even if they are then unprotected")
}

// authImport imports the users and roles of a source before its keys.
type authImport struct {
	app *cli.App
	// skipAuth is the value of --skip-auth.
	skipAuth bool
	show     *output.Progress
	// client is the one to continue with.
	client *conclave.Client
	// user is the temporary administrator that client logs in as, once the import has enabled
	// authentication: the command has no other credentials.
	user string
}

// run imports a state, and returns the client that may write the keys. It fails if keys that
// were protected would be open.
func (i *authImport) run(ctx context.Context, source etcdauth.State) (*conclave.Client, error) {
	if source.Empty() {
		return i.client, nil
	}
	i.show.End()
	if i.skipAuth {
		i.app.Warnf("users, roles and the authentication state are not imported (--skip-auth)")
		return i.client, nil
	}
	if source.IsWithheld() {
		return i.client, i.without(ctx, source, "only an etcd-format snapshot saved by a cluster administrator contains them")
	}
	encoded, err := source.Encode()
	if err != nil {
		return nil, err
	}
	auth := conclave.EtcdAuth(encoded)
	brief, cancel := i.app.WithTimeout(ctx)
	plan, err := i.client.PlanAuthImport(brief, auth)
	cancel()
	switch {
	case errors.Is(err, conclave.ErrPermissionDenied):
		return i.client, i.without(ctx, source, "that requires the permission admin cluster")
	case hasReason(err, "AUTH_DISABLED"), hasReason(err, "ROOT_NOT_FOUND"):
		return nil, unprotectedError(strings.TrimPrefix(cli.Message(err), "import users and roles: "))
	case err != nil:
		return nil, err
	case plan.RootNeedsCertificate && !i.app.HasClientCert():
		return nil, unprotectedError("root has no password, and this command has no client certificate: enabling authentication could lock out all users")
	}
	if plan.Enables {
		if err := i.becomeAdministrator(ctx); err != nil {
			return nil, err
		}
	}
	done, err := i.client.ImportAuth(ctx, auth)
	if err != nil {
		return nil, err
	}
	// The result lacks the warnings of an attempt whose response was lost.
	for _, warning := range slices.Compact(slices.Sorted(slices.Values(append(plan.Warnings, done.Warnings...)))) {
		i.app.Warnf("%s", warning)
	}
	if plan.Users+plan.Roles > 0 {
		i.show.Note(fmt.Sprintf("added %d users and %d roles", plan.Users, plan.Roles))
	}
	if plan.Enables {
		i.app.Warnf("authentication is now enabled, as in the source: further commands need a user, such as root")
	}
	return i.client, nil
}

// without decides whether the keys may be written although their users cannot be imported.
func (i *authImport) without(ctx context.Context, source etcdauth.State, why string) error {
	if source.Enabled {
		if err := requireAuth(ctx, i.app, i.client, "its users and roles cannot be imported: "+why); err != nil {
			return err
		}
	}
	report := i.app.Incomplete
	if source.IsWithheld() { // the file has none
		report = i.app.Warnf
	}
	report("users and roles are not imported: %s", why)
	return nil
}

// requireAuth fails if the cluster has authentication disabled. why explains why it cannot be
// enabled.
func requireAuth(ctx context.Context, a *cli.App, client *conclave.Client, why string) error {
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	here, err := client.Auth(ctx)
	if err != nil {
		return err
	}
	if !here.Enabled {
		return unprotectedError(why)
	}
	return nil
}

func unprotectedError(why string) error {
	return fmt.Errorf("the source has authentication enabled and this cluster does not, and %s; enable it here (conclave user add root, conclave auth enable) and run the command again as root, or leave the keys unprotected with --skip-auth", why)
}

func hasReason(err error, reason conclave.Reason) bool {
	failure, ok := errors.AsType[*conclave.Error](err)
	return ok && failure.Reason == reason
}

// becomeAdministrator adds the temporary user, whose password only this process knows.
func (i *authImport) becomeAdministrator(ctx context.Context) error {
	ctx, cancel := i.app.WithTimeout(ctx)
	defer cancel()
	name, password := "conclave-import-"+strings.ToLower(rand.Text()[:8]), rand.Text()
	client, err := i.app.DialAs(ctx, conclave.WithUser(name, password))
	if err != nil {
		return err
	}
	creator := i.client
	i.client, i.user = client, name
	return creator.AddUser(ctx, name, password, "root")
}

// close removes the temporary user, also after an interrupt.
func (i *authImport) close(ctx context.Context) {
	if i.user == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), importUserTimeout)
	defer cancel()
	if err := i.client.DeleteUser(ctx, i.user); err != nil && !hasReason(err, "USER_NOT_FOUND") {
		i.app.Warnf("the temporary user of the import may remain (%v); remove it with conclave user delete %s", err, i.user)
	}
	_ = i.client.Close()
}

// Package founded implements the hidden command with which the Helm chart records that its cluster exists.
// Pods with empty volumes then only join that cluster, and never found another one.
package founded

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/secure"
)

const (
	pollInterval   = time.Second
	requestTimeout = 10 * time.Second

	// mark is the patch of the ConfigMap. No template renders this key, so an upgrade or a sync keeps it.
	mark = `{"data":{"FOUNDED":"existing"}}`
)

// NewCommand returns the command that deploy/helm/templates/founded.yaml runs.
func NewCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "mark-founded STATEFULSET_URL CONFIGMAP_URL SERVICE_ACCOUNT_DIR",
		Short:  "Wait until all pods of a StatefulSet are ready, and record that in a ConfigMap",
		Hidden: true,
		Args:   cli.Args("STATEFULSET_URL", "CONFIGMAP_URL", "SERVICE_ACCOUNT_DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return markOnceReady(cmd.Context(), args[0], args[1], serviceAccount(args[2]))
		},
	}
}

func markOnceReady(ctx context.Context, statefulSet, configMap string, account serviceAccount) error {
	for {
		var nodes struct {
			Spec   struct{ Replicas int }
			Status struct{ ReadyReplicas int }
		}
		if err := account.call(ctx, http.MethodGet, statefulSet, "", &nodes); err != nil {
			return err
		}
		if ready := nodes.Status.ReadyReplicas; ready > 0 && ready >= nodes.Spec.Replicas {
			return account.call(ctx, http.MethodPatch, configMap, mark, &struct{}{})
		}
		if !pause.For(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// serviceAccount is a directory with the files token and ca.crt.
type serviceAccount string

// call sends a request to Kubernetes' API server. It reads the files each time, because the kubelet renews them.
func (dir serviceAccount) call(ctx context.Context, method, url, patch string, into any) error {
	token, err := os.ReadFile(filepath.Join(string(dir), "token"))
	if err != nil {
		return err
	}
	config, err := secure.ForClient(secure.Files{CA: filepath.Join(string(dir), "ca.crt")}, secure.Files{CA: "the service account's CA"})
	if err != nil {
		return err
	}
	client := http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}

	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(patch))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+string(token))
	req.Header.Set("Content-Type", "application/merge-patch+json")
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(res.Body, 4096)) // the status says enough without it
		return fmt.Errorf("%s %s: %s: %s", method, url, res.Status, text)
	}
	return json.NewDecoder(res.Body).Decode(into)
}

package profile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

func TestPermissionsAreMergedByKind(t *testing.T) {
	if got, want := UserFor(Work, Lock, WriteKeys, Enqueue, ReadKeys).Name, "user-key.rw-mutex.w-queue.rw"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCluster(t *testing.T) {
	c := ForTest(t, Config{})
	ctx, cancel := context.WithTimeout(t.Context(), launch.Patience)
	defer cancel()
	if err := c.Nodes[0].Restart(); err != nil {
		t.Fatal(err)
	}
	for _, port := range Ports() {
		writer := c.Client(t, port, WriteKeys)
		if _, err := writer.Put(ctx, "k", string(port)); err != nil {
			t.Fatal(err)
		}
		if _, err := writer.Get(ctx, "k"); !errors.Is(err, conclave.ErrPermissionDenied) {
			t.Errorf("read with a write-only role on the %s port: %v", port, err)
		}
		get := exec.CommandContext(ctx, c.Nodes[0].Binary, "get", "k")
		get.Env = append(launch.Environment(), c.CLIEnv(port, Root())...)
		if out, err := get.CombinedOutput(); err != nil || !strings.Contains(string(out), string(port)) {
			t.Errorf("CLI on the %s port: %v: %s", port, err, out)
		}
	}

	// The client certificate replaces neither a missing token nor an expired one.
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: c.TLS()}}
	defer web.CloseIdleConnections()
	post := func(method, token, body string) (status int, issued string) {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.Nodes[0].URL(ClientPort)+"/conclave.v1.AuthService/"+method, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Authorization", token)
		res, err := web.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		var login struct{ Token string }
		if err := json.NewDecoder(res.Body).Decode(&login); err != nil {
			t.Fatal(err)
		}
		return res.StatusCode, login.Token
	}
	expect := func(token string, want int) {
		t.Helper()
		if got, _ := post("ListUsers", token, "{}"); got != want {
			t.Errorf("token %q: status %d, want %d", token, got, want)
		}
	}
	expect("", http.StatusUnauthorized)
	_, token := post("Login", "", fmt.Sprintf(`{"name":%q,"password":%q}`, Root().Name, Root().Password))
	expect(token, http.StatusOK)
	pause.For(ctx, TokenTTL+time.Millisecond)
	expect(token, http.StatusUnauthorized)
}

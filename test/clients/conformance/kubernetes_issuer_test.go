package conformance

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/oidc/oidctest"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// apiServer is a kube-apiserver with RBAC, as an issuer of ID tokens.
type apiServer struct {
	*launch.Process
	t                           *testing.T
	programs, dir, url, storage string
	// keys are the signing keys, by algorithm.
	keys map[string]any
}

const keysAuditPolicy = `{"apiVersion":"audit.k8s.io/v1","kind":"Policy","omitStages":["ResponseComplete"],
"rules":[{"level":"Metadata","users":["system:serviceaccount:default:node"],"nonResourceURLs":["/openid/v1/jwks"]}]}`

func newAPIServer(t *testing.T) *apiServer {
	k := &apiServer{t: t, programs: os.Getenv("CONCLAVE_TEST_KUBERNETES"), dir: t.TempDir(), url: "https://" + launch.Addresses(1)[0]}
	if k.programs == "" && os.Getenv("CI") == "" {
		t.Skip("run make test/clients/conformance: CONCLAVE_TEST_KUBERNETES is not set")
	}
	storage := profile.ForTest(t, profile.Config{Open: true, Size: 1}).Nodes[0]
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	testkit.Must(t, err)
	ecKey := oidctest.NewKey()
	ecBytes, err := x509.MarshalECPrivateKey(ecKey)
	testkit.Must(t, err)
	k.storage, k.keys = storage.ClientURL, map[string]any{"RS256": rsaKey, "ES256": ecKey}
	oidctest.Write(k.file("RS256"), string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(rsaKey)})))
	oidctest.Write(k.file("ES256"), string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: ecBytes})))
	oidctest.Write(k.file("users.csv"), "secret,admin,1,system:masters")
	oidctest.Write(k.file("policy.json"), keysAuditPolicy)
	return k
}

func (k *apiServer) file(name string) string { return filepath.Join(k.dir, name) }

// restart publishes the keys of some algorithms, and signs with the first.
func (k *apiServer) restart(algorithms ...string) {
	if k.Process != nil {
		k.Kill()
	}
	cmd := exec.Command(filepath.Join(k.programs, "kube-apiserver"), "--etcd-servers="+k.storage, "--cert-dir=.",
		"--token-auth-file=users.csv", "--authorization-mode=RBAC", "--audit-policy-file=policy.json", "--audit-log-path=fetches.log",
		"--bind-address=127.0.0.1", "--secure-port="+k.url[strings.LastIndex(k.url, ":")+1:], "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
		"--service-account-issuer="+k.url, "--service-account-jwks-uri="+k.url+"/openid/v1/jwks", "--service-account-signing-key-file="+algorithms[0])
	for _, key := range algorithms {
		cmd.Args = append(cmd.Args, "--service-account-key-file="+key)
	}
	cmd.Dir = k.dir
	var err error
	k.Process, err = launch.Start(cmd)
	testkit.Must(k.t, err)
	k.t.Cleanup(k.Process.Kill)
	testkit.Until(k.t, 2*time.Minute, "kube-apiserver", func() bool {
		if !k.Runs() {
			k.t.Fatalf("kube-apiserver has exited:\n%s", k.Tail())
		}
		return run(k.kubectl("get", "--raw", "/readyz")) == nil && run(k.kubectl("get", "namespace", "default")) == nil
	})
}

func (k *apiServer) kubectl(args ...string) *exec.Cmd {
	return commandIn(k.dir, append([]string{
		filepath.Join(k.programs, "kubectl"), "--kubeconfig=" + os.DevNull, "--server=" + k.url, "--token=secret", "--namespace=default",
		"--certificate-authority=apiserver.crt", "--cache-dir=cache", "--request-timeout=30s",
	}, args...)...)()
}

func (k *apiServer) token(account, audience string) string {
	out, err := k.kubectl("create", "token", account, "--audience", audience).Output()
	testkit.Must(k.t, err)
	return strings.TrimSpace(string(out))
}

// signerOf signs with the key of a token, for claims that Kubernetes would not issue.
func (k *apiServer) signerOf(text string) oidctest.Signer {
	token, _, err := jwt.NewParser().ParseUnverified(text, jwt.MapClaims{})
	testkit.Must(k.t, err)
	return oidctest.Signer{URL: k.url, KeyID: token.Header["kid"].(string), Method: token.Method, Key: k.keys[token.Method.Alg()]}
}

// fetches counts the requests for the keys that had the nodes' token.
func (k *apiServer) fetches() int {
	log, err := os.ReadFile(k.file("fetches.log"))
	testkit.Must(k.t, err)
	return strings.Count(string(log), "\n")
}

package conclave

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func setEnv(t *testing.T, settings string) {
	for _, name := range []string{"ENDPOINTS", "NAMESPACE", "USER", "PASSWORD", "ID_TOKEN_FILE", "CACERT", "CERT", "KEY", "INSECURE_TRANSPORT"} {
		t.Setenv("CONCLAVE_"+name, "")
	}
	for setting := range strings.SplitSeq(settings, ";") {
		name, value, _ := strings.Cut(setting, "=")
		t.Setenv("CONCLAVE_"+name, value)
	}
}

func TestFromEnv(t *testing.T) {
	for _, test := range []struct {
		env       string
		endpoints []string
		opts      []Option
		want      string
	}{
		{"ID_TOKEN_FILE=token", nil, []Option{WithUser("ada", "q")}, "http://127.0.0.1:7400 default ada q"},
		{"USER=", nil, nil, "http://127.0.0.1:7400 default"},
		{"ENDPOINTS=a:1, b:2;NAMESPACE=billing;USER=app:p:w", nil, nil, "http://a:1 http://b:2 billing app p:w"},
		{"ENDPOINTS=a:1;INSECURE_TRANSPORT=false;USER=app;PASSWORD=p", nil, nil, "https://a:1 default app p"},
		{"ENDPOINTS=a:1;NAMESPACE=billing;USER=app", []string{"c:3"}, []Option{WithNamespace("mail"), WithUser("ada", "q")}, "http://c:3 mail ada q"},
	} {
		setEnv(t, test.env)
		c, err := Dial(t.Context(), test.endpoints, append(test.opts, FromEnv())...)
		if err != nil {
			t.Fatalf("%s: %v", test.env, err)
		}
		got := append(c.Endpoints(), c.Namespace())
		if c.calls.User != nil {
			got = append(got, c.calls.User.Name, c.calls.User.Password)
		}
		if err := c.Close(); err != nil || !slices.Equal(got, strings.Fields(test.want)) {
			t.Errorf("%s: got %q, %v", test.env, got, err)
		}
	}
}

func TestDialDoesNotIgnoreTheNamespaceOfTheEnvironment(t *testing.T) {
	setEnv(t, "NAMESPACE=shop")
	if _, err := Dial(t.Context(), []string{"127.0.0.1:1"}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "FromEnv") {
		t.Errorf("without an option: %v", err)
	}
	for i, test := range []struct {
		opts []Option
		want string
	}{
		{[]Option{FromEnv()}, "shop"},
		{[]Option{WithNamespace("mail")}, "mail"},
		{[]Option{WithNamespace("")}, "default"},
		{[]Option{WithNamespace(""), FromEnv()}, "shop"},
	} {
		c, err := Dial(t.Context(), []string{"127.0.0.1:1"}, test.opts...)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Close(); err != nil || c.Namespace() != test.want {
			t.Errorf("case %d: got %q, want %q: %v", i, c.Namespace(), test.want, err)
		}
	}
}

func TestInvalidEnv(t *testing.T) {
	for env, want := range map[string]string{
		"USER=app":           "CONCLAVE_PASSWORD",
		"CACERT=missing.pem": "CONCLAVE_CACERT",
		"KEY=missing.pem":    "CONCLAVE_CERT",
		"ENDPOINTS=http://a:1;INSECURE_TRANSPORT=false": "require https",
	} {
		setEnv(t, env)
		if _, err := Dial(t.Context(), nil, FromEnv()); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", env, err, want)
		}
	}
}

func TestIDTokenFileExcludesAUser(t *testing.T) {
	setEnv(t, "USER=app:p;ID_TOKEN_FILE=token")
	for i, opts := range [][]Option{{FromEnv()}, {WithUser("ada", "q"), WithIDTokenFile("token")}, {WithIDTokenFile("")}} {
		if _, err := Dial(t.Context(), []string{"127.0.0.1:1"}, opts...); !errors.Is(err, ErrInvalid) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

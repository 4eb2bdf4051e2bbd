package servertest

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"text/template"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

var update = flag.Bool("update", false, "write docs/errors.md instead of checking it")

// TestErrorReference checks that docs/errors.md is current, and has each reason of the API and the
// SDK exactly once. `make generate` runs it with -update.
func TestErrorReference(t *testing.T) {
	const page = "../../docs/errors.md"
	missing := sentinelsByReason(t)
	for name, number := range conclavev1.ErrorReason_value {
		if reason := strings.TrimPrefix(name, "ERROR_REASON_"); number != 0 && missing[reason] == nil {
			missing[reason] = []string{}
		}
	}
	header := func() string {
		return "| Reason | Code (HTTP status) | SDK error | CLI exit code | Meaning | Retry |\n|---|---|---|---|---|---|"
	}
	row := func(reason string, exitCode int, meaning, retry string) (string, error) {
		sentinels, ok := missing[reason]
		if !ok {
			return "", fmt.Errorf("%s is not a reason, or is listed twice", reason)
		}
		delete(missing, reason)
		if (fault.Info{Reason: reason}).Retryable() {
			retry = "**Automatic.** " + retry
		}
		return fmt.Sprintf("| `%s` | %s | %s | %d | %s | %s |",
			reason, wireCodes(reason), cmp.Or(strings.Join(sentinels, ", "), "none"), exitCode, meaning, retry), nil
	}

	var want strings.Builder
	source := template.New("errors.tmpl").Funcs(template.FuncMap{"header": header, "row": row})
	err := template.Must(source.ParseFiles("testdata/errors.tmpl")).Execute(&want, nil)
	if err == nil && *update {
		err = os.WriteFile(page, []byte(want.String()), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	for reason := range missing {
		t.Errorf("add %s to testdata/errors.tmpl", reason)
	}
	if got, err := os.ReadFile(page); err != nil || string(got) != want.String() {
		t.Errorf("docs/errors.md is stale; run `make generate` (%v)", err)
	}
}

// wireCodes returns the code and the HTTP status with which a server sends a reason.
func wireCodes(reason string) string {
	number, ok := conclavev1.ErrorReason_value["ERROR_REASON_"+reason]
	if !ok {
		return "none"
	}
	failure := apierror.Connect(apierror.New(conclavev1.ErrorReason(number), ""))
	request, response := httptest.NewRequest(http.MethodPost, "/", nil), httptest.NewRecorder()
	request.Header.Set("Content-Type", "application/json")
	_ = connect.NewErrorWriter().Write(response, request, failure) // a recorder does not fail
	return fmt.Sprintf("`%s` (%d)", failure.Code(), response.Code)
}

// sentinelsByReason returns the Err variables that match each reason that the SDK declares.
// Variable names do not exist at run time, so it reads the source.
func sentinelsByReason(t *testing.T) map[string][]string {
	files, _ := filepath.Glob("../*.go") // the pattern is valid
	var source string
	for _, name := range files {
		if !strings.HasSuffix(name, "_test.go") {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			source += string(text)
		}
	}
	shared, err := os.ReadFile("../internal/fault/reasons.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(Err\w+) += (NewSentinel\([^)]*\))`).FindAllStringSubmatch(string(shared), -1) {
		source = strings.Replace(source, "= fault."+m[1]+"\n", "= fault."+m[2]+"\n", 1)
	}
	source = strings.ReplaceAll(source, "fault.", "")
	constants, sentinels := map[string]string{}, map[string][]string{}
	for _, m := range regexp.MustCompile(`(\w+) += "(\w+)"`).FindAllStringSubmatch(string(shared), -1) {
		constants[m[1]], sentinels[m[2]] = m[2], []string{}
	}
	declarations := regexp.MustCompile(`(Err\w+) += NewSentinel\("[^"]*",([^)]*)\)`).FindAllStringSubmatch(source, -1)
	// The two variables with a declared type match a stage, and no reason.
	if want := strings.Count(source, "= NewSentinel(") - strings.Count(source, " error = NewSentinel("); len(declarations) != want {
		t.Fatalf("recognized %d of %d Err variables", len(declarations), want)
	}
	for _, m := range declarations {
		for _, argument := range regexp.MustCompile(`\w+`).FindAllString(m[2], -1) {
			reason := cmp.Or(constants[argument], argument)
			sentinels[reason] = append(sentinels[reason], "`"+m[1]+"`")
		}
	}
	return sentinels
}

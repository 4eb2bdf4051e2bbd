package outbox

import (
	"cmp"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

func TestTLSParametersOfOtherDrivers(t *testing.T) {
	t.Setenv("PGSSLMODE", "")
	for source, want := range map[string]string{
		"postgres://h/d":                                                "",
		"jdbc:postgresql://h/d?ssl=true":                                "verify-full",
		"jdbc:postgresql://h/d?ssl":                                     "verify-full",
		"jdbc:postgresql://h/d?ssl=true&sslmode=require":                "require",
		"jdbc:postgresql://h/d?sslmode=VERIFY-FULL":                     "verify-full",
		"postgres://h/d?ssl=1":                                          "verify-full",
		"postgres://h/d?%73sl=TRUE":                                     "verify-full",
		"postgres://h/d?sslmode=verify-full&ssl=false":                  "verify-full",
		"postgres://h/d?sslmode=require":                                "require",
		"postgres://h/d?sslmode=require&ssl=true":                       "verify-full",
		"postgres://h/d?sslmode=require&uselibpqcompat=false":           "verify-full",
		"postgres://h/d?sslrootcert=ca.pem":                             "verify-full",
		"postgres://h/d?sslaccept=strict&sslmode=prefer":                "verify-full",
		"postgres://h/d?sslmode=require&uselibpqcompat=true":            "require",
		"postgresql+psycopg://h/d?sslmode=require&ssl=true":             "require",
		"postgres://h/d?sslmode=no-verify":                              "require",
		"postgres://h/d?ssl=false":                                      "disable",
		"mysql://h/d":                                                   "",
		"mysql://h/d?ssl-mode=VERIFY_IDENTITY":                          "true",
		"jdbc:mysql://h/d?sslMode=VERIFY_CA":                            "true",
		"jdbc:mariadb://h/d?useSsl=true":                                "true",
		"jdbc:mysql://h/d?requireSSL=true&verifyServerCertificate=true": "true",
		"mysql://h/d?tls=skip-verify&sslaccept=strict":                  "true",
		"mysql://h/d?ssl_ca=ca.pem":                                     "true",
		"mysql://h/d?ssl={}":                                            "true",
		`mysql://h/d?ssl={"rejectUnauthorized":true}`:                   "true",
		`mysql://h/d?ssl={"rejectUnauthorized":false}`:                  "skip-verify",
		"mysql://h/d?ssl-mode=REQUIRED":                                 "skip-verify",
		"mysql://h/d?useSSL=false":                                      "false",
	} {
		d := database{source: source}
		testkit.Must(t, d.parse())
		query := d.url.Query()
		got := cmp.Or(query.Get("sslmode"), query.Get("tls"))
		if query.Del("sslrootcert"); got != want || len(query) > 1 {
			t.Errorf("%s becomes %q, want the mode %q", source, d.url.RawQuery, want)
		}
	}
}

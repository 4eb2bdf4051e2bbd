package profile

import (
	"strings"
	"testing"
)

// Run runs the test of a program that reads the CLI's environment variables. If the profile is
// [Selected], the test runs once for each port, with a new cluster and the smallest role for the
// tasks. Otherwise it runs once, without endpoints.
func Run(t *testing.T, tasks []Task, test func(t *testing.T, endpoints string)) {
	if !Selected() {
		test(t, "")
		return
	}
	for _, port := range Ports() {
		t.Run(string(port), func(t *testing.T) {
			c := ForTest(t, Config{})
			u, err := c.User(t.Context(), tasks...)
			if err != nil {
				t.Fatal(err)
			}
			for _, variable := range c.Env(u) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			test(t, strings.Join(c.Endpoints(port), ","))
		})
	}
}

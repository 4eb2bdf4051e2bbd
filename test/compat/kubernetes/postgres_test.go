package kubernetes

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// servePostgres starts Debian's PostgreSQL with TLS, a password and the outbox's tables. It provides the
// manual's DATABASE_URL, db-password and db-ca.pem, and returns a command that runs psql.
func (s *site) servePostgres() (psql string) {
	dir, err := os.MkdirTemp("", "conclave-postgres") // its user cannot enter the test's directory
	testkit.Must(s.t, err)
	s.t.Cleanup(func() { testkit.Must(s.t, os.RemoveAll(dir)) })
	address := launch.Addresses(1)[0]
	host, port, _ := net.SplitHostPort(address)
	s.variables = append(s.variables, "DATABASE_URL=postgres://relay@"+address+"/postgres")
	bin := strings.TrimSpace(s.step("ls -d /usr/lib/postgresql/*/bin | tail -1"))
	asOwner := "setpriv --reuid postgres --regid postgres --clear-groups --pdeathsig QUIT " + bin
	s.step(`echo secret >db-password; cp db-password ` + dir + `; cd ` + dir + `
		conclave cert ca; conclave cert node db 127.0.0.1; cp ca.pem ~/db-ca.pem; chown -R postgres .
		` + asOwner + `/initdb -D data --username relay --pwfile db-password --auth scram-sha-256 --no-locale --encoding UTF8 --no-sync`)
	words := strings.Fields(asOwner + "/postgres -D data --unix_socket_directories= --ssl=on --ssl_cert_file=../db.pem --ssl_key_file=../db-key.pem")
	cmd := exec.Command(words[0], append(words[1:], "-h", host, "-p", port)...)
	cmd.Dir = dir
	server, err := launch.Start(cmd)
	testkit.Must(s.t, err)
	s.t.Cleanup(func() {
		_, err := server.End(syscall.SIGQUIT)
		testkit.Must(s.t, err)
	})
	s.eventually("conclave outbox tables --create --database-password-file db-password")
	return "PGPASSWORD=secret " + bin + "/psql $DATABASE_URL"
}

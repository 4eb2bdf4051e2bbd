//go:build linux

package shop

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/site"
)

// The programs, in the order of the README.
const (
	web = iota
	relay
	worker
	scheduler
)

// shop is two instances of each program, a database with a standby, and customers.
type shop struct {
	*site.Site
	t         *testing.T
	commands  []string // the blocks of "Run it"
	programs  [4][2]*launch.Process
	primary   *launch.Process
	customers []*launch.Process
}

func readme(t *testing.T, heading string, count int) []string {
	return manual.Blocks(t, "../examples/shop/README.md", heading, count)
}

// install builds a copy of the shop, and returns the variables that it needs. The site cannot reach a registry.
func install(t *testing.T) string {
	dir, root := t.TempDir(), []string{"ROOT=" + manual.Root(t)}
	manual.Run(t, dir, root, `cp -r "$ROOT"/examples/shop/. .; go build -C "$ROOT" -o "$PWD/scheduler" ./examples/shop/scheduler`)
	manual.Run(t, dir, root, `npm pack --silent "$ROOT/clients/typescript"`)
	manual.Run(t, dir, root, `cd worker; npm install --ignore-scripts --no-audit --no-fund ../*.tgz; npm run build`)
	return manual.Run(t, dir, root, `echo "export SHOP=$PWD PYTHONPATH=$ROOT/clients/python/src DATABASE_URL=postgres://postgres@db/postgres"
echo "export PATH=$(dirname "$(command -v python3)"):\$PATH:$(dirname "$(command -v node)"):$(ls -d /usr/lib/postgresql/*/bin | tail -1)"`)
}

func open(t *testing.T) *shop {
	s := &shop{Site: site.New(t, launch.Conclave.Path(t)), t: t, commands: readme(t, "Run it", 4)}
	s.Deploy()
	s.Workstation.Run(install(t))
	s.startDatabases()
	s.Workstation.Run(readme(t, "Set it up", 1)[0])
	s.startPrograms()
	manual.Expect(t, s.Workstation.Until(s.commands[2]), s.commands[3])
	s.Workstation.Run("echo 'first|ada|500' >confirmed")
	s.startCustomers()
	return s
}

func (s *shop) startPrograms() {
	for program := range s.programs {
		s.start(program, 0)
		s.start(program, 1)
	}
}

func (s *shop) startCustomers() {
	s.Workstation.Run("rm -f closed")
	for range 3 {
		s.customers = append(s.customers, s.Start(fmt.Sprintf(customer, len(s.customers))))
	}
}

// customer pays until the file "closed" exists. It repeats each request until it is confirmed.
const customer = `for i in $(seq 10000); do
  [ ! -e closed ] || exit 0
  id=c%d-$i account=a$((RANDOM %% 3)) cents=$RANDOM
  until curl -fsS -m 15 -X PUT "http://127.0.0.1:$((8001 + RANDOM %% 2))/payments/$id?account=$account&cents=$cents"; do sleep 0.2; done
  echo "$id|$account|$cents" >>confirmed
  sleep 0.1
done`

func (s *shop) start(program, instance int) {
	line := strings.Split(s.commands[1], "\n")[program]
	s.programs[program][instance] = s.Start(s.commands[0] + "exec " + strings.ReplaceAll(line, "8001", strconv.Itoa(8001+instance)))
}

const asPostgres = "setpriv --reuid postgres --regid postgres --init-groups env -C / "

func (s *shop) startDatabases() {
	s.Workstation.Run(`install -d -o postgres /var/lib/db; echo '127.0.0.2 db' >>/etc/hosts; ` + asPostgres + "initdb --no-sync -E UTF8 -A trust /var/lib/db/2")
	s.primary = s.startDatabase(2)
	s.Workstation.Run(asPostgres + "pg_basebackup --no-sync -c fast -U postgres -h 127.0.0.2 -R -D /var/lib/db/3")
	s.startDatabase(3)
}

func (s *shop) startDatabase(number int) *launch.Process {
	process := s.Start(fmt.Sprintf("exec %s postgres -D /var/lib/db/%d -h 127.0.0.%[2]d -k ''", asPostgres, number))
	s.t.Cleanup(func() { _, _ = process.End(syscall.SIGQUIT) }) // which also ends its children
	s.Workstation.Until(fmt.Sprint("pg_isready -h 127.0.0.", number))
	return process
}

func sql(query string) string { return `psql "$DATABASE_URL" -Atc "` + query + `"` }

// serves waits until customers and the scheduler have got new receipts.
func (s *shop) serves(after string) {
	s.t.Helper()
	for prefix, more := range map[string]int{"c": 30, "fee": 2} {
		booked := s.Workstation.Run(sql("SELECT count(*) FROM payments WHERE id ^@ '" + prefix + "'"))
		s.Workstation.Until(sql(fmt.Sprintf("SELECT count(*) >= %s + %d FROM receipts WHERE payment ^@ '%s'", booked, more, prefix)) + " | grep -x t # after " + after)
	}
	s.t.Log("the shop serves after", after)
}

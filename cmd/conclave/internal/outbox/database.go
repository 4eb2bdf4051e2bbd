package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

const (
	connectTimeout = 10 * time.Second
	// connectionLifetime limits how long the relay stays on a server after the database's name has moved,
	// if that server remains writable.
	connectionLifetime = time.Minute
	// maxPasswordBytes leaves room for the tokens that cloud providers use as passwords.
	maxPasswordBytes = 16 << 10

	urlExamples = "postgres://app@HOST/billing or mysql://app@HOST/billing"
)

var (
	dialects = map[string]sqlfence.Dialect{"postgres": sqlfence.Postgres, "postgresql": sqlfence.Postgres, "postgis": sqlfence.Postgres, "mysql": sqlfence.MySQL, "mysql2": sqlfence.MySQL, "mariadb": sqlfence.MySQL}
	tlsFlags = secure.Files{CA: "--database-cacert", Cert: "--database-cert", Key: "--database-key"}
)

// foreign matches the parameters that configure only an application's pool or driver. None requires encryption.
var foreign = regexp.MustCompile(`&(pool\w*|pgbouncer|connection_?[lL]imit|(socket|checkout|idle)_timeout|reaping_frequency|max_\w*connection_lifetime|conn_max_age|conn_health_checks|` +
	`keepalives\w*|prepared_statement\w*|prepareThreshold|statement_cache_size|advisory_locks|charset|encoding|parseTime|serverVersion|fallback_application_name|supa)=[^&]*`)

// synonyms translates the parameters of other drivers, except those for TLS.
var synonyms = map[sqlfence.Dialect][][2]string{
	sqlfence.Postgres: {
		{`&schema=public(&|$)`, "$1"}, // the default, and PgBouncer rejects search_path
		{`&schema=([^&]*)`, "&search_path=%22$1%22"},
		{`&(currentSchema|schema_search_path)=`, "&search_path="},
		{`&gssencmode=(disable|prefer)`, ""},
	},
	sqlfence.MySQL: {{`&(unix_socket|socketPath)=`, "&socket="}},
}

// database has the flags for connecting to a database. It is a driver.Connector that reads their files for
// each connection, so that credentials can rotate.
type database struct {
	source, passwordFile string
	tls                  secure.Files

	// parse sets these.
	url     url.URL
	dialect sqlfence.Dialect
}

func (d *database) define(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&d.source, "database-url", "", "the primary, such as "+urlExamples+" (default: DATABASE_URL)")
	f.StringVar(&d.passwordFile, "database-password-file", "", "file with the database user's password")
	f.StringVar(&d.tls.CA, "database-cacert", "", "require TLS, and verify the database's certificate and host name with the CAs in this file")
	f.StringVar(&d.tls.Cert, "database-cert", "", "file with a client certificate for the database; requires verified TLS")
	f.StringVar(&d.tls.Key, "database-key", "", "file with the key of --database-cert")
}

// parse checks the URL. Its errors do not quote it, because it may have a password.
func (d *database) parse() error {
	source := strings.TrimSpace(cmp.Or(d.source, os.Getenv("DATABASE_URL")))
	if source == "" {
		return cli.UsageErrorf("set --database-url or DATABASE_URL, such as %s", urlExamples)
	}
	u, err := url.Parse(strings.TrimPrefix(source, "jdbc:"))
	if err == nil {
		_, err = url.ParseQuery(u.RawQuery)
		scheme, _, _ := strings.Cut(u.Scheme, "+") // SQLAlchemy appends its driver
		d.url, d.dialect = *u, dialects[scheme]
	}
	if err != nil || d.dialect == "" || u.Opaque != "" || u.Fragment != "" || strings.Contains(u.Path, "@") {
		return cli.UsageErrorf("the database's URL must look like %s; percent-encode a password in it, or use --database-password-file", urlExamples)
	}
	query := foreign.ReplaceAllString("&"+u.RawQuery, "")
	for _, synonym := range synonyms[d.dialect] {
		query = regexp.MustCompile(synonym[0]).ReplaceAllString(query, synonym[1])
	}
	if d.dialect == sqlfence.MySQL {
		query = d.translateMySQLTLS(query)
	} else {
		query = translatePostgresTLS(query, strings.HasPrefix(source, "jdbc:") || strings.Contains(u.Scheme, "+") || u.Scheme == "postgis")
	}
	d.url.Scheme, d.url.RawQuery = string(d.dialect), strings.TrimPrefix(query, "&")
	return nil
}

// open returns a pool that has connected once.
func (d *database) open(ctx context.Context) (*sql.DB, error) {
	if err := d.parse(); err != nil {
		return nil, err
	}
	if _, err := d.connector(); err != nil {
		return nil, cli.AsUsage(err)
	}
	db := sql.OpenDB(d)
	db.SetConnMaxLifetime(connectionLifetime)
	ctx, cancel := context.WithTimeout(ctx, 3*connectTimeout) // a URL can have several hosts
	defer cancel()
	if err := db.PingContext(ctx); err != nil {
		if rejected, ok := errors.AsType[*pgconn.PgError](err); ok && rejected.Code == "42704" {
			err = fmt.Errorf("%s; remove it from the database's URL", rejected.Message)
		}
		// Not wrapped, because the CLI would attribute a timeout to the cluster.
		return nil, errors.Join(fmt.Errorf("cannot connect to the database: %v", err), db.Close())
	}
	return db, nil
}

func (d *database) connector() (driver.Connector, error) {
	if d.dialect == sqlfence.MySQL {
		return d.mysqlConnector()
	}
	config, err := d.postgresConfig()
	if err != nil {
		return nil, err
	}
	return stdlib.GetConnector(*config), nil
}

// Connect implements driver.Connector.
func (d *database) Connect(ctx context.Context) (driver.Conn, error) {
	connector, err := d.connector()
	if err != nil {
		return nil, err
	}
	return connector.Connect(ctx)
}

// Driver implements driver.Connector.
func (d *database) Driver() driver.Driver {
	if d.dialect == sqlfence.MySQL {
		return mysql.MySQLDriver{}
	}
	return stdlib.GetDefaultDriver()
}

// password returns the content of the password file, or fallback if there is none.
func (d *database) password(fallback string) (string, error) {
	if d.passwordFile == "" {
		return fallback, nil
	}
	if info, err := os.Stat(d.passwordFile); err == nil && !info.Mode().IsRegular() {
		return "", errors.New("--database-password-file must be a regular file, because it is read for each connection")
	}
	file, err := os.Open(d.passwordFile)
	if err != nil {
		return "", fmt.Errorf("--database-password-file: %w", err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(fileutil.Text(file), maxPasswordBytes+1))
	if err != nil {
		return "", fmt.Errorf("--database-password-file: %w", err)
	}
	password := strings.TrimRight(string(text), "\r\n")
	if password == "" || len(text) > maxPasswordBytes || strings.ContainsAny(password, "\n\x00") {
		return "", fmt.Errorf("--database-password-file must have only the password, as one line of at most %d bytes of UTF-8", maxPasswordBytes)
	}
	return password, nil
}

package outbox

import (
	"cmp"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/conclavehq/conclave/internal/security/secure"
)

func (d *database) mysqlConnector() (_ driver.Connector, err error) {
	config, query := mysql.NewConfig(), d.url.Query()
	for name := range query {
		if name != "socket" && (name != "tls" || len(query[name]) > 1) {
			return nil, fmt.Errorf("the database's URL has the unknown parameter %.40q; use tls=true, socket=PATH or --database-cacert", name)
		}
	}
	config.Net, config.Addr = "tcp", net.JoinHostPort(cmp.Or(d.url.Hostname(), "localhost"), cmp.Or(d.url.Port(), "3306"))
	if query.Has("socket") {
		config.Net, config.Addr = "unix", query.Get("socket")
	}
	if config.DBName = strings.TrimPrefix(d.url.Path, "/"); config.DBName == "" {
		return nil, errors.New("the database's URL must end with its name, as in mysql://app@HOST/billing")
	}
	config.User, config.Timeout, config.Params = d.url.User.Username(), connectTimeout, map[string]string{"autocommit": "1"}
	inURL, _ := d.url.User.Password()
	if config.Passwd, err = d.password(inURL); err != nil {
		return nil, err
	}
	switch mode := query.Get("tls"); {
	case d.tls == secure.Files{}:
		config.TLSConfig = cmp.Or(mode, "preferred")
	case mode != "" && mode != "true":
		return nil, fmt.Errorf("the flags for the database's certificates verify the server; remove tls=%.40s from its URL", mode)
	default:
		if config.TLS, err = secure.ForClient(d.tls, tlsFlags); err != nil {
			return nil, err
		}
	}
	return mysql.NewConnector(config)
}

package outbox

import (
	"cmp"
	"encoding/json"
	"net/url"
	"os"
	"slices"
	"strings"
)

// This file translates the TLS parameters of other drivers. A certificate is verified if the driver for which
// the URL was written would verify it. A parameter that is unknown here stays, and is rejected later.

// removeParameters returns a query without the parameters for which take returns true. Each parameter
// starts with &. The others keep their encoding.
func removeParameters(query string, take func(name, value string) bool) (rest string) {
	for parameter := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(parameter, "=")
		name, _ = url.QueryUnescape(name) // parse has checked the encoding
		value, _ = url.QueryUnescape(value)
		if parameter != "" && !take(name, value) {
			rest += "&" + parameter
		}
	}
	return rest
}

// translatePostgresTLS expresses a query's TLS parameters as sslmode. likeLibpq says that the rest of the URL
// rules out node-postgres, which verifies the certificate in more modes than libpq and JDBC do. Without a sign
// of either, sslmode has the meaning that libpq defines.
func translatePostgresTLS(query string, likeLibpq bool) string {
	var mode, ssl, accept string
	var hasFiles, likeNode bool
	query = removeParameters(query, func(name, value string) bool {
		switch value = strings.ToLower(value); {
		case name == "sslmode":
			mode = value
		case name == "ssl":
			ssl = cmp.Or(value, "true")
		case name == "sslaccept" && (value == "strict" || value == "accept_invalid_certs"): // Prisma
			accept, likeLibpq = value, true
		case name == "uselibpqcompat":
			likeLibpq, likeNode = likeLibpq || value == "true", true
		default:
			hasFiles = hasFiles || name == "sslrootcert" || name == "sslcert"
			return false
		}
		return true
	})
	var implied string
	switch ssl {
	case "", "disable", "allow", "prefer", "require", "verify-ca", "verify-full", "no-verify":
		implied = ssl
	case "false", "0":
		implied = "disable"
	default:
		implied, likeNode = "verify-full", true
	}
	nodeVerifies := likeNode && (mode == "prefer" || mode == "require") || hasFiles && cmp.Or(mode, implied, os.Getenv("PGSSLMODE")) == ""
	switch mode = cmp.Or(mode, implied); {
	case accept == "strict", nodeVerifies && !likeLibpq:
		mode = "verify-full"
	case mode == "no-verify":
		mode = "require"
	case mode == "":
		return query
	}
	return query + "&sslmode=" + url.QueryEscape(mode)
}

// mysqlModes are the values of the parameter tls, from the weakest.
var mysqlModes = []string{"false", "preferred", "skip-verify", "true"}

// mysqlSynonyms has the value of tls for a parameter in lower case, whose name has no - or _.
var mysqlSynonyms = map[string]string{
	"tls=false": "false", "tls=preferred": "preferred", "tls=skip-verify": "skip-verify", "tls=true": "true", "tls=0": "false", "tls=1": "true",
	"ssl=false": "false", "ssl=0": "false", "ssl=true": "true", "ssl=1": "true", "usessl=false": "false", "usessl=true": "true",
	"sslmode=disabled": "false", "sslmode=disable": "false", "sslmode=preferred": "preferred",
	"sslmode=required": "skip-verify", "sslmode=trust": "skip-verify", "requiressl=true": "skip-verify",
	"sslmode=verify_ca": "true", "sslmode=verify-ca": "true", "sslmode=verify_identity": "true", "sslmode=verify-full": "true",
	"sslaccept=strict": "true", "verifyservercertificate=true": "true", "sslverifycert=true": "true", "sslverifyidentity=true": "true",
}

// translateMySQLTLS expresses a query's TLS parameters as tls, and a file of CAs as --database-cacert. The
// strictest parameter applies.
func (d *database) translateMySQLTLS(query string) string {
	strictest := -1
	query = removeParameters(query, func(name, value string) bool {
		name = strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name))
		mode := mysqlSynonyms[name+"="+strings.ToLower(value)]
		var options map[string]bool // of mysql2 for Node.js
		switch {
		case name == "sslca" && value != "":
			mode, d.tls.CA = "true", cmp.Or(d.tls.CA, value)
		case name == "ssl" && mode == "" && json.Unmarshal([]byte(value), &options) == nil:
			mode = "true"
			if verifies, set := options["rejectUnauthorized"]; set && !verifies {
				mode = "skip-verify"
			}
		}
		strictest = max(strictest, slices.Index(mysqlModes, mode))
		return mode != ""
	})
	if strictest < 0 {
		return query
	}
	return query + "&tls=" + mysqlModes[strictest]
}

package rpc

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/rs/cors"
)

// browsers keeps web pages of other sites out. A page can make the browser of somebody who
// reaches this port ask it for anything, and a site whose name suddenly leads here can even read
// the answer. Programs do not send what browsers do, so nothing changes for them.
type browsers struct {
	// hosts are the names under which browsers may know this node, besides its addresses.
	hosts []string
	// answered are the names under which it answers at all; empty: all.
	answered []string
	// origins are the sites whose pages may ask all the same.
	origins []string
}

func (b browsers) guard(next http.Handler) http.Handler {
	next = b.cross(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		grpc := r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
		if !grpc && len(b.answered) > 0 && !slices.Contains(b.answered, host) || fromBrowser(r) && !b.knows(host) {
			http.Error(w, "this node does not accept the host name "+host+": see --host-whitelist", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// fromBrowser reports whether a browser sent a request.
//
// A same-origin GET over plain HTTP, as after DNS rebinding, has neither Origin nor Sec-Fetch-Site.
// It does have Accept-Language, whose value a script can change but which it cannot remove, and by
// default a User-Agent that mentions Gecko. Node.js sends Accept-Language too, but with
// Sec-Fetch-Mode, which a script cannot set and a browser sends only with Sec-Fetch-Site.
func fromBrowser(r *http.Request) bool {
	if r.Header.Get("Sec-Fetch-Site") != "" || r.Header.Get("Origin") != "" {
		return true
	}
	if r.TLS != nil || r.Method != http.MethodGet && r.Method != http.MethodHead || r.Header.Get("Sec-Fetch-Mode") != "" {
		return false
	}
	return len(r.Header.Values("Accept-Language")) > 0 || strings.Contains(r.UserAgent(), "Gecko")
}

// GuardBrowsers protects a handler on another port from the pages of other sites. Browsers may
// reach it by an address, as localhost, or by one of the host names.
func GuardBrowsers(next http.Handler, hosts []string) http.Handler {
	return browsers{hosts: hosts}.guard(next)
}

// cross answers pages of other sites if they are among the origins.
func (b browsers) cross(next http.Handler) http.Handler {
	protected := http.NewCrossOriginProtection().Handler(next)
	if len(b.origins) == 0 {
		return protected
	}
	allowed := cors.New(cors.Options{
		AllowedOrigins: b.origins,
		AllowedMethods: []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete},
		AllowedHeaders: []string{"*"},
		ExposedHeaders: []string{"Grpc-Status", "Grpc-Message", "Grpc-Status-Details-Bin", "Retry-After", leaderHeader},
	})
	return allowed.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if allowed.OriginAllowed(r) {
			next.ServeHTTP(w, r)
		} else {
			protected.ServeHTTP(w, r)
		}
	}))
}

func (b browsers) knows(host string) bool {
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil || host == "localhost" || slices.Contains(b.hosts, host) || slices.Contains(b.answered, host)
}

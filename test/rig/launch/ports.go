package launch

import "github.com/conclavehq/conclave/internal/dev/testport"

// Addresses returns n free loopback addresses; see testport.Addresses.
func Addresses(n int) []string { return testport.Addresses(n) }

// URLs are n addresses as nodes take them.
func URLs(n int) []string {
	urls := Addresses(n)
	for i := range urls {
		urls[i] = "http://" + urls[i]
	}
	return urls
}

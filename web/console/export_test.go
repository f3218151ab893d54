package console

import (
	"net/http"
	"strings"
)

// Routes returns the method and the pattern of every route.
func Routes() (all []string) {
	for _, p := range allPages() {
		all = append(all, p.pattern)
	}
	return all
}

// Addresses returns the patterns of all pages that are read.
func Addresses() (all []string) {
	for _, p := range allPages() {
		if address, ok := strings.CutPrefix(p.pattern, "GET "); ok {
			all = append(all, address)
		}
	}
	return all
}

// Pattern returns the pattern of the route that serves a request.
func (c *Console) Pattern(r *http.Request) string {
	_, pattern := c.mux.Handler(r)
	return pattern
}

package cli

import (
	"net/url"
	"slices"

	"github.com/nexixai/agentos/cmd/agentos/internal/apiurls"
	"github.com/nexixai/agentos/cmd/agentos/internal/cafile"
)

// serverNames returns the names for which a node's certificate may be valid, or nil if only the host
// of its URL counts. The admin listener is on loopback, for which public CAs issue no certificate, so
// there the cluster's host names count too.
func (at target) serverNames() []string {
	called := hostsOf(at.apiURL)
	for _, host := range called {
		if host != "127.0.0.1" && host != "::1" && host != "localhost" {
			return nil
		}
	}

	return slices.Concat(called, hostsOf(at.publicURL), cafile.HostNames(at.caFile))
}

// hostsOf returns the hosts in a list of URLs.
func hostsOf(list string) (hosts []string) {
	for _, address := range apiurls.Split(list) {
		if u, err := url.Parse(address); err == nil && u.Host != "" {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts
}

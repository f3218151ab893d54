// Package netscope tells from where an address can be dialled, without using the network.
package netscope

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Scope is the part of the network from which an address can be dialled. A wider scope is greater.
type Scope int

const (
	// Machine is the scope of loopback addresses, and of others that aren't routed.
	Machine Scope = iota
	// Private is the scope of private addresses, and of names that the public DNS doesn't have.
	Private
	// Public is the scope of all other addresses and names.
	Public
)

// Of returns the scope of a HOST:PORT or a URL.
func Of(address string) Scope {
	host, _, _ := net.SplitHostPort(address)
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		host = u.Hostname()
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		switch ip = ip.Unmap(); {
		case !ip.IsGlobalUnicast():
			return Machine
		case ip.IsPrivate(), netip.MustParsePrefix("100.64.0.0/10").Contains(ip), netip.MustParsePrefix("240.0.0.0/4").Contains(ip):
			return Private
		}
		return Public
	}
	labels := strings.Split(strings.ToLower(strings.TrimSuffix(host, ".")), ".")
	switch last := labels[len(labels)-1]; {
	case last == "localhost":
		return Machine
	case len(labels) == 1, slices.Contains([]string{"internal", "local", "localdomain", "lan", "arpa", "svc"}, last):
		return Private
	}
	return Public
}

// IsLoopback reports whether host is "localhost" or a loopback IP address.
func IsLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

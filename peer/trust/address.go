package trust

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

const (
	// TunnelAddress is the address of a node that only dials out. The protocol requires a
	// HOST:PORT, and this one never resolves (RFC 6761, section 6.4).
	TunnelAddress = "tunnel.invalid:1"
	// ConnectPath is the path at which the web listener accepts WebSockets.
	ConnectPath = "/v1/federation/connect"
	// MaxURL is the maximum length of a web listener's URL, in bytes.
	MaxURL = 512
)

// IsURL reports whether an address is the URL of a web listener, and not a HOST:PORT.
func IsURL(address string) bool { return strings.Contains(address, "://") }

// ParseURL parses the URL of a web listener; an empty path means ConnectPath. Errors are about
// field, and don't quote the text, which may contain a password.
func ParseURL(field, text string) (*url.URL, error) {
	if len(text) > MaxURL {
		return nil, fault.Invalid(field, "The URL must be at most %d bytes.", MaxURL)
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" ||
		strings.ContainsFunc(text, func(c rune) bool { return c <= ' ' || c > '~' }) ||
		ValidAddresses([]string{HostPort(u)}) != nil {
		return nil, fault.Invalid(field, "The URL must have the form https://HOST[:PORT]%s and contain only ASCII characters.",
			ConnectPath)
	}
	if u.User != nil || strings.ContainsAny(text, "?#") {
		return nil, fault.Invalid(field, "The URL must not have a user, a password, a query or a fragment.")
	}
	if u.Path == "" || u.Path == "/" {
		u.Path = ConnectPath
	}
	return u, nil
}

// HostPort returns the HOST:PORT of an http or https URL.
func HostPort(u *url.URL) string {
	port := "443"
	if u.Scheme == "http" {
		port = "80"
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
}

// ValidEndpoints is like ValidAddresses, but also accepts URLs. It is for addresses from an
// invitation or an operator. A peer must not name a URL, because a request is sent there before
// any certificate is seen.
func ValidEndpoints(addresses []string) error {
	plain := make([]string, len(addresses))
	for i, address := range addresses {
		plain[i] = address
		if IsURL(address) {
			u, err := ParseURL(fmt.Sprintf("addresses[%d]", i), address)
			if err != nil {
				return err
			}
			plain[i] = HostPort(u)
		}
	}
	return ValidAddresses(plain)
}

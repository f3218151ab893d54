package safehttp

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/net/idna"
)

// ProxyMode says how a Client uses the proxy of its Policy. A proxy connects on the Client's behalf,
// so the Client has to check the address beforehand.
type ProxyMode string

const (
	// ProxyOff connects directly. It is also the meaning of the zero value.
	ProxyOff ProxyMode = "off"
	// ProxyByAddress resolves and checks the name, and gives the proxy the checked address. A name
	// that resolves differently the second time can't bypass the check.
	ProxyByAddress ProxyMode = "address"
	// ProxyByName gives the proxy the name, unless that resolves to a refused address here. It is for
	// proxies that allow names and refuse private addresses themselves, and for sites whose machines
	// can't resolve public names.
	ProxyByName ProxyMode = "name"
)

// viaProxy sends a request through the proxy. It returns neither a response nor an error if the
// request has to be sent directly. privately is as for permit.
func (t *transports) viaProxy(req *http.Request, privately bool) (*http.Response, error) {
	if t.o.Proxy != ProxyByAddress && t.o.Proxy != ProxyByName {
		return nil, nil
	}
	proxy, err := t.o.Policy.proxy(req)
	if err != nil || proxy == nil {
		return nil, err
	}
	host := asciiHost(req.URL)
	_, notLiteral := netip.ParseAddr(host)
	chosen := t.o.Private && privately // by the operator
	if chosen && notLiteral != nil {
		return t.proxied.RoundTrip(req)
	}
	addresses, err := t.o.resolve(req.Context(), host)
	if err != nil {
		if t.o.Proxy == ProxyByName && !numeric(host) {
			return t.proxied.RoundTrip(req)
		}
		return nil, err
	}
	port := portOf(req.URL)
	for _, ip := range addresses {
		if err := t.o.permit("tcp", net.JoinHostPort(ip.String(), port), privately); err != nil {
			return nil, err
		}
	}
	switch {
	case !chosen && !slices.ContainsFunc(addresses, Public): // an allowed private network
		return nil, nil
	case t.o.Proxy == ProxyByName:
		return t.proxied.RoundTrip(req)
	}
	first := max(slices.IndexFunc(addresses, netip.Addr.Is4), 0) // the proxy may lack IPv6
	return t.pinned(req, proxy, net.JoinHostPort(addresses[first].String(), port))
}

// pinned asks the proxy for an address in place of the request's host name.
func (t *transports) pinned(req *http.Request, proxy *url.URL, address string) (*http.Response, error) {
	once := t.proxied.Clone() // a connection belongs to one server name
	once.Proxy, once.DisableKeepAlives = http.ProxyURL(proxy), true
	if proxy.Scheme == "https" { // otherwise the proxy's certificate would need the server name below
		once.DialTLSContext = (&tls.Dialer{Config: once.TLSClientConfig.Clone()}).DialContext
	}
	once.TLSClientConfig.ServerName = asciiHost(req.URL)
	out := req.Clone(req.Context())
	out.Host, out.URL.Host = cmp.Or(req.Host, req.URL.Host), address
	if out.URL.Scheme == "http" { // otherwise the request line repeats the name
		out.URL.Opaque = "//" + address + cmp.Or(req.URL.EscapedPath(), "/")
	}
	resp, err := once.RoundTrip(out)
	if err == nil {
		resp.Request = req
	}
	return resp, err
}

// asciiHost returns a URL's host as net/http connects to it, so that what is checked is what is asked
// for: international names in Punycode, and other forms of digits and dots in ASCII.
func asciiHost(u *url.URL) string {
	host := u.Hostname()
	if strings.ContainsFunc(host, func(r rune) bool { return r > unicode.MaxASCII }) {
		if ascii, err := idna.Lookup.ToASCII(host); err == nil {
			return ascii
		}
	}
	return host
}

// resolve returns the addresses of a host, at least one.
func (o *Options) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	addresses, err := cmp.Or(o.Resolver, net.DefaultResolver).LookupNetIP(ctx, "ip", host)
	if err == nil && len(addresses) == 0 {
		err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	for i := range addresses {
		addresses[i] = addresses[i].Unmap()
	}
	return addresses, err
}

// numeric reports whether the last label of a host begins with a digit. No top-level domain does, but
// a proxy may read 2130706433 or 0x7f.1 as an address.
func numeric(host string) bool {
	label := 0
	for i := range len(host) - 1 {
		if host[i] == '.' {
			label = i + 1
		}
	}
	return host == "" || host[label] >= '0' && host[label] <= '9'
}

func portOf(u *url.URL) string {
	return cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
}

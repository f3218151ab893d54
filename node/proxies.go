package node

import (
	"cmp"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// trustedProxies are the networks of reverse proxies whose X-Forwarded-For and X-Forwarded-Host
// headers are believed.
type trustedProxies []netip.Prefix

func (o Options) trustedProxies() (all trustedProxies, err error) {
	for _, text := range o.TrustedProxies {
		prefix, bad := netip.ParsePrefix(text)
		if ip, notAddress := netip.ParseAddr(text); notAddress == nil {
			prefix, bad = ip.Prefix(ip.BitLen())
		}
		if bad != nil {
			err = errors.Join(err, refuse("trusted-proxies", "%q must be an IP address or a CIDR range such as 10.1.0.0/16", text))
		}
		all = append(all, prefix)
	}
	return all, err
}

func (p trustedProxies) contains(ip netip.Addr) bool {
	return slices.ContainsFunc(p, func(n netip.Prefix) bool { return n.Contains(ip.WithZone("").Unmap()) })
}

// client returns the first address, from the right of X-Forwarded-For, that is no trusted proxy.
// Entries to the left of it were written by the client.
func (p trustedProxies) client(peer netip.Addr, forwardedFor []string) netip.Addr {
	for _, entry := range slices.Backward(strings.Split(strings.Join(forwardedFor, ","), ",")) {
		if !p.contains(peer) {
			break
		}
		entry = strings.TrimSpace(entry)
		if ip, err := netip.ParseAddr(entry); err == nil {
			peer = ip.WithZone("")
		} else if withPort, err := netip.ParseAddrPort(entry); err == nil {
			peer = withPort.Addr().WithZone("")
		} else {
			break
		}
	}
	return peer
}

// wrap gives h the address and the Host header of a trusted proxy's client, in place of the proxy's.
// Every reader of either thus sees the same. clusterAddr is where the other members reach this node.
func (p trustedProxies) wrap(h http.Handler, clusterAddr string) http.Handler {
	if len(p) == 0 {
		return h
	}

	nodeName, _, _ := net.SplitHostPort(clusterAddr)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer, err := netip.ParseAddrPort(r.RemoteAddr)
		if err != nil || !p.contains(peer.Addr()) {
			h.ServeHTTP(w, r)
			return
		}

		client := p.client(peer.Addr(), r.Header.Values("X-Forwarded-For"))
		r = r.WithContext(r.Context())
		r.RemoteAddr = netip.AddrPortFrom(client, peer.Port()).String()

		// A proxy that keeps the client's Host may also pass on the client's X-Forwarded-Host.
		if hostIsOwn(r, nodeName) {
			r.Host = cmp.Or(forwardedHost(r.Header), r.Host)
		}
		h.ServeHTTP(w, r)
	})
}

// hostIsOwn reports whether a request's Host names the listener at which it has arrived. The setting
// api-advertise can't tell, because it may be the proxy's address.
func hostIsOwn(r *http.Request, nodeName string) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok {
		return false
	}

	defaultPort := "80"
	if r.TLS != nil {
		defaultPort = "443"
	}

	host := url.URL{Host: r.Host}
	if cmp.Or(host.Port(), defaultPort) != strconv.Itoa(local.Port) {
		return false
	}

	name := strings.TrimSuffix(host.Hostname(), ".")
	isNodeName := name != "" && strings.EqualFold(name, strings.TrimSuffix(nodeName, "."))
	isLocalhost := local.IP.IsLoopback() && strings.EqualFold(name, "localhost")
	return isNodeName || isLocalhost || local.IP.Equal(net.ParseIP(name))
}

// forwardedHost returns the last entry of X-Forwarded-Host, or "" if that is not a valid host. Some
// proxies append to the entries that the client has written.
func forwardedHost(header http.Header) string {
	entries := strings.Split(strings.Join(header.Values("X-Forwarded-Host"), ","), ",")
	host := strings.TrimSpace(entries[len(entries)-1])

	parsed, err := url.Parse("//" + host)
	if err != nil || parsed.Host != host || parsed.Hostname() == "" || !httpguts.ValidHostHeader(host) {
		return ""
	}
	return host
}

package node

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// trustedProxies are the networks of reverse proxies whose X-Forwarded-For header is believed.
type trustedProxies []netip.Prefix

func (o Options) trustedProxies() (all trustedProxies, err error) {
	for _, text := range o.TrustedProxies {
		prefix, bad := netip.ParsePrefix(text)
		if ip, notAddress := netip.ParseAddr(text); notAddress == nil {
			prefix, bad = ip.Prefix(ip.BitLen())
		}
		if bad != nil {
			err = errors.Join(err, refuse("trusted-proxies", "%q is neither an address nor a network such as 10.1.0.0/16", text))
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

// wrap gives h the client's address in place of the proxy's.
func (p trustedProxies) wrap(h http.Handler) http.Handler {
	if len(p) == 0 {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if peer, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
			r = r.WithContext(r.Context())
			r.RemoteAddr = netip.AddrPortFrom(p.client(peer.Addr(), r.Header.Values("X-Forwarded-For")), peer.Port()).String()
		}
		h.ServeHTTP(w, r)
	})
}

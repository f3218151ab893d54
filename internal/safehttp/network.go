package safehttp

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Network is a private network that an operator lets a Client reach.
type Network struct {
	Prefix netip.Prefix
	// Port is the only port that may be reached there; 0 allows all.
	Port uint16
}

// ParseNetwork parses 10.1.0.0/16, 10.1.2.3, fd12::/48, or one of these with a port: 10.1.2.3:8080, [fd12::]/48:8080. It refuses
// networks that aren't private: public addresses need no permission, and no permission opens the others.
func ParseNetwork(s string) (Network, error) {
	text, port := s, uint16(0)
	if at := strings.LastIndexByte(s, ':'); at > 0 && (strings.Count(s, ":") == 1 || strings.Contains(s[:at], "]")) {
		n, err := strconv.ParseUint(s[at+1:], 10, 16)
		if err != nil || n == 0 {
			return Network{}, fmt.Errorf("invalid port %q", s[at+1:])
		}
		text, port = s[:at], uint16(n)
	}
	text = strings.NewReplacer("[", "", "]", "").Replace(text)
	prefix, err := netip.ParsePrefix(text)
	if ip, is := netip.ParseAddr(text); is == nil && ip.Zone() == "" {
		prefix, err = netip.PrefixFrom(ip, ip.BitLen()), nil
	}
	if err != nil {
		return Network{}, fmt.Errorf("invalid network %q; use a form such as 10.1.0.0/16, 10.1.2.3:8080 or [fd12::]/48:8080", s)
	}
	if prefix != prefix.Masked() {
		return Network{}, fmt.Errorf("invalid CIDR range %q: host bits are set; use %s", s, prefix.Masked())
	}
	if !slices.ContainsFunc(private, func(p netip.Prefix) bool { return p.Bits() <= prefix.Bits() && p.Contains(prefix.Addr()) }) {
		return Network{}, fmt.Errorf("%q must be within a private network (%s)", s, join(private))
	}
	return Network{Prefix: prefix, Port: port}, nil
}

// String returns n as ParseNetwork reads it.
func (n Network) String() string {
	text := n.Prefix.String()
	if n.Prefix.IsSingleIP() {
		text = n.Prefix.Addr().String()
	}
	if n.Port == 0 {
		return text
	}
	if n.Prefix.Addr().Is6() {
		address, length, _ := strings.Cut(text, "/")
		if text = "[" + address + "]"; length != "" {
			text += "/" + length
		}
	}
	return fmt.Sprintf("%s:%d", text, n.Port)
}

// contains reports whether at lies within n.
func (n Network) contains(at netip.AddrPort) bool {
	return n.Prefix.Contains(at.Addr()) && (n.Port == 0 || n.Port == at.Port())
}

// private lists the networks that organisations use for themselves, and that a Client can be allowed to reach.
var private = prefixes("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "127.0.0.0/8", "100.64.0.0/10", "::1/128", "fc00::/7")

// metadata lists addresses within private networks at which clouds hand credentials to their machines. The others are link-local, or
// not private.
var metadata = prefixes("100.100.100.200/32", "fd00:ec2::/32", "fd20:ce::/32")

// special lists networks that are not public although netip does not know it: those of the special-purpose registries of RFC
// 6890 and its updates, and prefixes that embed an IPv4 address.
var special = prefixes(
	"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "198.18.0.0/15", "198.51.100.0/24",
	"203.0.113.0/24", "240.0.0.0/4", "168.63.129.16/32", // the last is the host agent of a cloud provider on a public address
	"64:ff9b::/96", "64:ff9b:1::/48", "100::/64", "2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20", "5f00::/16", "::/96", "fec0::/10",
)

func prefixes(texts ...string) []netip.Prefix {
	all := make([]netip.Prefix, len(texts))
	for i, s := range texts {
		all[i] = netip.MustParsePrefix(s)
	}
	return all
}

func join(all []netip.Prefix) string {
	texts := make([]string, len(all))
	for i, p := range all {
		texts[i] = p.String()
	}
	return strings.Join(texts, ", ")
}

// Public reports whether ip is a public internet address.
func Public(ip netip.Addr) bool {
	ip = ip.WithZone("").Unmap()
	if !ip.IsValid() || !ip.IsGlobalUnicast() || ip.IsPrivate() || ip.IsLoopback() || ip.IsLinkLocalUnicast() {
		return false
	}
	return !within(special, ip)
}

// permissible reports whether an operator can allow the address: it is private, and no metadata service.
func permissible(ip netip.Addr) bool { return within(private, ip) && !within(metadata, ip) }

func within(all []netip.Prefix, ip netip.Addr) bool {
	return slices.ContainsFunc(all, func(p netip.Prefix) bool { return p.Contains(ip) })
}

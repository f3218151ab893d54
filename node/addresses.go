package node

import (
	"fmt"
	"net"
	"slices"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/peer/registry"
)

// ownAddress returns an address of this machine that others can route to, or loopback if there is
// none. It prefers interfaces with a carrier, which an unused container bridge lacks, and then IPv4.
func ownAddress() string {
	best, bestRank := "127.0.0.1", 0
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		addrs, _ := i.Addrs()
		for _, a := range addrs {
			n, ok := a.(*net.IPNet)
			if !ok || !n.IP.IsGlobalUnicast() {
				continue
			}
			rank := 1
			if n.IP.To4() != nil {
				rank++
			}
			if i.Flags&net.FlagRunning != 0 {
				rank += 2
			}
			if rank > bestRank {
				best, bestRank = n.IP.String(), rank
			}
		}
	}
	return best
}

// warnOfLocalAddresses logs the advertised addresses that only this machine can dial, if the settings
// show that other machines are meant to.
func (n *Node) warnOfLocalAddresses() {
	joinsOthers := slices.ContainsFunc(n.o.Join, routedIP)
	for _, a := range []struct {
		setting, listen, advertise string
		needed                     bool
	}{
		{"cluster-advertise", n.o.ClusterListen, n.o.ClusterAdvertise, joinsOthers},
		{"gossip-advertise", n.o.GossipListen, n.o.GossipAdvertise, joinsOthers},
		{"federation-advertise", n.o.FederationListen, n.o.FederationAdvertise, false},
	} {
		if loopback(a.advertise) && (a.needed || !loopback(a.listen)) {
			n.log.Warn("advertised address is not reachable from other machines",
				zap.String("setting", a.setting), zap.String("address", a.advertise))
		}
	}
}

// addressWarnings names the members that advertise loopback although others are on a network.
func (n *Node) addressWarnings() (warnings []string) {
	members := slices.DeleteFunc(slices.Clone(n.cluster.members.Load().Members()), func(m registry.Member) bool {
		return m.State == registry.Removed
	})
	if !slices.ContainsFunc(members, func(m registry.Member) bool { return routedIP(m.ClusterAddr) }) {
		return nil
	}
	for _, m := range members {
		if loopback(m.ClusterAddr) || loopback(m.GossipAddr) {
			warnings = append(warnings, fmt.Sprintf("%s advertises a loopback address, which other machines can't reach; set "+
				"its --cluster-advertise and --gossip-advertise to reachable addresses, and listen on them.", m.StackID))
		}
	}
	return warnings
}

// routedIP reports whether a HOST:PORT has an IP address that other machines can dial. A name doesn't
// count, because it may resolve to loopback.
func routedIP(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return net.ParseIP(host) != nil && netscope.Of(address) > netscope.Machine
}

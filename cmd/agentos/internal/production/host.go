package production

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/trust"
)

// defaultPort is the first of a node's ports.
const defaultPort = 8420

// Host is the place of one node.
type Host struct {
	// StackID is "" if the user has named no node.
	StackID string
	Name    string
	// Port is the first of the node's ports.
	Port int
}

// ParseHost parses [NAME=]HOST[:PORT].
func ParseHost(text string) (Host, error) {
	h := Host{Name: text, Port: defaultPort}

	if stackID, rest, named := strings.Cut(text, "="); named {
		if !id.Valid(stackID) {
			return h, fmt.Errorf("invalid node name %q: must be %s (example: stk_a)", stackID, idCharacters)
		}
		h.StackID = stackID
		h.Name = rest
	}

	if name, port, err := net.SplitHostPort(h.Name); err == nil {
		h.Name = name
		h.Port, err = strconv.Atoi(port)
		if err != nil || h.Port < 1 || h.Port > lastPort {
			return h, fmt.Errorf("invalid host %q: must be [NAME=]HOST[:PORT], with a port between 1 and %d", text, lastPort)
		}
	}

	h.Name = strings.ToLower(strings.TrimSuffix(strings.Trim(h.Name, "[]"), "."))
	if !ValidName(h.Name) || strings.HasPrefix(h.Name, "*") || net.ParseIP(h.Name).IsUnspecified() {
		return h, fmt.Errorf("invalid host %q: must be [NAME=]HOST[:PORT]; %s", text, hostCharacters)
	}
	return h, nil
}

// HostAt returns the host whose cluster listener has this address.
func HostAt(clusterAddress string) Host {
	name, port, _ := net.SplitHostPort(clusterAddress)
	number, _ := strconv.Atoi(port)
	return Host{Name: name, Port: number - clusterPort}
}

// ValidName reports whether a certificate can have this host name or IP address.
func ValidName(name string) bool {
	if net.ParseIP(name) != nil {
		return true
	}
	return !strings.Contains(name, ":") && trust.ValidAddresses([]string{strings.TrimPrefix(name, "*.") + ":1"}) == nil
}

// OnLoopback reports whether the host, as it is written, means the caller's own machine. It resolves no
// name, because Debian resolves a machine's real name to 127.0.1.1.
func (h Host) OnLoopback() bool {
	name := strings.ToLower(strings.TrimSuffix(h.Name, "."))
	return name == "localhost" || strings.HasSuffix(name, ".localhost") || net.ParseIP(name).IsLoopback()
}

// DefaultStackID returns the name of a node that the user hasn't named.
func (h Host) DefaultStackID() string {
	if net.ParseIP(h.Name) != nil {
		return "stk_" + strings.ReplaceAll(h.Name, ":", "-")
	}

	label, _, _ := strings.Cut(h.Name, ".")
	return "stk_" + label
}

// String returns the host as a user would type it, without the node's name.
func (h Host) String() string {
	if h.Port == defaultPort {
		return h.Name
	}
	return h.address(apiPort)
}

func (h Host) address(listener int) string {
	return net.JoinHostPort(h.Name, strconv.Itoa(h.Port+listener))
}

// ClusterAddress returns where members reach the node.
func (h Host) ClusterAddress() string { return h.address(clusterPort) }

// APIURL returns where clients reach the node.
func (h Host) APIURL() string { return "https://" + h.address(apiPort) }

// Overlaps reports whether two nodes would use the same port of a machine.
func (h Host) Overlaps(other Host) bool {
	return h.Name == other.Name && max(h.Port-other.Port, other.Port-h.Port) < portsOfNode
}

// Listeners returns the settings of the node's addresses, by the flag's name.
func (h Host) Listeners() map[string]string {
	loopback := Host{Name: "127.0.0.1", Port: h.Port}
	all := map[string]string{"admin-listen": loopback.address(adminPort), "metrics-listen": loopback.address(metricsPort)}

	for listener, name := range []string{"api", "federation", "cluster", "gossip"} {
		all[name+"-listen"] = listenAddress(h.address(listener))
		all[name+"-advertise"] = h.address(listener)
	}
	return all
}

// listenAddress returns where a node listens that advertises this address.
func listenAddress(advertised string) string {
	host, port, _ := net.SplitHostPort(advertised)
	if !net.ParseIP(host).IsLoopback() {
		host = "" // all addresses of the machine, because its name may stand for any
	}
	return net.JoinHostPort(host, port)
}

package install

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
)

// lookupPatience limits the lookups of all new hosts together.
const lookupPatience = 10 * time.Second

func someHosts(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cli.UsageError("%s requires a host, such as a.acme.internal", cmd.CommandPath())
	}
	return nil
}

func parseHosts(args []string) ([]production.Host, error) {
	var hosts []production.Host
	for _, arg := range args {
		host, err := production.ParseHost(arg)
		if err != nil {
			return nil, cli.UsageError("%w", err)
		}

		if slices.ContainsFunc(hosts, host.Overlaps) {
			return nil, cli.UsageError("two nodes would share ports of %s; name each host once, or set their ports at least 6 apart", host.Name)
		}
		hosts = append(hosts, host)
	}
	return hosts, nil
}

// checkNamesDiffer fails if two hosts would have nodes of the same name.
func checkNamesDiffer(hosts []production.Host) error {
	seen := map[string]production.Host{}
	for _, host := range hosts {
		name := cmp.Or(host.StackID, host.DefaultStackID())
		if other, taken := seen[name]; taken {
			return cli.UsageError("the nodes at %s and %s would both be called %s; name them, as in stk_2=%[2]s", other, host, name)
		}
		seen[name] = host
	}
	return nil
}

// checkReachable fails if a host would have to call the member at a loopback address of another machine.
func checkReachable(memberAddress string, hosts []production.Host, hint string) error {
	member := production.HostAt(memberAddress)
	for _, host := range hosts {
		if member.OnLoopback() && !host.OnLoopback() {
			return cli.Fail(cli.ExitUsage, fmt.Errorf("%s can't reach this machine at the loopback address %s", host, member.Name), hint)
		}
	}
	return nil
}

// warnOfUnknownHosts names the hosts that this machine can't resolve. They may be created later.
func (s *session) warnOfUnknownHosts(ctx context.Context, hosts []production.Host) {
	ctx, cancel := context.WithTimeout(ctx, lookupPatience)
	defer cancel()

	for _, host := range hosts {
		if _, err := net.DefaultResolver.LookupHost(ctx, host.Name); err != nil {
			s.say("warning: %s doesn't resolve; if the name is misspelt, run agentos cluster add with the right one", host.Name)
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// sameAddress compares two values of the form HOST:PORT. Stored ones may have a final dot in the host.
func sameAddress(a, b string) bool {
	return strings.EqualFold(strings.Replace(a, ".:", ":", 1), strings.Replace(b, ".:", ":", 1))
}

func findMember(view *client.Cluster, match func(client.Member) bool) *client.Member {
	i := slices.IndexFunc(view.Members, match)
	if i < 0 {
		return nil
	}
	return &view.Members[i]
}

func memberAt(view *client.Cluster, host production.Host) *client.Member {
	return findMember(view, func(m client.Member) bool { return sameAddress(m.ClusterAddr, host.ClusterAddress()) })
}

func memberNamed(view *client.Cluster, stackID string) *client.Member {
	return findMember(view, func(m client.Member) bool { return m.StackID == stackID })
}

// place gives the host's node its name, and reports whether it replaces a member.
func place(view *client.Cluster, host *production.Host) (replaces bool, err error) {
	named := host.StackID != ""
	present := memberAt(view, *host)

	if present != nil && !named {
		host.StackID = present.StackID
	}
	host.StackID = cmp.Or(host.StackID, host.DefaultStackID())
	old := memberNamed(view, host.StackID)

	switch {
	case present != nil && present.Status == "alive":
		return false, conflict("a running member is never replaced", "the member %s is running at %s", present.StackID, host)
	case present != nil && present != old:
		return false, conflict("leave out the name to replace that member, or first remove it with agentos cluster remove",
			"%s belongs to the member %s", host, present.StackID)
	case old != nil && old.Status == "alive":
		return false, conflict("a running member is never replaced; choose another name, as in NAME="+host.String(),
			"the member %s is running at %s", old.StackID, old.ClusterAddr)
	case old != nil && present == nil && !named:
		return false, conflict("to replace it, pass "+old.StackID+"="+host.String()+"; to add a node, choose another name",
			"the name %s belongs to the member at %s", old.StackID, old.ClusterAddr)
	}
	return old != nil, nil
}

// clusterAddresses returns the addresses of the members and of further hosts.
func clusterAddresses(members []client.Member, hosts []production.Host) []string {
	var all []string
	for _, m := range members {
		all = append(all, m.ClusterAddr)
	}
	for _, host := range hosts {
		all = append(all, host.ClusterAddress())
	}
	return all
}

// joinSetting returns the value of a setting with each of the addresses once, in their order.
func joinSetting(addresses []string) string { return strings.Join(unique(addresses), ",") }

func unique(all []string) (once []string) {
	for _, item := range all {
		if item != "" && !slices.Contains(once, item) {
			once = append(once, item)
		}
	}
	return once
}

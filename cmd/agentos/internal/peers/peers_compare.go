package peers

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// usable says whether runs can go to a peer now: it is admitted and reachable, the agreement with it
// suffices, and it has granted runs.
func usable(p *client.KnownPeer) string {
	switch {
	case p.State != "admitted" || !p.Reachable:
		return "no"
	case p.Agreement == nil:
		return "unknown"
	case peerstate.Of(p) == peerstate.Usable:
		return "yes"
	}
	return "no"
}

// abilities sums up what a peer is capable of: the agents that it runs, the tiers of its models, and its tools.
func abilities(p *client.KnownPeer) string {
	if p.Card != nil {
		return cardSummary(p.Card)
	}
	c := p.Capabilities
	if c == nil {
		return ""
	}
	var parts, agents []string
	for _, ag := range c.Agents {
		agents = append(agents, ag.ID)
	}
	for _, o := range c.Offers {
		agents = append(agents, o.AgentID)
	}
	if len(agents) > 0 {
		parts = append(parts, set(agents))
	}
	if len(c.Models.Tiers) > 0 {
		parts = append(parts, "tiers "+set(c.Models.Tiers))
	}
	if len(c.Tools) > 0 {
		parts = append(parts, cli.Pluralize(len(c.Tools), "tool"))
	}
	return strings.Join(parts, "; ")
}

// fact is one line about a peer.
type fact struct{ name, value string }

// facts returns everything that is known about a peer, in the same order for all peers.
func facts(p *client.KnownPeer) []fact {
	if p.Card != nil {
		return cardFacts(p)
	}
	list := []fact{
		{"stack", p.StackID},
		{"organisation", p.Organization},
		{"trust domain", p.TrustDomain},
		{"cluster", p.ClusterID},
		{"region", p.Region},
		{"environment", p.Environment},
		{"version", p.Build.Version},
		{"federation listener", p.Address},
		{"source", p.Source},
		{"state", p.State},
		{"peering", p.PeeringID},
		{"reachable", cli.YesNo(p.Reachable, p.Reason)},
		{"ready", cli.YesNo(p.Ready, "")},
		{"free slots", strconv.Itoa(p.FreeSlots)},
		{"last seen", cli.PeerAge(p)},
	}
	if ag := p.Agreement; ag != nil {
		list = append(list, fact{"usable", usable(p)}, fact{"agreed contract", ag.Contract}, fact{"agreed features", set(ag.Features)})
	}
	c := p.Capabilities
	if c == nil {
		return list
	}
	list = append(list, fact{"speaks contract", c.Contract.Min + " to " + c.Contract.Max})
	for _, name := range slices.Sorted(maps.Keys(c.Supports)) {
		list = append(list, fact{"supports " + name, cli.YesNo(c.Supports[name], "")})
	}
	for _, name := range slices.Sorted(maps.Keys(c.Limits)) {
		list = append(list, fact{"limit " + name, strconv.FormatInt(c.Limits[name], 10)})
	}
	list = append(list, fact{"model tiers", set(c.Models.Tiers)}, fact{"model backends", set(c.Models.Backends)})
	var agents, tools []string
	for _, ag := range c.Agents {
		agents = append(agents, strings.TrimSuffix(ag.ID+" "+ag.Version, " "))
	}
	for _, t := range c.Tools {
		tools = append(tools, t.ID)
	}
	list = append(list, fact{"agents", set(agents)}, fact{"tools", set(tools)})
	for _, g := range c.Grants {
		list = append(list, fact{"grants " + g.TenantID, "to act as " + g.LocalTenantID + ": " + grantTerms(&g)})
	}
	return append(list, fact{"digest", c.Digest})
}

// set formats a set of names in sorted order, as two peers may report it in different orders.
func set(names []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
}

func peersCompareCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "compare PEER PEER",
		Short:   "Show two peers side by side, with a mark where they differ",
		Example: "  agentos peers compare globex initech\n  agentos peers compare globex/agentos-0 globex/agentos-1",
		Args:    cli.ExactArgs(2, "two peers"),
		RunE: a.Connected(cli.RoleAny, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			var both [2]*client.KnownPeer
			var err error
			for i, name := range args {
				if both[i], err = getPeer(cmd.Context(), a, c, name); err != nil {
					return err
				}
			}
			rows := sideBySide(both)
			if a.Output == "json" {
				differ := []string{}
				for _, r := range rows {
					if r.left != r.right {
						differ = append(differ, r.name)
					}
				}
				return a.PrintJSON(map[string]any{"peers": both, "differences": differ})
			}
			return printComparison(a, args, rows)
		}),
	}
}

// printComparison prints both sides of each line, as wide as the screen allows.
func printComparison(a *cli.App, stackIDs []string, rows []pairOf) error {
	t := a.NewTable("", "", "first", "second")
	most := 36
	if t.OnTerminal() {
		names := 0
		for _, r := range rows {
			names = max(names, cli.TextWidth(r.name))
		}
		t.Heads[2], t.Heads[3] = cli.Escape(stackIDs[0]), cli.Escape(stackIDs[1])
		most = max((cli.TerminalWidth(a.Out)-names-len("differs")-3*len(cli.Gap))/2, 16)
		widest := 0
		for i := range rows {
			r := &rows[i]
			r.left, r.right = strings.ReplaceAll(r.left, ",", ", "), strings.ReplaceAll(r.right, ",", ", ") // so that long lists can be broken
			for word := range strings.FieldsSeq(r.left + " " + r.right) {
				widest = max(widest, cli.TextWidth(word))
			}
		}
		if widest > most {
			return compareBelow(a, rows)
		}
	}
	for _, r := range rows {
		r.print(t, most)
	}
	return t.Flush()
}

// compareBelow prints the second side below the first, where there is no room for two of the longest names beside each other.
func compareBelow(a *cli.App, rows []pairOf) error {
	t := a.NewTable()
	names := 0
	for _, r := range rows {
		names = max(names, cli.TextWidth(r.name))
	}
	for _, r := range rows {
		mark, sides := "same", []string{r.left}
		if r.left != r.right {
			mark, sides = "differs", []string{r.left, r.right}
		}
		name := r.name
		for _, side := range sides {
			for _, line := range cli.Wrap(strings.Join(strings.Fields(side), " "), cli.TerminalWidth(a.Out)-names-len("differs")-2*len(cli.Gap)) {
				t.Row(name, mark, line)
				name, mark = " ", " "
			}
		}
	}
	return t.Flush()
}

// pairOf is one line about two peers.
type pairOf struct{ name, left, right string }

// print prints the line as one row, or as several when a value has more than so many characters.
func (p pairOf) print(t *cli.Table, most int) {
	left, right := folded(p.left, most), folded(p.right, most)
	mark := "same"
	if p.left != p.right {
		mark = "differs"
	}
	for i := range max(len(left), len(right)) {
		cells := []any{" ", " ", " ", " "} // a continuation of the previous row
		if i == 0 {
			cells[0], cells[1] = p.name, mark
		}
		for at, parts := range [][]string{left, right} {
			if i < len(parts) {
				cells[at+2] = parts[i]
			}
		}
		t.Row(cells...)
	}
}

// folded splits a value into parts of at most so many characters: at spaces, and within words that are longer.
func folded(s string, most int) []string {
	parts := []string{""}
	for word := range strings.FieldsSeq(s) {
		last := &parts[len(parts)-1]
		if *last != "" && len([]rune(*last))+1+len([]rune(word)) <= most {
			*last += " " + word
			continue
		}
		for runes := []rune(word); len(runes) > 0; {
			part := string(runes[:min(len(runes), most)])
			runes = runes[min(len(runes), most):]
			if last := &parts[len(parts)-1]; *last == "" {
				*last = part
			} else {
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// sideBySide combines the facts about two peers, and what each of them lacks.
func sideBySide(both [2]*client.KnownPeer) []pairOf {
	var order []string
	values := [2]map[string]string{{}, {}}
	for i, p := range both {
		list := facts(p)
		if p.Agreement != nil {
			for _, m := range p.Agreement.Missing {
				list = append(list, fact{"missing " + m.Name, m.Reason})
			}
		}
		for _, f := range list {
			if !slices.Contains(order, f.name) {
				order = append(order, f.name)
			}
			values[i][f.name] = f.value
		}
	}
	rows := make([]pairOf, len(order))
	for i, name := range order {
		rows[i] = pairOf{name, values[0][name], values[1][name]}
	}
	return rows
}

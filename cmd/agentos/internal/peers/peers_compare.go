package peers

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

// usable says in a word whether runs can go to a peer now.
func usable(p *client.KnownPeer) string {
	if peerstate.Of(p) == peerstate.Usable {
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
	if len(c.AgentsOmittedFor) > 0 {
		parts = append(parts, "more than 500 agents")
	}
	if len(c.Models.Tiers) > 0 {
		parts = append(parts, "tiers "+set(c.Models.Tiers))
	}
	if len(c.Tools) > 0 {
		parts = append(parts, cli.Pluralize(len(c.Tools), "tool"))
	}
	return strings.Join(parts, "; ")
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
				return a.PrintJSON(map[string]any{"peers": both, "differences": differences(both, rows)})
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
			names = max(names, terminal.TextWidth(r.name))
		}
		t.Heads[2], t.Heads[3] = cli.Escape(stackIDs[0]), cli.Escape(stackIDs[1])
		most = max((terminal.Width(a.Out)-names-len("differs")-3*len(cli.Gap))/2, 16)
		widest := 0
		for i := range rows {
			r := &rows[i]
			r.left, r.right = strings.ReplaceAll(r.left, ",", ", "), strings.ReplaceAll(r.right, ",", ", ") // so that long lists can be broken
			for word := range strings.FieldsSeq(r.left + " " + r.right) {
				widest = max(widest, terminal.TextWidth(word))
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
		names = max(names, terminal.TextWidth(r.name))
	}
	for _, r := range rows {
		mark, sides := "same", []string{r.left}
		if r.left != r.right {
			mark, sides = "differs", []string{r.left, r.right}
		}
		name := r.name
		for _, side := range sides {
			for _, line := range terminal.Wrap(strings.Join(strings.Fields(side), " "), terminal.Width(a.Out)-names-len("differs")-2*len(cli.Gap)) {
				t.Row(name, mark, line)
				name, mark = " ", " "
			}
		}
	}
	return t.Flush()
}

// pairOf is one line about two peers.
type pairOf struct {
	key               string // of its topic
	name, left, right string
}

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

// sideBySide combines the facts that "peers get --all" shows about two peers. A fact that only the second
// has comes after the one that precedes it there.
func sideBySide(both [2]*client.KnownPeer) []pairOf {
	var rows []pairOf
	for _, t := range comparedTopics(both[0]) {
		for _, f := range t.facts {
			rows = append(rows, pairOf{key: t.key, name: f.name, left: f.value})
		}
	}

	next := 0
	for _, t := range comparedTopics(both[1]) {
		for next > 0 && next < len(rows) && rows[next].key == rows[next-1].key { // keep the previous topic together
			next++
		}

		for _, f := range t.facts {
			at := slices.IndexFunc(rows, func(r pairOf) bool { return r.key == t.key && r.name == f.name })
			if at < 0 {
				at = next
				rows = slices.Insert(rows, at, pairOf{key: t.key, name: f.name})
			}

			rows[at].right = f.value
			next = at + 1
		}
	}
	return rows
}

func comparedTopics(p *client.KnownPeer) []topic {
	report := &peerReport{peer: p, all: true, comparing: true}
	return report.topics()
}

// differences returns the keys of the topics that differ. Unlike the table, it has a name for each feature.
func differences(both [2]*client.KnownPeer, rows []pairOf) []string {
	names := []string{}
	for _, r := range rows {
		aboutFeatures := r.key == alsoSupports || r.key == doesntSupport
		if r.left != r.right && !aboutFeatures && !slices.Contains(names, r.key) {
			names = append(names, r.key)
		}
	}

	var supports [2]map[string]bool
	features := make(map[string]bool)
	for i, p := range both {
		if p.Capabilities != nil {
			supports[i] = p.Capabilities.Supports
			maps.Copy(features, supports[i])
		}
	}

	for _, feature := range slices.Sorted(maps.Keys(features)) {
		first, inFirst := supports[0][feature]
		second, inSecond := supports[1][feature]
		if first != second || inFirst != inSecond {
			names = append(names, "supports "+feature)
		}
	}
	return names
}

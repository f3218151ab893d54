package runs

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// ChosenName returns the name of the chosen node, as ORG/NODE if another candidate has the same one.
func ChosenName(stackID string, candidates []client.Candidate) string {
	i := slices.IndexFunc(candidates, func(c client.Candidate) bool { return c.Chosen })
	if i < 0 {
		return stackID
	}
	return candidateName(&candidates[i], candidates)
}

// candidateName returns the shortest name that distinguishes c from the other candidates.
func candidateName(c *client.Candidate, candidates []client.Candidate) string {
	namesake := func(other client.Candidate) bool {
		return other.StackID == c.StackID && other.Organization != c.Organization
	}
	if c.StackID == "" || slices.ContainsFunc(candidates, namesake) {
		return strings.TrimSuffix(c.Organization+"/"+c.StackID, "/")
	}
	return c.StackID
}

// Judged says whether a run goes to a candidate, with the reasons against it, or else those for it.
func Judged(c *client.Candidate) (verdict string, reasons []client.Reason) {
	for _, r := range c.Reasons {
		if !r.OK {
			reasons = append(reasons, r)
		}
	}
	if len(reasons) > 0 {
		return "no", append(reasons, verdictReason(c.Verdict)...)
	}
	for _, r := range c.Reasons {
		if r.Check == "route" || r.Check == "live" || r.Check == "subcontracting" {
			reasons = append(reasons, r)
		}
	}

	reasons = append(reasons, verdictReason(c.Verdict)...)
	if c.Chosen {
		return "yes", reasons
	}
	return "next", reasons
}

// verdictReason returns a line with the code and the remedy of a verdict that blocks runs.
func verdictReason(v *client.TargetVerdict) []client.Reason {
	if !v.Blocks() {
		return nil
	}

	detail := v.Code
	if v.Remedy != "" {
		detail += "; remedy: " + v.Remedy
	}
	return []client.Reason{{Check: "verdict", Detail: detail}}
}

// GroupRows prints the candidates, those of an organisation that have the same reasons together.
func GroupRows(t *cli.Table, candidates []client.Candidate) {
	type group struct {
		verdict, organization string
		nodes                 []string
		reasons               []client.Reason
	}
	var groups []*group
	for _, c := range candidates {
		verdict, reasons := Judged(&c)
		i := slices.IndexFunc(groups, func(g *group) bool {
			return g.verdict == verdict && g.organization == c.Organization && slices.Equal(g.reasons, reasons)
		})
		if i < 0 {
			i, groups = len(groups), append(groups, &group{verdict: verdict, organization: c.Organization, reasons: reasons})
		}
		if c.StackID != "" {
			groups[i].nodes = append(groups[i].nodes, c.StackID)
		}
	}
	for _, g := range groups {
		who := g.organization
		if len(g.nodes) > 0 {
			who = strings.Join(g.nodes, ", ") + " of " + who
		}
		t.Row(map[string]string{"yes": "target", "next": "fallback", "no": "not selected"}[g.verdict], who)
		for _, r := range g.reasons {
			t.Row(" ", r.Check+": "+r.Detail)
		}
	}
}

// RedactionRow says how a run is sent, if the chosen candidate belongs to another organisation.
func RedactionRow(t *cli.Table, candidates []client.Candidate, policyID string) {
	for _, c := range candidates {
		if c.Chosen && slices.ContainsFunc(c.Reasons, func(r client.Reason) bool { return r.Check == "grant" }) {
			t.Row("sent", RedactionExposure(t.Redaction(policyID)))
		}
	}
}

// RedactionExposure says what another organisation gets by a route with this redact setting.
func RedactionExposure(policyID string) string {
	if policyID == "" {
		return "unredacted"
	}
	return "redacted by " + policyID
}

package targets

import (
	"cmp"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// Remedy is what helps against a verdict: a page of the console, or else a command.
type Remedy struct {
	// Lead is the sentence up to the link, whose text is Label.
	Lead, Label, Path string
	Command           string
}

// remedyOf returns the remedy for a target, as far as the reader may open its page.
func remedyOf(q *ui.Request, r *Row) Remedy {
	if !r.Verdict.Blocks() {
		return Remedy{}
	}

	remedy := Remedy{Lead: "Remedy:", Command: r.Verdict.Remedy}
	link := func(allowed bool, label string, path ...string) {
		if allowed {
			remedy.Label = label
			remedy.Path = ui.Path(path...)
		}
	}

	managesPeering := q.ViewsCluster() && r.Organization != ""
	switch code := r.Verdict.Code; {
	case r.Verdict.NeedsConsent() && r.AgentID != "":
		remedy.Lead = "Runs are refused until you"
		link(q.May("agents:read"), "accept the offer", "catalog", cmp.Or(r.Organization, r.Name), r.AgentID)
	case code == "suspended":
		link(managesPeering, "resume the peering", "peerings", r.Organization)
	case code == "ledger_stopped":
		link(managesPeering, "open the statements", "peerings", r.Organization, "statements")
	case code == "unreachable", code == "rejected", code == "not_ready", code == "incompatible":
		link(managesPeering, "check the peering", "peerings", r.Organization)
	case code == "not_paired", code == "unknown_node":
		link(q.MayView("tenants:admin") && r.RouteID != "", "edit the route", "routes", r.RouteID)
	case r.Organization != "" && remedy.Command != "":
		link(q.May("agents:read"), "open the catalog", "catalog")
	}
	return remedy
}

// PeerRemedy returns the remedy for the verdict on a peer. That may be the verdict of one of t's routes.
func (t *Table) PeerRemedy(q *ui.Request, peer *client.KnownPeer) Remedy {
	if peer == nil || !peer.Verdict.Blocks() {
		return Remedy{}
	}

	for _, r := range cmp.Or(t, new(Table)).Rows {
		if r.Verdict.Blocks() && *r.Verdict == *peer.Verdict {
			return r.Remedy
		}
	}

	row := Row{TargetStats: client.TargetStats{Verdict: peer.Verdict}}
	if peer.PeeringID != "" {
		row.Organization = peer.Organization
	}
	return remedyOf(q, &row)
}

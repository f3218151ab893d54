// Package propagation carries deletion requests between organisations, and between the tenants of a
// cluster. Package deletion decides what is asked and answered.
//
// The call needs no forward token, because a buyer must still be able to ask after its grant has ended.
// The peer's certificate names the organisation, and only that organisation's runs can match.
package propagation

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

const (
	// Feature is the name under which peers agree on Path.
	Feature = "run_deletion"
	// Path is that of the call.
	Path = "/v1/federation/runs:delete"

	callTime  = 10 * time.Second
	maxAnswer = 16 << 10
)

// Request is the body of the call.
type Request struct {
	// TenantID is the seller's tenant, and CallerTenantID the buyer's.
	TenantID       string `json:"tenant_id"`
	CallerTenantID string `json:"caller_tenant_id"`
	deletion.Scope
}

// Response is the body of its answer.
type Response struct {
	Deletion deletion.Outcome `json:"deletion"`
}

// Arrival returns a request that has come over a peering.
func (r *Request) Arrival(p *registry.Peering) (a deletion.Arrival, err error) {
	for field, tenantID := range map[string]string{"tenant_id": r.TenantID, "caller_tenant_id": r.CallerTenantID} {
		if !id.Valid(tenantID) {
			return a, fault.Invalid(field, "%s must be a valid id.", field)
		}
	}

	a = deletion.Arrival{From: originOf(p, r.CallerTenantID), TenantID: r.TenantID, Scope: r.Scope}
	grant, found := p.Export(r.CallerTenantID)
	a.Granted = found && grant.LocalTenantID == r.TenantID
	a.Promised = a.Granted && grant.DeleteOnRequest
	return a, nil
}

func originOf(p *registry.Peering, tenantID string) run.Origin {
	return run.Origin{PeeringID: p.ID, Organization: p.Organization, TrustDomain: p.TrustDomain, TenantID: tenantID}
}

// Peers implements deletion.Peers. All fields are required.
type Peers struct {
	Peerings forward.Peerings
	Nodes    forward.Peers
	Wire     forward.Wire
	Ledger   *ledger.Service
}

// Ask implements deletion.Peers.
func (p Peers) Ask(ctx context.Context, tenantID string, ask deletion.Ask) (none deletion.Outcome, err error) {
	if p.Peerings.Revoked(ask.PeeringID) {
		return deletion.Outcome{Status: deletion.Unable, Reason: "The peering has ended; ask the organisation directly."}, nil
	}

	known := slices.DeleteFunc(slices.Clone(p.Nodes.ByPeering(ask.PeeringID)), func(n registry.Peer) bool {
		return n.State != registry.PeerAdmitted || n.Agreement == nil
	})
	able := slices.DeleteFunc(slices.Clone(known), func(n registry.Peer) bool { return !slices.Contains(n.Agreement.Features, Feature) })
	reachable := func(n registry.Peer) bool { return n.Reachable }
	if len(able) == 0 && slices.ContainsFunc(known, reachable) {
		return deletion.Outcome{
			Status: deletion.Unable, Reason: "The peer's release takes no deletion requests; ask the organisation directly.",
		}, nil
	}

	body, err := json.Marshal(Request{TenantID: ask.TenantID, CallerTenantID: tenantID, Scope: ask.Scope})
	if err != nil {
		return none, err
	}

	err = fault.New(fault.Unavailable, "No node of the peer can be reached.")
	for _, node := range able {
		if !node.Reachable {
			continue
		}

		var outcome deletion.Outcome
		if outcome, err = p.call(ctx, &node, body); err == nil {
			return outcome, nil
		}
	}
	return none, err
}

func (p Peers) call(ctx context.Context, node *registry.Peer, body []byte) (none deletion.Outcome, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()

	response, err := p.Wire.Do(ctx, forward.Call{
		PeeringID: node.PeeringID, StackID: node.StackID, Address: node.Address, Method: http.MethodPost, Path: Path, Body: body,
	})
	if err != nil {
		return none, err
	}
	defer response.Body.Close()

	raw, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	if err != nil {
		return none, err
	}

	var answer Response
	if response.StatusCode != http.StatusOK || strictjson.Decode(raw, &answer) != nil {
		return none, fmt.Errorf("propagation: the peer returned status %d without an outcome", response.StatusCode)
	}

	outcome := answer.Deletion
	if !slices.Contains([]deletion.Status{deletion.Deleted, deletion.Refused, deletion.Unable}, outcome.Status) {
		outcome.Status = deletion.Waiting
	}
	outcome.Reason = truncate.WithEllipsis(outcome.Reason, deletion.MaxReason)
	return outcome, nil
}

// Buyers implements deletion.Peers. A tenant that is named explicitly need not have a grant any more.
func (Peers) Buyers(r storage.Reader, tenantID, name string) (all []run.Origin, err error) {
	local, err := registry.GetPeering(r, id.OfLocalPeering(tenantID, name))
	if err == nil && local.IsLocal() {
		return []run.Origin{originOf(&local, name)}, nil
	}

	peerings, err := registry.ListPeerings(r)
	organization, theirs, explicit := strings.Cut(name, "/")
	for i := range peerings {
		p := &peerings[i]
		if p.Organization != organization || p.TrustDomain == "" {
			continue
		}
		if explicit && id.Valid(theirs) {
			return []run.Origin{originOf(p, theirs)}, err
		}

		for _, g := range p.Exports {
			if !explicit && p.Live() && g.LocalTenantID == tenantID {
				all = append(all, originOf(p, g.TenantID))
			}
		}
	}
	return all, err
}

// Disputed implements deletion.Peers.
func (p Peers) Disputed(ctx context.Context, tenantID, runID string) (bool, error) {
	lines, err := p.Ledger.Receipts(ctx, storage.Read{}, tenantID, runID)
	return slices.ContainsFunc(lines, func(line ledger.Record) bool {
		return line.Ledger.Role == run.AsExecutor && line.State == receipt.Disputed
	}), err
}

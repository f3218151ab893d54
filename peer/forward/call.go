package forward

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
)

// callTime limits the duration of a call that isn't a stream, and maxAnswer the size of its answer, in bytes.
const (
	callTime  = 10 * time.Second
	maxAnswer = 1 << 20
)

// refusal is an error response from a peer.
type refusal struct {
	code    fault.Code
	message string
	status  int
	// attempt is the highest attempt for which the peer has recorded the refusal; 0 if it hasn't recorded it.
	attempt uint64
	// notTaken says that the refused request has definitely not created a run.
	notTaken bool
	// reason is why, if the peer says so by a name, such as TenantDeleted.
	reason string
	// scope is the scope that the grant or the token lacks, if that is why.
	scope string
	// limit is the name of the quota that is exhausted, if that is why.
	limit string
	// received says how many bytes of each file the peer has, if the reason is filesMissing.
	received []int64
	// resetsAt is when an exhausted budget has room again, or nil.
	resetsAt *time.Time
}

// TenantDeleted is the reason with which a peer refuses every call for a tenant that it has deleted. Unlike a grant that was withdrawn, a tenant
// that was disabled or a peering that was suspended, that is for good.
const TenantDeleted = "tenant_deleted"

// sure reports whether the refused request has definitely not been accepted. It says nothing about other requests whose outcome
// is open.
func (e *refusal) sure() bool { return e.notTaken || decides(e.code) }

// permanent reports whether repeating a call about a run is pointless. A peering that is suspended
// (401) and a grant that is withdrawn (403 without a scope) may return.
func (e *refusal) permanent() bool {
	withdrawn := e.code == fault.Unauthorized || e.code == fault.Forbidden && e.scope == ""
	return !e.code.Retryable() && e.code != fault.Internal && !withdrawn
}

// deniesJournal reports whether a peer that was asked for a run's events doesn't have the run, or not
// the event that they should follow.
func (e *refusal) deniesJournal() bool {
	return e.status == http.StatusNotFound || e.status == http.StatusConflict
}

// publicReason returns the refusal's reason if it is one that is passed on to the run's creator.
func (e *refusal) publicReason() string {
	switch e.reason {
	case event.FileQuota, priceChanged, schemaChanged, termsNotAccepted, LedgerStopped, NotCountersigned, ReceiptRequired:
		return e.reason
	}
	return ""
}

// Error implements error.
func (e *refusal) Error() string {
	return fmt.Sprintf("the peer returned %d %s: %s", e.status, e.code, e.message)
}

// refusalOf reads an error response. If its body can't be read, the refusal contains only the HTTP status.
func refusalOf(r *http.Response) *refusal {
	var body struct {
		Error struct {
			Code    fault.Code `json:"code"`
			Message string     `json:"message"`
			Details struct {
				Attempt  uint64  `json:"refused_attempt"`
				NotTaken bool    `json:"not_taken"`
				Reason   string  `json:"reason"`
				Scope    string  `json:"scope"`
				Limit    string  `json:"limit"`
				Received []int64 `json:"received"`
				ResetsAt string  `json:"resets_at"`
			} `json:"details"`
		} `json:"error"`
	}
	raw, _ := io.ReadAll(io.LimitReader(r.Body, maxAnswer))
	// Details are free-form, so one of another type is skipped.
	if _ = json.Unmarshal(strictjson.Normalize(raw, reflect.TypeOf(body)), &body); body.Error.Code == "" {
		return &refusal{status: r.StatusCode, code: fault.Unavailable, message: "HTTP status " + strconv.Itoa(r.StatusCode)}
	}
	e := &body.Error
	if !e.Code.Known() { // only the details can say that the run was not taken
		e.Code = fault.Unavailable
	}
	no := &refusal{
		status: r.StatusCode, code: e.Code, message: clip(e.Message),
		attempt: e.Details.Attempt, notTaken: e.Details.NotTaken, reason: e.Details.Reason, scope: e.Details.Scope,
		received: e.Details.Received, limit: e.Details.Limit,
	}
	if at, err := time.Parse(time.RFC3339, e.Details.ResetsAt); err == nil {
		no.resetsAt = new(at.UTC())
		if year := no.resetsAt.Year(); year < 0 || year > 9999 { // it couldn't be encoded
			no.resetsAt = nil
		}
	}
	return no
}

// clip limits the length of a message from a peer.
func clip(s string) string {
	const most = 512
	if len(s) > most {
		s = s[:most] + "…"
	}
	return s
}

// call makes one call on behalf of a run's principal and returns the body of the answer. An error response from the peer is
// returned as a *refusal.
func (f *Forwarder) call(ctx context.Context, it *outbound.Forward, peer *registry.Peer, method, path string, body []byte) ([]byte, error) {
	return f.exchange(ctx, f.to(it, peer, method, path, body))
}

// exchange is like call, for a call that has been prepared.
func (f *Forwarder) exchange(ctx context.Context, c Call) ([]byte, error) {
	return f.exchangeWithin(ctx, c, callTime)
}

func (f *Forwarder) exchangeWithin(ctx context.Context, c Call, limit time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	response, err := f.o.Wire.Do(ctx, c)
	if err != nil {
		return nil, err
	}
	return readAnswer(response)
}

// readAnswer reads and closes the body of a response that isn't a stream.
func readAnswer(response *http.Response) ([]byte, error) {
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return nil, refusalOf(response)
	}
	return io.ReadAll(io.LimitReader(response.Body, maxAnswer))
}

func (f *Forwarder) to(it *outbound.Forward, peer *registry.Peer, method, path string, body []byte) Call {
	claims := f.claims(it)
	return Call{
		PeeringID: peer.PeeringID, StackID: peer.StackID, Address: peer.Address, Method: method, Path: path, Body: body, Claims: &claims,
	}
}

// The scopes that a run's calls carry: seeing are those that this node needs to manage the run, whoever requested it; doing are
// those that the run itself may use if its principal has them.
var (
	seeing = [...]tenancy.Scope{tenancy.RunsCreate, tenancy.RunsRead, tenancy.RunsCancel}
	doing  = [...]tenancy.Scope{tenancy.ToolsInvoke, tenancy.ModelsInvoke, tenancy.MemoryRead, tenancy.MemoryWrite}
)

// claims returns the token claims for a run's calls.
func (f *Forwarder) claims(it *outbound.Forward) trust.ForwardClaims {
	target := it.Target()
	scopes := slices.Clone(seeing[:])
	for _, s := range doing {
		// A key of this organisation needs no memory scopes for the memory tools, here or there.
		own := it.Origin == "" && (s == tenancy.MemoryRead || s == tenancy.MemoryWrite)
		if it.Auth.Has(s) && !slices.Contains(it.Brokering.AddedScopes, s) || own && it.Auth.Has(tenancy.ToolsInvoke) {
			scopes = append(scopes, s)
		}
	}
	hops, _ := it.Onward()
	c := trust.ForwardClaims{
		Subject:  it.Pseudonyms.Principal(it.Auth.Principal.ID),
		Audience: target.ClusterID, TenantID: target.TenantID, CallerTenantID: it.TenantID, Scopes: scopes,
		PolicyContext: it.Auth.PolicyContext, Hops: hops,
	}
	for _, hop := range it.Via { // the signer adds itself
		if target.WithinCluster() || !hop.WithinCluster() {
			hop = it.Pseudonyms.Hop(hop)
			c.Actors = append(c.Actors, trust.ForwardActor{Node: hop.Node, ClusterID: hop.ClusterID})
		}
	}
	return c
}

// node returns one of the target's nodes. After failed attempts, it goes through them in turn.
func (f *Forwarder) node(t *run.Target, tries int) (registry.Peer, bool) {
	nodes := f.nodes(t)
	if len(nodes) == 0 {
		return registry.Peer{}, false
	}
	return nodes[tries%len(nodes)], true
}

// nodes returns the reachable nodes of the target's cluster. It begins with the node that the target
// names if that accepts runs, followed by the others that do.
func (f *Forwarder) nodes(t *run.Target) []registry.Peer {
	if f.replaced(t) {
		return nil
	}

	var fit, busy []registry.Peer
	for _, p := range f.o.Peers.ByPeering(t.PeeringID) {
		switch {
		case !p.Reachable || p.State != registry.PeerAdmitted:
		case !p.Ready:
			busy = append(busy, p)
		case p.StackID == t.StackID:
			fit = slices.Insert(fit, 0, p)
		default:
			fit = append(fit, p)
		}
	}
	return append(fit, busy...)
}

// replaced reports whether the target's cluster has been restored. The leader's review ends the
// runs that it has.
func (f *Forwarder) replaced(t *run.Target) bool {
	return f.o.Peerings != nil && f.o.Peerings.Replaced(t.PeeringID, t.ClusterID)
}

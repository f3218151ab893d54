package forward

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the executor's store commands. Each uses up a token, and must therefore be called with a command id: if the store
// retries the command, the second evaluation must not fail because of the token used by the first.
type Commands struct {
	runs     *service.Commands
	outbound *outbound.Commands
	inbound  *inbound.Commands
	ledger   LedgerCheck // may be nil
	accept   storage.Call[acceptArgs, inbound.Result]
	refuse   storage.Call[refuseArgs, inbound.Result]
	cancel   storage.Call[cancelArgs, struct{}]
	// conclude records how a run ended at its origin.
	conclude storage.Call[concludeArgs, concluded]
	ingest   storage.Call[ingestArgs, []outbound.Verdict]
	notify   storage.Call[notifyArgs, int]
	resolve  storage.Call[resolveArgs, run.Call]
}

// Define adds the commands to reg. The other arguments must belong to the same registry.
func Define(reg *storage.Registry, runs *service.Commands, out *outbound.Commands, in *inbound.Commands) *Commands {
	c := &Commands{runs: runs, outbound: out, inbound: in}
	c.accept = storage.Define(reg, "forward.take", c.evalAccept)
	c.refuse = storage.Define(reg, "forward.refuse", c.evalRefuse)
	c.cancel = storage.Define(reg, "forward.cancel", c.evalCancel)
	c.conclude = storage.Define(reg, "forward.conclude", c.evalConclude)
	c.ingest = storage.Define(reg, "forward.ingest", c.evalIngest)
	c.resolve = storage.Define(reg, "forward.resolve", c.evalResolve)
	c.notify = storage.Define(reg, "forward.notify", c.evalNotify)
	tenancy.Platform.Declare(reg, tokenKeys+"{trust domain}/{hash}", tokenOrder+"{second}/{trust domain}/{hash}")
	return c
}

// Keys of used tokens: by trust domain and a hash of the jti, and by the second from which each may be deleted.
const (
	tokenKeys  = "federation/jti/"
	tokenOrder = "federation/jti-due/"
)

// token identifies the forward token of a call that changes something. It can be used only once.
type token struct {
	TrustDomain string `json:"trust_domain"`
	ID          string `json:"jti"`
	ExpiresUnix int64  `json:"expires"`
}

func tokenOf(c *Caller) token {
	ends := c.Claims.ExpiresAt.Add(trust.ForwardTokenLeeway)
	return token{TrustDomain: c.Peering.TrustDomain, ID: c.Claims.ID, ExpiresUnix: ends.Unix()}
}

// errReplayed returns the error for a token that was used before. Its message is that of any unacceptable token.
func errReplayed() error {
	return fault.New(fault.Unauthorized, "The forward token is invalid.").Because(errors.New("token id (jti) was " +
		"already used"))
}

// use records that a token was used, and deletes a few expired records.
func (t *token) use(tx storage.Tx) error {
	sum := sha256.Sum256([]byte(t.ID))
	name := t.TrustDomain + "/" + hex.EncodeToString(sum[:])
	if seen, err := tx.Get(tokenKeys + name); err != nil {
		return err
	} else if seen != nil {
		return errReplayed()
	}
	tx.Set(tokenKeys+name, nil)
	expiries := leader.Index{Prefix: tokenOrder, Seconds: true}
	tx.Set(expiries.Key(t.ExpiresUnix*1000, name), nil)
	var old []string
	err := tx.Scan(storage.Range{From: tokenOrder, To: expiries.Key(tx.Now().UnixMilli())}, func(key string, _ []byte) bool {
		old = append(old, key)
		return len(old) < 4
	})
	for _, key := range old {
		tx.Delete(key)
		tx.Delete(tokenKeys + key[len(tokenOrder)+13:])
	}
	return err
}

// admit reads the peering of a call, which must be active at this very point of the log, and uses up the call's token.
func admit(tx storage.Tx, peeringID string, t *token) (registry.Peering, error) {
	p, err := registry.GetPeering(tx, peeringID)
	if fault.Is(err, fault.NotFound) || err == nil && p.State != registry.PeeringActive {
		return p, fault.New(fault.Unauthorized, "There is no active peering with the calling organisation.")
	}
	if err == nil && t != nil {
		err = t.use(tx)
	}
	return p, err
}

type acceptArgs struct {
	Token token           `json:"token"`
	Run   inbound.Inbound `json:"run"`
}

// evalAccept accepts a run, after repeating all checks whose result may have changed since the listener made them.
func (c *Commands) evalAccept(tx storage.Tx, a acceptArgs) (inbound.Result, error) {
	in := &a.Run
	p, err := admit(tx, in.Origin.PeeringID, &a.Token)
	if err != nil {
		return inbound.Result{}, err
	}
	if p.Replaced(in.Origin.ClusterID) {
		return inbound.Result{}, fault.New(fault.Unauthorized,
			"Cannot accept the forwarded run: the origin cluster has been replaced by another cluster in this peering.")
	}
	grant, ok := p.Export(in.Origin.TenantID)
	if ok && grant.LocalTenantID != in.Create.TenantID {
		ok = false
	}
	if err := allowed(ok, &grant, in.Create.AgentID, in.Create.PolicyContext.DataClassification); err != nil {
		return c.inbound.Refuse(tx, &in.Origin, in.Create.RunID, in.Attempt, err)
	}
	in.MaxRuns = grant.MaxRuns()
	in.MayApprove = slices.Contains(grant.Scopes, tenancy.CallsApprove)
	in.Budget, in.MaxRunCostUSD = grant.Budget(), grant.MaxRunCost()
	in.Withheld = grant.Withholds()
	if p.Pseudonymous {
		in.PseudonymKey = p.PseudonymKey
	}
	if err = applyOffer(tx, &p, &grant, in); err == nil {
		err = c.checkLedger(tx, in)
	}
	if fault.Is(err, fault.Internal) {
		return inbound.Result{}, err
	} else if err != nil {
		return c.inbound.Refuse(tx, &in.Origin, in.Create.RunID, in.Attempt, err)
	}
	return c.inbound.Accept(tx, *in)
}

// allowed returns an error unless a grant permits a run of the agent with this class of data.
func allowed(there bool, g *registry.Grant, agentID, class string) error {
	if !there {
		return fault.New(fault.Forbidden, "There is no grant for this tenant.")
	}
	if s := g.MissingScope(); s != "" {
		return fault.New(fault.Forbidden, "The grant does not include the scope %s.", s).With("scope", string(s))
	}
	if !covers(g, agentID) {
		return errNoAgent()
	}
	most, _ := tenancy.ClassRank(g.MaxDataClassification)
	if rank, ok := tenancy.ClassRank(class); g.MaxDataClassification != "" && (!ok || rank > most) {
		return fault.New(fault.Forbidden, "The run's data class is too high: the grant allows at most %s.",
			g.MaxDataClassification).With("field", "policy_context.data_classification")
	}
	return nil
}

// covers reports whether the agent exists for the holder of a grant.
func covers(g *registry.Grant, agentID string) bool {
	return g.Allows(agentID) || agentID == run.CheckAgent
}

func errNoAgent() error {
	return fault.New(fault.NotFound, "There is no such agent; see GET /v1/agents for a list.")
}

type refuseArgs struct {
	Token   token      `json:"token"`
	AgentID string     `json:"agent_id,omitempty"`
	Origin  run.Origin `json:"origin"`
	RunID   string     `json:"run_id"`
	Attempt uint64     `json:"attempt"`
	Why     run.Error  `json:"why"`
}

// evalRefuse records that a run can't be accepted in its current form, unless it has already been accepted.
func (c *Commands) evalRefuse(tx storage.Tx, a refuseArgs) (inbound.Result, error) {
	p, err := admit(tx, a.Origin.PeeringID, &a.Token)
	if err != nil {
		return inbound.Result{}, err
	}
	// The reason may describe the agent, such as its input schema or its route.
	if grant, ok := p.Export(a.Origin.TenantID); ok && a.AgentID != "" && !covers(&grant, a.AgentID) {
		return c.inbound.Refuse(tx, &a.Origin, a.RunID, a.Attempt, errNoAgent())
	}
	return c.inbound.Refuse(tx, &a.Origin, a.RunID, a.Attempt, &fault.Error{Code: fault.Code(a.Why.Code), Message: a.Why.Message, Details: a.Why.Details})
}

type cancelArgs struct {
	Token         token      `json:"token"`
	Origin        run.Origin `json:"origin"`
	TenantID      string     `json:"tenant_id"`
	RunID         string     `json:"run_id"`
	EventID       string     `json:"event_id"`
	By            string     `json:"by"`
	CorrelationID string     `json:"correlation_id"`
}

func (c *Commands) evalCancel(tx storage.Tx, a cancelArgs) (none struct{}, err error) {
	if _, err := admit(tx, a.Origin.PeeringID, &a.Token); err != nil {
		return none, err
	}
	return none, c.inbound.CancelInbound(tx, a.Origin, a.TenantID, a.RunID, a.EventID, a.By, a.CorrelationID)
}

type concludeArgs struct {
	Token token                `json:"token"`
	End   inbound.Conclusion   `json:"end"`
	Also  []inbound.Conclusion `json:"also,omitempty"`
}

// concluded contains the result for the first run, and for those of the others that belong to the caller.
type concluded struct {
	inbound.Concluded
	Also []inbound.Concluded `json:"also,omitempty"`
}

func (c *Commands) evalConclude(tx storage.Tx, a concludeArgs) (done concluded, err error) {
	if _, err := admit(tx, a.End.Origin.PeeringID, &a.Token); err != nil {
		return done, err
	}
	if done.Concluded, err = c.inbound.Conclude(tx, a.End); err != nil {
		return done, err
	}
	for _, end := range a.Also {
		one, err := c.inbound.Conclude(tx, end)
		switch {
		case err == nil:
			done.Also = append(done.Also, one)
		case !fault.Is(err, fault.NotFound):
			return done, err
		}
	}
	return done, nil
}

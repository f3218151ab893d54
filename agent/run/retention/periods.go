package retention

import (
	"maps"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// periods are how long a tenant's ended runs are kept, in milliseconds; 0 means for ever.
type periods struct {
	tenant   int64
	agents   map[string]int64
	shortest int64
	// heldMS is set while a receiver outside waits for runs that have ended since then. These are kept for maxHeld longer.
	heldMS int64
}

// maxHeld is how long a receiver outside of the cluster can hold up the deletion of runs.
const maxHeld = 7 * 24 * time.Hour

func (c *Commands) periods(r storage.Reader, tenantID string) (p periods, err error) {
	t, err := c.tenants.Tenant(r, tenantID)
	if err != nil {
		return p, err
	}
	if t.RunRetentionMS != nil {
		p.tenant = *t.RunRetentionMS
	}
	held, err := feed.Held(r)
	if err != nil {
		return p, err
	}
	if !held.IsZero() {
		p.heldMS = held.Add(-time.Minute).UnixMilli() // the end of another organisation's run has the time of its clock
	}
	p.agents, err = c.agents.RunRetention(r, tenantID)
	p.shortest = p.tenant
	for _, ms := range p.agents {
		if p.shortest == 0 || ms < p.shortest {
			p.shortest = ms
		}
	}
	return p, err
}

// of returns the period of an agent's runs.
func (p *periods) of(agentID string) int64 {
	if ms, own := p.agents[agentID]; own {
		return ms
	}
	return p.tenant
}

// same reports whether both have the same settings.
func (p *periods) same(other *periods) bool {
	return p.tenant == other.tenant && maps.Equal(p.agents, other.agents)
}

// over reports whether a run that has ended is to be kept no longer.
func (p *periods) over(st *state.State, nowMS int64) bool {
	ms := p.of(st.AgentID)
	if p.heldMS != 0 && endedMS(st) >= p.heldMS && ms != 0 {
		ms += maxHeld.Milliseconds()
	}
	return ms != 0 && endedMS(st)+ms <= nowMS
}

// endedMS returns when a run has ended. Another organisation's clock can't make that earlier than its creation here.
func endedMS(st *state.State) int64 { return max(st.CompletedMS, st.CreatedMS) }

// interval returns how long to wait at most before looking for expired runs again.
func (p *periods) interval() time.Duration {
	if p.shortest == 0 {
		return time.Hour
	}

	tenth := time.Duration(p.shortest) * time.Millisecond / 10
	return min(max(tenth.Truncate(time.Second), time.Second), time.Hour)
}

// stillExpired returns the runs whose period is over by the present settings. Since the search,
// somebody may have lengthened a period. It must be part of a command.
func (c *Commands) stillExpired(tx storage.Tx, tenantID string, runs []service.ExpiredRun) ([]service.ExpiredRun, error) {
	t, err := c.tenants.Tenant(tx, tenantID)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	deleted, err := agent.KeptPeriods(tx, tenantID)
	if err != nil {
		return nil, err
	}

	var expired []service.ExpiredRun
	p := periods{agents: map[string]int64{}}
	for i := range runs {
		st, err := state.ReadState(tx, state.KeysOf(tenantID, runs[i].ID()))
		if state.Unreadable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}

		if _, known := p.agents[st.AgentID]; !known {
			if p.agents[st.AgentID], err = c.agents.RunRetentionOf(tx, t, st.AgentID); err != nil {
				return nil, err
			}
		}
		if p.over(st, tx.Now().UnixMilli()) && !succeedsDeleted(st, deleted) {
			expired = append(expired, runs[i])
		}
	}
	return expired, nil
}

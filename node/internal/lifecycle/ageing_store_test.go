//go:build simulation

package lifecycle_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// The agents of an aged store's tenant.
const (
	plainAgent  = "agt_plain"
	minuteAgent = "agt_one_minute"
	yearAgent   = "agt_one_year"
)

const year = 365 * 24 * time.Hour

// aged is one organisation whose tests judge the leader's tasks themselves, without the invariants.
type aged struct {
	*world
	*org
	made int // names so far
}

// inAged calls do with an organisation whose busy tenant has the agent plainAgent.
func inAged(t *testing.T, do func(*aged)) {
	avoidRaceDetectorCrash(t)
	w := newWorld(&plan{regions: []string{"us"}, nodes: 1, unkeyed: true})
	synctest.Test(t, func(t *testing.T) {
		w.t = t
		defer w.close()
		w.start()

		a := &aged{world: w, org: w.orgs[0]}
		a.putAgent(a.admin, plainAgent, 0)
		do(a)
	})
}

func (a *aged) wait(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (a *aged) newID(prefix string) string {
	a.made++
	return fmt.Sprintf("%s_%04d", prefix, a.made)
}

func periodMS(d time.Duration) *int64 {
	if d == 0 {
		return nil
	}
	return new(d.Milliseconds())
}

func (a *aged) putAgent(c *client.Client, agentID string, period time.Duration) {
	_, err := c.PutAgent(a.ctx(), agentID, client.Agent{
		Name: agentID, ModelRef: "tier:fast", ToolIDs: []string{"tool.wait", "tool.ask"}, RunRetentionMS: periodMS(period),
		Explicit: client.AgentFields{RunRetentionMS: true},
	})
	a.must(err)
}

func (a *aged) setPeriod(tenantID string, period time.Duration) {
	_, err := a.operator.UpdateTenant(a.ctx(), tenantID, client.TenantUpdate{RunRetentionMS: client.Some(periodMS(period))})
	a.must(err)
}

// run creates a run, and lets it go as far as it can at once.
func (a *aged) run(c *client.Client, agentID, program string) (runID string) {
	return a.runIn(c, agentID, program, nil)
}

// sell creates a customer's run. The task receipt_lines is held back until both sides of the run have ended,
// because the scheduler would otherwise decide whether that task needs one pass or two.
func (a *aged) sell(customer *client.Client) {
	hook := func(task string) {
		if task == "receipt_lines" {
			time.Sleep(50 * time.Millisecond)
		}
	}
	member := a.running()[0].store
	member.beforeView.Store(&hook)
	defer member.beforeView.Store(nil)

	a.run(customer, plainAgent, "/say done")
}

// runWithKey creates a run that its idempotency key keeps for a day.
func (a *aged) runWithKey(c *client.Client, agentID string) {
	a.plan.unkeyed = false
	defer func() { a.plan.unkeyed = true }()
	a.run(c, agentID, "/say done")
}

// converse adds a run to the tenant's one conversation.
func (a *aged) converse(c *client.Client, program string) {
	a.runIn(c, plainAgent, program, &client.Conversation{ID: "cnv_endless"})
}

func (a *aged) runIn(c *client.Client, agentID, program string, conversation *client.Conversation) (runID string) {
	created, err := c.CreateRun(a.ctx(), agentID, client.RunCreate{
		Input: client.Text{Type: "text", Text: program}, Options: &client.RunOptions{MaxWaitMS: (20 * 24 * time.Hour).Milliseconds()},
		Conversation: conversation,
	})
	a.must(err)
	a.wait(200 * time.Millisecond)
	return created.ID
}

const askForever = `/call tool.ask {"question":"Which?"}`

func (a *aged) has(c *client.Client, runID string) bool {
	_, err := c.GetRun(a.ctx(), runID)
	if fault.Is(err, fault.NotFound) {
		return false
	}
	a.must(err)
	return true
}

func (a *aged) issueKey() (keyID string) {
	key, err := a.operator.IssueKey(a.ctx(), busyTenantID, client.KeyCreate{PrincipalID: a.newID("usr"), Roles: []string{"tenant_user"}})
	a.must(err)
	return key.ID
}

// addCustomer returns a new customer of the busy tenant's plainAgent.
func (a *aged) addCustomer() (tenantID string, c *client.Client) {
	tenantID = a.newID("tnt_customer")
	_, access, err := a.operator.AddCustomerOffer(a.ctx(), client.NewOffer{
		TenantID: busyTenantID, AgentID: plainAgent, CustomerID: tenantID, Terms: &client.Terms{PerRunUSD: 0.01},
	})
	a.must(err)
	return tenantID, a.client(access.Secret)
}

func (a *aged) disable(tenantID string) {
	_, err := a.operator.DisableTenant(a.ctx(), tenantID)
	a.must(err)
}

func (a *aged) remove(tenantID string, erase bool) {
	request := a.operator.DeleteTenant
	if erase {
		request = a.operator.EraseTenant
	}
	_, err := request(a.ctx(), tenantID)
	a.must(err)
}

// pendingDeletions returns the tenants whose deletions are not complete.
func (a *aged) pendingDeletions() (tenantIDs []string) {
	for d, err := range a.operator.TenantDeletions().All(a.ctx()) {
		a.must(err)
		if d.Status != "deleted" {
			tenantIDs = append(tenantIDs, d.TenantID)
		}
	}
	return tenantIDs
}

// changeLeader ends the leadership, and begins another.
func (a *aged) changeLeader() {
	member, _ := a.store.currentLeader()
	a.store.appoint(nil)
	synctest.Wait()
	a.store.appoint(member)
	synctest.Wait()
}

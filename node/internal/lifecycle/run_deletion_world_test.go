//go:build simulation

package lifecycle_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
)

// claims is a buyer, a broker and a seller, whose tests judge deletions themselves, without the invariants.
// Its embedded organisation is the buyer.
type claims struct {
	*aged
	buyer, broker, seller *org
}

func claimsGrant(promise bool) *client.Grant {
	return &client.Grant{
		TenantID: busyTenantID, LocalTenantID: busyTenantID, Agents: []string{"*"}, Journal: "full", DeleteOnRequest: promise,
		Scopes: []string{
			"runs:create", "runs:read", "runs:cancel", "agents:read", "tools:invoke", "models:invoke", "memory:read", "memory:write",
		},
	}
}

// inClaims calls do with three organisations of this many nodes. promise is that of both grants.
func inClaims(t *testing.T, nodes int, promise bool, do func(*claims)) {
	avoidRaceDetectorCrash(t)
	w := newWorld(&plan{regions: []string{"us", "us", "us"}, nodes: nodes, setup: []step{{do: func(w *world) {
		w.addTool("tool.kv.put", nil)
		w.addTool("tool.ask", nil)
		w.pair([]*client.Grant{nil, claimsGrant(promise), claimsGrant(promise)}, 0)
	}}}})

	synctest.Test(t, func(t *testing.T) {
		w.t, w.began = t, time.Now()
		defer w.close()
		w.start()

		c := &claims{&aged{world: w, org: w.orgs[0]}, w.orgs[0], w.orgs[1], w.orgs[2]}
		c.wait(peersLearn)
		do(c)
	})
}

// secretOf returns what a user's inputs, files and memory contain.
func secretOf(userID string) string { return "secret-of-" + userID }

func userRequest(userID, program string) client.RunCreate {
	return client.RunCreate{
		Input: client.Text{Type: "text", Text: program}, Context: &client.RunContext{UserID: userID},
		Options: &client.RunOptions{MaxWaitMS: time.Hour.Milliseconds(), MaxHops: new(2)},
	}
}

func (a *aged) create(c *client.Client, agentID string, request client.RunCreate) (runID string) {
	a.t.Helper()
	created, err := c.CreateRun(a.ctx(), agentID, request)
	a.must(err)
	a.wait(time.Second)
	return created.ID
}

func (a *aged) runAs(c *client.Client, agentID, userID, program string) (runID string) {
	a.t.Helper()
	return a.create(c, agentID, userRequest(userID, program))
}

func (a *aged) upload(c *client.Client, content string) (fileID string) {
	f, err := c.CreateFile(a.ctx(), "notes.txt", []byte(content))
	a.must(err)
	return f.ID
}

// withFile returns a request whose input also has a file.
func withFile(request client.RunCreate, fileID string) client.RunCreate {
	request.Input = client.Text{Type: "messages", Messages: []client.InputMessage{{
		Role: "user", Content: []client.InputPart{{Type: "file", FileID: fileID}, {Type: "text", Text: request.Input.Text}},
	}}}
	return request
}

// claim puts a user's secret into the input, a file and the memory of a run of the buyer, which host executes.
func (c *claims) claim(host *org, userID, ending string) (runID string) {
	c.t.Helper()
	secret := secretOf(userID)
	program := fmt.Sprintf("/call tool.kv.put {\"key\":\"note\",\"value\":%q}\n%s", secret, ending)
	return c.create(c.admin, agentOf(host.index), withFile(userRequest(userID, program), c.upload(c.admin, c.newID(secret))))
}

func (a *aged) order(c *client.Client, o client.DeletionOrder) []client.RunDeletion {
	a.t.Helper()
	result, err := c.DeleteRuns(a.ctx(), o)
	a.must(err)
	return result.Deletions
}

// outcomesOf returns a request's statuses in the form "deleted, globex: waiting".
func outcomesOf(d client.RunDeletion) string {
	text := d.Status
	for _, p := range d.Peers {
		text += fmt.Sprintf(", %s: %s", p.Organization, p.Status)
	}
	return text
}

// awaitOutcomes waits until the first request of an order has these outcomes, and returns it.
func (a *aged) awaitOutcomes(c *client.Client, o client.DeletionOrder, want string) client.RunDeletion {
	a.t.Helper()
	o.Confirm = false
	for giveUp := time.Now().Add(5 * time.Minute); ; a.wait(time.Second) {
		all := a.order(c, o)
		if len(all) > 0 && outcomesOf(all[0]) == want {
			return all[0]
		}
		if time.Now().After(giveUp) {
			a.t.Fatalf("%+v: got %s, want %s", o, toJSON(all), want)
		}
	}
}

// carryOut confirms an order, and waits for these outcomes.
func (a *aged) carryOut(c *client.Client, o client.DeletionOrder, want string) client.RunDeletion {
	a.t.Helper()
	o.Confirm = true
	a.order(c, o)
	return a.awaitOutcomes(c, o, want)
}

// recordsWith returns the records whose key or value has a text.
func (o *org) recordsWith(text string) map[string]string {
	records := map[string]string{}
	o.read(func(r storage.Snapshot) error {
		return r.Scan(storage.Range{}, func(key string, value []byte) bool {
			if strings.Contains(key, text) || bytes.Contains(value, []byte(text)) {
				records[strings.Clone(key)] = string(value)
			}
			return true
		})
	})
	return records
}

// wantStored checks whether any record of the organisations has a text.
func (a *aged) wantStored(want bool, text string, orgs ...*org) {
	a.t.Helper()
	for _, o := range orgs {
		if keys := slices.Sorted(maps.Keys(o.recordsWith(text))); (len(keys) > 0) != want {
			a.t.Errorf("%s has %s in %v, want it stored: %t", o.name, text, keys, want)
		}
	}
}

// wantAudit checks the actions of the busy tenant's audit records about deletions.
func (c *claims) wantAudit(o *org, want string) {
	c.t.Helper()
	var actions []string
	for record, err := range o.admin.Audit(client.AuditFilter{}).All(c.ctx()) {
		c.must(err)
		if action, found := strings.CutPrefix(record.Action, "deletion."); found {
			actions = append(actions, action)
		}
	}

	slices.Sort(actions)
	if got := strings.Join(actions, " "); got != want {
		c.t.Errorf("%s: got the audit records %q, want %q", o.name, got, want)
	}
}

func (c *claims) openRequests(o *org) (all []client.RunDeletion) {
	for d, err := range o.admin.RunDeletions().All(c.ctx()) {
		c.must(err)
		all = append(all, d)
	}
	return all
}

// overwrite sets records of the store directly.
func (a *aged) overwrite(o *org, records func(set func(key, value string))) {
	command := storage.Define(o.store.commands, a.newID("test.overwrite"), func(tx storage.Tx, _ bool) (bool, error) {
		records(func(key, value string) { tx.Set(key, []byte(value)) })
		return true, nil
	})
	_, _, err := command.Do(a.ctx(), o.store.Store, "", true)
	a.must(err)
}

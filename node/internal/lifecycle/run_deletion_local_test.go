//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/form"
)

// A run takes all that contains its data with it, but not a file that another run uses.
func TestRunDeletion_Relatives(t *testing.T) {
	inAged(t, func(a *aged) {
		secret := secretOf(claimant)
		_, err := a.admin.PutTool(a.ctx(), "tool.helper", client.Tool{Kind: "agent", Config: json.RawMessage(`{"agent_id":"agt_plain"}`)})
		a.must(err)
		_, err = a.admin.PutAgent(a.ctx(), "agt_lead", client.Agent{Name: "Lead", ModelRef: "tier:fast", ToolIDs: []string{"tool.helper"}})
		a.must(err)
		_, err = a.admin.PutWebhook(a.ctx(), "whk_down", client.Webhook{URL: endpoint("/down", 500, 0)})
		a.must(err)

		own, shared := a.upload(a.admin, secret), a.upload(a.admin, "for all")
		kept := a.create(a.admin, plainAgent, withFile(userRequest(claimant, "/say kept"), shared))

		first := withFile(userRequest(claimant, fmt.Sprintf(`/call tool.helper {"text":"/say %s"}`, secret)), own)
		second := withFile(userRequest(claimant, "/say second"), shared)
		first.Conversation = &client.Conversation{ID: "cnv_claim"}
		second.Conversation = first.Conversation
		root, turn := a.create(a.admin, "agt_lead", first), a.create(a.admin, "agt_lead", second)
		replay, err := a.admin.ReplayRun(a.ctx(), root, client.Replay{})
		a.must(err)
		a.wait(time.Second)

		gone := []string{root, turn, replay.ID}
		for child, err := range a.admin.Runs(client.RunFilter{ParentRunID: root}).All(a.ctx()) {
			a.must(err)
			gone = append(gone, child.ID)
			_, err = a.admin.DeleteRuns(a.ctx(), client.DeletionOrder{RunID: child.ID, Confirm: true})
			if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), root) {
				t.Errorf("a child: got %v, want a conflict that names %s", err, root)
			}
		}
		if got := a.awaitOutcomes(a.admin, client.DeletionOrder{RunID: root}, "planned").Remaining; got.Runs != 4 || got.Files != 1 {
			t.Errorf("got the plan %+v, want 4 runs and 1 file", got)
		}

		a.carryOut(a.admin, client.DeletionOrder{RunID: root}, "deleted")
		a.wantStored(false, secret, a.org)
		for _, runID := range gone {
			if a.has(a.admin, runID) {
				t.Errorf("%s is still stored", runID)
			}
		}
		if _, err := a.admin.GetFile(a.ctx(), shared); err != nil || !a.has(a.admin, kept) {
			t.Errorf("got %v, want the other run and its file", err)
		}
	})
}

// A resumed run goes with its source, whichever of them is named.
func TestRunDeletion_Resumes(t *testing.T) {
	inAged(t, func(a *aged) {
		for named := range 2 {
			request := userRequest(claimant, "/wait 5s\n/say "+secretOf(claimant))
			request.Options.TimeoutMS = 2000
			source := a.create(a.admin, plainAgent, request)
			a.wait(time.Minute)
			resumed, err := a.admin.ResumeRun(a.ctx(), source, nil)
			a.must(err)

			a.carryOut(a.admin, client.DeletionOrder{RunID: []string{source, resumed.ID}[named]}, "deleted")
			a.wantStored(false, secretOf(claimant), a.org)
		}
	})
}

// The plan says that another user's turn goes with a shared conversation.
func TestRunDeletion_SharedConversation(t *testing.T) {
	inAged(t, func(a *aged) {
		for _, userID := range []string{claimant, neighbour} {
			request := userRequest(userID, "/say done")
			request.Conversation = &client.Conversation{ID: "cnv_shared"}
			a.create(a.admin, plainAgent, request)
		}

		if got := a.awaitOutcomes(a.admin, ofClaimant, "planned").Remaining; got.Runs != 2 || got.OtherUsersRuns != 1 {
			t.Errorf("got the plan %+v, want 2 runs, of which 1 is another user's", got)
		}
	})
}

// The file of an expired run without a user is found by the run's id.
func TestRunDeletion_ExpiredRun(t *testing.T) {
	inAged(t, func(a *aged) {
		a.putAgent(a.admin, minuteAgent, time.Minute)
		runID := a.create(a.admin, minuteAgent, withFile(userRequest("", "/say done"), a.upload(a.admin, secretOf(claimant))))
		a.wait(5 * time.Minute)
		if a.has(a.admin, runID) {
			t.Fatal("the run hasn't expired")
		}
		a.wantStored(true, secretOf(claimant), a.org)

		a.carryOut(a.admin, client.DeletionOrder{RunID: runID}, "deleted")
		a.wantStored(false, secretOf(claimant), a.org)
	})
}

// A repeated request doesn't act again after its run was deleted, and a user's stored responses go too.
func TestRunDeletion_KeysAndResponses(t *testing.T) {
	inAged(t, func(a *aged) {
		a.plan.unkeyed = false
		adminKey := a.keys[len(a.keys)-1]
		post := func(path, userID, format string, args ...any) (status int) {
			r := httptest.NewRequestWithContext(a.ctx(), http.MethodPost, "http://127.0.0.1"+path, strings.NewReader(fmt.Sprintf(format, args...)))
			r.Header.Set("Authorization", "Bearer "+adminKey)
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("Idempotency-Key", "the-key")
			r.Header.Set("X-AgentOS-User-Id", userID)
			response, err := a.RoundTrip(r)
			a.must(err)
			defer response.Body.Close()

			a.wait(time.Second)
			return response.StatusCode
		}
		create := func() (status int) {
			return post("/v1/agents/agt_plain/runs", claimant, `{"input":{"type":"text","text":%q},"context":{"user_id":%q}}`,
				secretOf(claimant), claimant)
		}

		create()
		for _, userID := range []string{claimant, neighbour} {
			post("/v1/responses", userID, `{"model":"tier:fast","input":%q}`, secretOf(userID))
		}
		if got := a.awaitOutcomes(a.admin, ofClaimant, "planned").Remaining; got.Runs != 1 || got.Responses != 1 {
			t.Errorf("got the plan %+v, want 1 run and 1 response", got)
		}

		a.carryOut(a.admin, ofClaimant, "deleted")
		a.wait(23 * time.Hour)
		if status := create(); status != http.StatusConflict {
			t.Errorf("a repeated request: got status %d, want 409", status)
		}
		a.wantStored(false, secretOf(claimant), a.org)
		a.wantStored(true, secretOf(neighbour), a.org)
	})
}

// Deletions share a compaction, at most hourly, and the last of them gets one too.
func TestRunDeletion_SharesCompactions(t *testing.T) {
	inAged(t, func(a *aged) {
		compactions := map[string]bool{}
		note := func() { compactions[toJSON(a.recordsWith("run-deletion-scrubbed"))] = true }
		for i := range 5 {
			userID := fmt.Sprint("user-", i)
			a.runAs(a.admin, plainAgent, userID, "/say done")
			a.carryOut(a.admin, client.DeletionOrder{UserID: userID}, "deleted")
			a.wait(time.Minute)
			note()
		}

		early := len(compactions)
		for range 3 {
			a.wait(time.Hour)
			note()
		}
		if early != 1 || len(compactions) != 2 {
			t.Errorf("got %d compactions at first and %d in all, want 1 and 2", early, len(compactions))
		}
	})
}

// A deletion reads only its user's records, however many runs others have.
func TestRunDeletion_ReadsOnlyItsUser(t *testing.T) {
	inAged(t, func(a *aged) {
		keysRead := func(userID string) int {
			for range 3 {
				a.runAs(a.admin, plainAgent, userID, "/say "+secretOf(userID))
			}
			a.store.reads.take()
			a.carryOut(a.admin, client.DeletionOrder{UserID: userID}, "deleted")
			return a.store.reads.take()["run_deletion"].keys
		}
		alone := keysRead("first")

		// The copies of one run stand for those of other users. Each has all its records and index entries.
		model := a.runAs(a.admin, plainAgent, neighbour, "/say done")
		records := a.recordsWith(model)
		others := form.Pick(2000, 100_000)
		for batch := range others / 200 {
			a.overwrite(a.org, func(set func(key, value string)) {
				for i := batch * 200; i < (batch+1)*200; i++ {
					ids := strings.NewReplacer(model, fmt.Sprintf("%s%06d", model[:len(model)-6], i), neighbour, fmt.Sprint("other-", i))
					for key, value := range records {
						if strings.HasPrefix(key, "tenant/") && strings.Contains(key, model) {
							set(ids.Replace(key), ids.Replace(value))
						}
					}
				}
			})
		}
		if last := fmt.Sprintf("%s%06d", model[:len(model)-6], others-1); !a.has(a.admin, last) {
			t.Fatal("the copies are no runs")
		}

		among := keysRead("second")
		t.Logf("a deletion reads %d keys alone, and %d among %d runs", alone, among, others)
		if alone == 0 || among > alone+slackKeys {
			t.Errorf("got %d keys among %d runs, want about %d", among, others, alone)
		}
		a.wantStored(false, secretOf("second"), a.org)
	})
}

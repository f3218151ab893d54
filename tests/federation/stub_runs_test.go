package federation_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"
)

// stubRun is a run that was forwarded to a stub.
type stubRun struct {
	tenant, agent, id string
	trace             any
	finalAck          bool     // the origin announced that it will tell how the run ended
	told              []string // the event that ended it at the origin, for each notification
	heard             int      // number of notifications that were accepted
	events            []map[string]any
	more              chan struct{} // closed and replaced with each event
}

// forward accepts a run and executes it immediately: completely, or only its beginning if the text is "hold".
func (s *stub) forward(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Forward struct {
			Selector struct {
				StackID string `json:"stack_id"`
			} `json:"target_selector"`
			Run struct {
				AgentID string `json:"agent_id"`
				Input   struct {
					Type, Text string
				} `json:"input"`
			} `json:"run_request"`
			Origin struct {
				ClusterID, StackID string
				TenantID           string `json:"tenant_id"`
				RunID              string `json:"run_id"`
				Attempt            int    `json:"attempt"`
				RemainingMS        int64  `json:"remaining_ms"`
				FinalAck           bool   `json:"final_ack"`
				Journal            []struct{ Event map[string]any }
			} `json:"origin"`
		} `json:"forward"`
	}
	err := s.allowed(r, "runs:create")
	if err == nil {
		err = json.NewDecoder(r.Body).Decode(&body)
	}
	f, o := &body.Forward, &body.Forward.Origin
	if err == nil && (o.RunID == "" || o.Attempt < 1 || o.RemainingMS < 1 || len(o.Journal) < 1 || f.Selector.StackID != s.node || f.Run.Input.Type != "text") {
		err = fmt.Errorf("runs:forward says %+v", body)
	}
	if err != nil {
		s.complain(err)
		s.refuse(w, http.StatusBadRequest, "invalid_request")
		return
	}
	s.mu.Lock()
	s.asked++
	if s.runs[o.RunID] == nil {
		run := &stubRun{tenant: stubTenant, agent: f.Run.AgentID, id: o.RunID, finalAck: o.FinalAck, more: make(chan struct{})}
		for _, j := range o.Journal {
			run.events, run.trace = append(run.events, j.Event), j.Event["trace"]
		}
		s.runs[o.RunID] = run
		s.work(run, f.Run.Input.Text)
	}
	s.mu.Unlock()
	events := "/v1/federation/runs/" + o.RunID + "/events"
	s.reply(w, "forwarded", map[string]any{
		"tenant_id": stubTenant, "run_id": o.RunID, "events_url": events, "remote_stack_id": s.node, "remote_run_id": o.RunID, "remote_events_url": events,
		"status": "running", "queue_place": []any{1, nil},
	})
}

// work writes the events of a run. The caller must hold s.mu.
func (s *stub) work(run *stubRun, text string) {
	s.write(run, "run.started", "", map[string]any{"status": "running", "stack_id": s.node, "attempt": 1})
	if text == "hold" {
		return
	}
	step := newID("stp")
	s.write(run, "run.step.started", step, map[string]any{"step_kind": "model", "name": "tier:fast"})
	s.write(run, "model.requested", step, map[string]any{"model_ref": "tier:fast", "operation": "chat", "requirements": map[string]any{}, "input_summary": map[string]any{"messages": 1, "has_tools": false}})
	s.write(run, "model.completed", step, map[string]any{
		"model_ref": "tier:fast", "operation": "chat", "status": "ok", "latency_ms": 1, "error": nil,
		"policy_outcome": map[string]any{"decision": "allowed", "reasons": []any{}, "redactions": []any{}},
		"usage":          map[string]any{"input_tokens": 3, "output_tokens": 4, "total_tokens": 7, "cost_usd": 0.5},
		"route":          map[string]any{"backend": "stub", "model": "one", "node": s.node, "fallback_used": false},
	})
	s.write(run, "run.step.completed", step, map[string]any{"status": "ok", "duration_ms": 1})
	s.write(run, "run.completed", "", map[string]any{"status": "completed", "output": map[string]any{"type": "text", "text": s.name + ": " + text}})
}

// write adds an event to the journal of a run. The caller must hold s.mu.
func (s *stub) write(run *stubRun, kind, step string, payload map[string]any) {
	e := map[string]any{
		"event_id": newID("evt"), "sequence": len(run.events) + 1, "time": time.Now().UTC().Format("2006-01-02T15:04:05.000Z"), "type": "agentos." + kind,
		"tenant_id": run.tenant, "agent_id": run.agent, "run_id": run.id, "step_id": nil, "trace": run.trace, "payload": payload,
	}
	if step != "" {
		e["step_id"] = step
	}
	if s.edit != nil {
		s.edit(e)
	}
	run.events = append(run.events, e)
	close(run.more)
	run.more = make(chan struct{})
}

// events streams the journal of a run, starting after the requested sequence.
func (s *stub) events(w http.ResponseWriter, r *http.Request, runID string) {
	s.mu.Lock()
	run := s.runs[runID]
	if s.stream != nil {
		w = s.stream(w)
	}
	s.mu.Unlock()
	if err := s.allowed(r, "runs:read"); err != nil || run == nil {
		s.complain(fmt.Errorf("events of %s: %v", runID, err))
		s.refuse(w, http.StatusNotFound, "not_found")
		return
	}
	var next int
	if _, err := fmt.Sscan(r.URL.Query().Get("after_sequence"), &next); err != nil {
		s.complain(fmt.Errorf("after_sequence %q", r.URL.RawQuery))
	}
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = io.WriteString(w, ": hello\nretry: 50\n\nmood: good\nevent: agentos.hint\ndata: {\"hint\":1}\n\n")
	for {
		s.mu.Lock()
		fresh, more := slices.Clone(run.events[min(next, len(run.events)):]), run.more
		s.mu.Unlock()
		for _, e := range fresh {
			next++
			raw, _ := json.Marshal(map[string]any{"event": e})
			fmt.Fprintf(w, "mood: good\nid: %d\nevent: agentos.event\ndata: %s\n\n", next, raw)
			switch e["type"] {
			case "agentos.run.completed", "agentos.run.canceled":
				return
			}
		}
		_ = http.NewResponseController(w).Flush()
		select {
		case <-more:
		case <-r.Context().Done():
			return
		}
	}
}

// cancel ends a run.
func (s *stub) cancel(w http.ResponseWriter, r *http.Request, runID string) {
	if err := s.allowed(r, "runs:cancel"); err != nil {
		s.complain(err)
	}
	s.mu.Lock()
	if run := s.runs[runID]; run != nil && len(run.events) < 4 {
		s.write(run, "run.cancel_requested", "", map[string]any{"by": "them"})
		s.write(run, "run.canceled", "", map[string]any{"status": "canceled", "by": "them"})
	}
	s.mu.Unlock()
	s.reply(w, "run", map[string]any{"run_id": runID, "status": "running"})
}

// conclude accepts the notification of which event ended a run at its origin.
func (s *stub) conclude(w http.ResponseWriter, r *http.Request, runID string) {
	var body struct {
		Final struct {
			Sequence int    `json:"sequence"`
			EventID  string `json:"event_id"`
		} `json:"final"`
	}
	err := s.allowed(r, "runs:read")
	if err == nil {
		err = json.NewDecoder(r.Body).Decode(&body)
	}
	s.mu.Lock()
	run, deaf := s.runs[runID], s.deaf
	if err == nil && run == nil {
		err = fmt.Errorf("the end of %s is told, which never came", runID)
	}
	if err == nil {
		if run.told = append(run.told, fmt.Sprint(body.Final.Sequence, " ", body.Final.EventID)); !deaf {
			run.heard++
		}
	}
	s.mu.Unlock()
	switch {
	case err != nil:
		s.complain(err)
		s.refuse(w, http.StatusBadRequest, "invalid_request")
	case deaf:
		s.refuse(w, http.StatusServiceUnavailable, "dependency_unavailable")
	default:
		s.reply(w, "concluded", map[string]any{"run_id": runID, "status": "completed", "completed_at": time.Now().UTC().Format(time.RFC3339Nano), "superseded": false, "regrets": []any{}})
	}
}

// end returns what the stub was told about the end of a run, how many notifications it accepted, and whether the origin
// had announced them.
func (s *stub) end(runID string) (told []string, heard int, finalAck bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	run := s.runs[runID]
	return slices.Clone(run.told), run.heard, run.finalAck
}

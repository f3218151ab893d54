package run_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/tenancy"
)

// TestService_Get_Bounds checks that whoever reads a run finds everything in it that its request had, so that another one can be bound alike.
// A new part of the request has to be in the run as well.
func TestService_Get_Bounds(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	const body = `{
		"input": {"type": "text", "text": "hello"},
		"context": {"locale": "en", "timezone": "UTC", "channel": "mail", "user_id": "ann", "session_id": "s1", "labels": {"team": "red"}, "metadata": {"ticket": 1}},
		"tooling": {"tool_allowlist": [], "tool_denymap": ["tool.a"], "require_approval": ["tool.b"]},
		"run_options": {"priority": "high", "timeout_ms": 1000, "max_steps": 3, "stream_events": false, "max_wait_ms": 2000, "max_parallel_calls": 2, "dry_run": false},
		"output_schema": {"type": "object"},
		"policy_context": {"data_classification": "confidential", "region": "usw2", "purpose": "test", "consent_tags": ["a"]}
	}`
	var req run.Request
	if err := json.Unmarshal([]byte(body), &req); err != nil {
		t.Fatal(err)
	}
	raw, err := json.Marshal(w.get(t.Context(), t, w.mustCreate(t, req).ID))
	if err != nil {
		t.Fatal(err)
	}
	var want, got map[string]any
	if err := errors.Join(json.Unmarshal([]byte(body), &want), json.Unmarshal(raw, &got)); err != nil {
		t.Fatal(err)
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[run.Request]()) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "-" || name == "idempotency_key" || name == "conversation" { // the run has its conversation_id
			continue
		}
		if want[name] == nil {
			t.Errorf("this test lacks %s", name)
		}
		if diff := cmp.Diff(want[name], got[name]); diff != "" {
			t.Errorf("%s of the request against that of the run: %s", name, diff)
		}
	}
}

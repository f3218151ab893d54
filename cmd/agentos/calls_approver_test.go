package main

import (
	"strings"
	"testing"
)

// TestCalls_separateApprover: the list shows that a second person is needed.
func TestCalls_separateApprover(t *testing.T) {
	node := map[string]string{"GET /v1/calls": `{"calls":[{"run_id":"run_a","needs":"approval","separate_approver":true}]}`}
	if out, voice, _ := told(t, node, "calls", "list"); !strings.Contains(out, "a second person") {
		t.Errorf("the list:\n%s%s", out, voice)
	}
}

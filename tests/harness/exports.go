package harness

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
)

// PutOpenExports replaces the grants of a peering, for tests that follow the work of any agent at the
// host. A grant without agents is for all agents, and one without a journal shows the full journal.
// grants is encoded as a JSON array. The test fails if the response has another status.
func (c *Client) PutOpenExports(tb testing.TB, status int, peeringID string, grants any) Answer {
	tb.Helper()
	path := "/v1/federation/peerings/" + peeringID + "/exports"

	a := c.Do(tb, http.MethodPut, path, openExports(tb, grants, `["*"]`))
	if a.Status == http.StatusBadRequest && strings.HasSuffix(a.Str("error.details.field"), ".agents") {
		a = c.Do(tb, http.MethodPut, path, openExports(tb, grants, "null")) // all agents, up to Preview 9
	}

	if a.Status != status {
		tb.Fatalf("PUT %s: status %d, want %d; body: %s", path, a.Status, status, tail(string(a.Body), 1000))
	}
	return a
}

// grantFields are the fields of a grant, by name.
type grantFields map[string]json.RawMessage

func openExports(tb testing.TB, grants any, allAgents string) map[string][]grantFields {
	tb.Helper()
	raw, err := json.Marshal(grants)
	if err != nil {
		tb.Fatal(err)
	}
	var exports []grantFields
	if err := json.Unmarshal(raw, &exports); err != nil {
		tb.Fatal(err)
	}

	for _, g := range exports {
		if g["agents"] == nil {
			g["agents"] = json.RawMessage(allAgents)
		}
		if g["journal"] == nil {
			g["journal"] = json.RawMessage(`"full"`)
		}
	}
	return map[string][]grantFields{"exports": exports}
}

package routeedit_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/routeedit"
)

// A put keeps a limit and the options for failures that it omits, so a restoring one must turn them off.
func TestRestoring(t *testing.T) {
	const former = `{"match":{},"targets":[{"organization":"globex"},{"local":true}],"lost_after_ms":0}`

	for current, want := range map[string]string{
		`{"targets":[{"organization":"globex"}]}`: former,
		`{"targets":[{"organization":"hooli","max_data_classification":"public"}],"on_failure":"avoid","sticky":"session"}`: `{"match":{},` +
			`"targets":[{"organization":"globex","max_data_classification":"restricted"},{"local":true}],"lost_after_ms":0,` +
			`"on_failure":"none","sticky":"principal"}`,
	} {
		var both [2]client.Route
		if err := json.Unmarshal([]byte("["+former+","+current+"]"), &both); err != nil {
			t.Fatal(err)
		}

		if got := encoded(routeedit.Restoring(&both[0], &both[1])); got != want {
			t.Errorf("after %s: got %s, want %s", current, got, want)
		}
	}
}

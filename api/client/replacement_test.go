package client_test

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/api/client"
)

func TestClient_FollowReplacements(t *testing.T) {
	const next = "run_next"
	failed := strings.Replace(stored(3, "run.failed"), `"n": 1.0`, `"error":{"details":{"replaced_by":"`+next+`"}}`, 1)
	again := strings.ReplaceAll(stored(1, "run.created")+stored(2, "run.completed"), runID, next)
	var asked, got []string
	c := mustClient(t, client.Options{}, streams(&asked, connection{text: failed}, connection{text: again}))
	for f, err := range c.FollowReplacements(t.Context(), runID, 2) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(f.Event.RunID, " ", f.Event.Sequence))
	}
	if diff := cmp.Diff([]string{runID + " 3", next + " 1", next + " 2"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestClient_LatestRun(t *testing.T) {
	replacedBy := map[string]string{"run_1": "run_2", "run_2": "run_3"}
	c := mustClient(t, client.Options{}, func(r *http.Request) (*http.Response, error) {
		id := path.Base(r.URL.Path)
		return reply(200, fmt.Sprintf(`{"run":{"run_id":%q,"replaced_by":%q}}`, id, replacedBy[id])), nil
	})
	if r, err := c.LatestRun(t.Context(), "run_1"); err != nil || r.ID != "run_3" {
		t.Errorf("got %+v, %v", r, err)
	}
}

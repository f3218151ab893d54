package console_test

import (
	"net/http/httptest"
	"regexp"
	"testing"

	"github.com/nexixai/agentos/web/console"
)

// The forms for a new budget preselect lower_cap.
func TestLowerCap_Preselected(t *testing.T) {
	checked := regexp.MustCompile(`lower_cap"[^>]* checked>`)

	c, err := console.New(console.Options{API: &answers{}, Seal: seal{"k"}, ClusterID: "clu_1", Operators: true})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(c)
	t.Cleanup(s.Close)

	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	for _, path := range []string{"/console/budgets/new", "/console/offers/new"} {
		if !checked.MatchString(b.page(s.URL + path)) {
			t.Errorf("%s: got lower_cap unchecked, want it preselected", path)
		}
	}
}

package console_test

import (
	"context"
	"net/http/httptest"
	"regexp"
	"testing"

	"github.com/nexixai/agentos/web/console"
)

// A form must not preselect an option that the cluster would refuse.
func TestLowerCap_Preselected(t *testing.T) {
	checked := regexp.MustCompile(`lower_cap"[^>]* checked>`)

	for _, want := range []bool{false, true} {
		c, err := console.New(console.Options{
			API: &answers{}, Seal: seal{"k"}, ClusterID: "clu_1", Operators: true,
			CanLowerCaps: func(context.Context) bool { return want },
		})
		if err != nil {
			t.Fatal(err)
		}
		s := httptest.NewServer(c)
		t.Cleanup(s.Close)

		b := newBrowser(t)
		b.signIn(s.URL, "aos_ann")
		for _, path := range []string{"/console/budgets/new", "/console/offers/new"} {
			if got := checked.MatchString(b.page(s.URL + path)); got != want {
				t.Errorf("%s: got lower_cap preselected: %v, want %v", path, got, want)
			}
		}
	}
}

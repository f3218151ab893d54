package run_test

import (
	"testing"

	"github.com/nexixai/agentos/agent/run"
)

func TestContext_HasLabel(t *testing.T) {
	c := run.Context{Labels: map[string]string{"sta\u0308dte": "k\u00f6ln", "team": "a"}}
	for _, l := range []struct {
		name, value string
		want        bool
	}{
		{"team", "a", true}, {"team", "b", false}, {"st\u00e4dte", "ko\u0308ln", true}, {"sta\u0308dte", "k\u00f6ln", true}, {"st\u00e4dte", "koln", false}, {"none", "", false},
	} {
		if got := c.HasLabel(l.name, l.value); got != l.want {
			t.Errorf("%+v: %v", l, got)
		}
	}
}

package client_test

import (
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// A partner's principal never gets the name of ours with the same id.
func TestRun_NameOf(t *testing.T) {
	for _, c := range []struct{ phase, by, want string }{
		{"", "admin", "Ann"},
		{"", "bob", "Bob"},
		{"", "bob@globex.example", ""},
		{"accepted", "bob@acme.example", "Bob"},
		{"accepted", "bob", ""},
		{"accepted", "admin", ""},
	} {
		r := client.Run{PrincipalID: "admin", PrincipalName: "Ann", ApproverNames: map[string]string{"bob": "Bob"}}
		r.Placement.Phase = c.phase

		if got := r.NameOf(c.by); got != c.want {
			t.Errorf("%s in the phase %q: got %q, want %q", c.by, c.phase, got, c.want)
		}
	}
}

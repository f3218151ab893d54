package person_test

import (
	"testing"

	"github.com/nexixai/agentos/api/client/person"
)

func TestLabel(t *testing.T) {
	for name, want := range map[string]string{
		"":                    "usr_a",
		"山田 花子":               "usr_a (山田 花子)",
		"Ann\u202e\u2069 Lee": "usr_a (Ann Lee)",
	} {
		if got := person.Label("usr_a", name); got != want {
			t.Errorf("Label(%q) = %q, want %q", name, got, want)
		}
	}
}

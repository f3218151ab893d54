package form_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/web/console/internal/form"
)

// Only what the form's user has edited replaces what somebody else has stored meanwhile.
func TestMerge(t *testing.T) {
	const globex, initech = `{"organization":"globex","weight":1}`, `{"organization":"initech","weight":1}`
	for _, c := range []struct{ name, began, edited, stored, want string }{
		{"other members", `{"a":1,"b":1}`, `{"a":2,"b":1}`, `{"a":1,"b":3}`, `{"a":2,"b":3}`},
		{"the same member", `{"a":1}`, `{"a":2}`, `{"a":3}`, `{"a":2}`},
		{"added and removed", `{"a":1,"b":1,"c":1}`, `{"b":1,"c":1,"d":1}`, `{"a":1,"c":1,"e":1}`, `{"c":1,"d":1,"e":1}`},
		{"other spacing", `{"a": [1, 2],"b":1}`, `{"a":[1,2],"b":2}`, `{"a":[3],"b":1}`, `{"a":[3],"b":2}`},
		{"a list of values", `{"a":["x"]}`, `{"a":["x","y"]}`, `{"a":["z"]}`, `{"a":["x","y"]}`},
		{
			"items in another order", `{"t":[` + globex + `,` + initech + `]}`,
			`{"t":[{"organization":"globex","weight":5},` + initech + `]}`,
			`{"t":[` + initech + `,{"organization":"globex","weight":1,"terms":{"per_run_usd":3}}]}`,
			`{"t":[{"organization":"globex","weight":5,"terms":{"per_run_usd":3}},` + initech + `]}`,
		},
		{
			"a removed item", `{"t":[` + globex + `,` + initech + `]}`, `{"t":[{"organization":"globex","weight":5},` + initech + `]}`,
			`{"t":[` + globex + `]}`, `{"t":[{"organization":"globex","weight":5}]}`,
		},
	} {
		got := form.Merge(form.Fingerprint(json.RawMessage(c.began)), json.RawMessage(c.edited), json.RawMessage(c.stored))
		if string(got) != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

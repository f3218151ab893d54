package eligibility_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/peer/eligibility"
)

func serving(s *eligibility.Setup) func() []eligibility.Member {
	return func() []eligibility.Member {
		return []eligibility.Member{
			{StackID: "stk_b", Setup: s, Serving: s != nil},
			{StackID: "stk_c", Setup: s, Serving: s != nil},
		}
	}
}

func exclusion(own, other *eligibility.Setup) string {
	var j eligibility.Judge
	j.Review(*own, serving(other))
	return j.Current().Exclusion
}

// TestJudge checks that a member yields only to a better one, so that two never exclude each other.
func TestJudge(t *testing.T) {
	t.Parallel()
	a, b := []string{"a"}, []string{"b"}
	setups := map[string]*eligibility.Setup{
		"good":       {SealKey: eligibility.KeyMatches, Usable: a, Local: a},
		"no key":     {SealKey: eligibility.KeyMissing, Usable: a, Local: a},
		"other key":  {SealKey: eligibility.KeyDiffers, Usable: a},
		"demo":       {SealKey: eligibility.KeyMatches, WrongMode: "demo", Usable: a, Local: a},
		"lacks a":    {SealKey: eligibility.KeyMatches, Usable: b, Unusable: a},
		"lacks b":    {SealKey: eligibility.KeyMatches, Usable: a, Unusable: b},
		"no backend": {SealKey: eligibility.KeyMatches},
	}

	for _, c := range []struct{ own, other, want string }{
		{"no key", "good", "has no seal key"},
		{"no key", "silent", "has no seal key"},
		{"other key", "no backend", "different seal key"},
		{"demo", "no backend", "demo mode"},
		{"lacks a", "good", "credentials of the model backend a"},
		{"no backend", "good", "has no model backend"},
		{"no key", "other key", ""},
		{"lacks a", "silent", ""},
	} {
		got := exclusion(setups[c.own], setups[c.other])
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s beside %s: got %q, want %q", c.own, c.other, got, c.want)
		}
	}

	for first, x := range setups {
		for second, y := range setups {
			if exclusion(x, y) != "" && exclusion(y, x) != "" {
				t.Errorf("%s beside %s: got both excluded, want one to serve", first, second)
			}
		}
	}
}

// TestJudge_LostKey checks that a cluster without its key survives the failure of a member.
func TestJudge_LostKey(t *testing.T) {
	t.Parallel()
	keyless := eligibility.Setup{SealKey: eligibility.KeyMissing}

	var j eligibility.Judge
	j.Review(keyless, serving(&keyless))
	j.Review(keyless, serving(nil))

	if got := j.Current().Exclusion; got != "" {
		t.Errorf("got %q, want no exclusion", got)
	}
}

// TestWarnings checks that a backend in only one member's settings is reported.
func TestWarnings(t *testing.T) {
	t.Parallel()
	with := &eligibility.Setup{SealKey: eligibility.KeyMatches, Usable: []string{"a", "b"}, Local: []string{"b"}}
	without := &eligibility.Setup{SealKey: eligibility.KeyMatches, Usable: []string{"a"}}

	got := eligibility.Warnings([]eligibility.Member{{StackID: "stk_a", Setup: with}, {StackID: "stk_b", Setup: without}})

	const want = "stk_b can't use the model backend b"
	if len(got) != 1 || !strings.Contains(got[0], want) {
		t.Errorf("got %q, want only %q", got, want)
	}
}

// TestJudge_BackendMajority checks that a missing backend excludes a member only in favour of a majority.
func TestJudge_BackendMajority(t *testing.T) {
	t.Parallel()
	x := []string{"x"}
	complete := &eligibility.Setup{SealKey: eligibility.KeyMatches, Usable: x, Local: x}
	has, drained := eligibility.Member{Setup: complete, Serving: true}, eligibility.Member{Setup: complete}

	for _, unusable := range [][]string{x, nil} {
		own := eligibility.Setup{SealKey: eligibility.KeyMatches, Unusable: unusable}
		lacks := eligibility.Member{Setup: &own, Serving: true}

		for name, c := range map[string]struct {
			others []eligibility.Member
			want   bool
		}{
			"one of two":     {[]eligibility.Member{has}, false},
			"one of three":   {[]eligibility.Member{has, lacks}, false},
			"one is drained": {[]eligibility.Member{has, drained}, false},
			"one is silent":  {[]eligibility.Member{has, {}}, false},
			"two of four":    {[]eligibility.Member{has, has, lacks}, false},
			"two of three":   {[]eligibility.Member{has, has}, true},
		} {
			var j eligibility.Judge
			j.Review(own, func() []eligibility.Member { return c.others })

			if got := j.Current().Excluded(); got != c.want {
				t.Errorf("%s, unusable %q: got excluded %t, want %t", name, unusable, got, c.want)
			}
		}
	}
}

// TestWarnings_NobodyServes drains the only member that has the seal key.
func TestWarnings_NobodyServes(t *testing.T) {
	t.Parallel()
	holder := &eligibility.Setup{SealKey: eligibility.KeyMatches}
	keyless := &eligibility.Setup{SealKey: eligibility.KeyMissing, Exclusion: "No key."}

	for _, drained := range []bool{false, true} {
		got := eligibility.Warnings([]eligibility.Member{{Setup: holder, Serving: !drained}, {Setup: keyless}})

		if warned := strings.Contains(strings.Join(got, " "), "No member takes runs"); warned != drained {
			t.Errorf("got %q, want a warning: %t", got, drained)
		}
	}
}

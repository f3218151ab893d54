package policy_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/model/policy"
)

// Numbers that measure something are never personal, however many digits they have. Of 16 random digits, one in ten passes the checksum of
// a card.
//
// Requirements: B4.
func TestRules_Measurements(t *testing.T) {
	t.Parallel()
	chance := rand.New(rand.NewPCG(1, 2))
	rules := MustCompile(t, policy.Default())
	when := time.Date(2026, 1, 2, 3, 4, 5, 678901234, time.UTC)
	for name, make := range map[string]func() string{
		"floats":      func() string { return strconv.FormatFloat(chance.NormFloat64()*1000, 'g', -1, 64) },
		"coordinates": func() string { return fmt.Sprintf("%+.7f, %.6f", chance.Float64()*180-90, chance.Float64()*360-180) },
		"integers":    func() string { return fmt.Sprintf(`{"n": %d, "list": [%d]}`, chance.Uint64(), chance.Int64N(1e16)) },
		"times": func() string {
			at := when.Add(time.Duration(chance.Int64N(3e17)))
			return fmt.Sprintf("%s %d %s", at.Format(time.RFC3339Nano), at.UnixMicro(), at.Format(time.DateTime))
		},
		"hashes": func() string {
			return fmt.Sprintf("%016x %x-%04x", chance.Uint64(), chance.Uint32(), chance.Uint32N(1<<16))
		},
		"versions": func() string {
			return fmt.Sprintf("v%d.%d.%d-rc.%d", chance.IntN(20), chance.IntN(20), chance.IntN(2000), chance.IntN(9))
		},
	} {
		for range 2000 {
			text := make()
			for _, form := range []string{"%s", "x = %s;", "a,%s,b\n", "It is %s."} {
				form = strings.Replace(form, "%s", text, 1)
				if got, _ := whole(t, rules, form); got != form {
					t.Errorf("%s: %q became %q", name, form, got)
				}
			}
		}
	}
}

func TestRules_ScaledImages(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Default())
	const images = "logo@2x.png img/a@3x.JPG b@2x-dark.webp c@2x.3fa9.png "
	in, want := images+"ann@2x.com", images+"[REDACTED:email]"
	if got, _ := whole(t, rules, in); got != want || stream(t, rules, chunks(in, 1)) != want {
		t.Errorf("got %q, and streamed %q", got, stream(t, rules, chunks(in, 1)))
	}
}

// The markers of a diff are no local part, but an address behind them is still personal data.
func TestRules_DecoratorsInDiffs(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Default())

	const diff = "+@app.route('/')\n-@unittest.skipUnless(True, 'x')\n++@pytest.mark.slow\n +@app.get\n-+@app.post\n" +
		`"x\n+@app.route('/')\n-@app.route"` + "\n"
	in := diff + "+ann@firm.de"
	got, _ := whole(t, rules, in)

	if !strings.HasPrefix(got, diff) || !strings.HasSuffix(got, "[REDACTED:email]") {
		t.Errorf("got %q, want %q and a redacted address", got, diff)
	}
	if streamed := stream(t, rules, chunks(in, 1)); streamed != got {
		t.Errorf("streamed: got %q, want %q", streamed, got)
	}
}

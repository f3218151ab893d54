package receipt_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/peer/receipt"
)

// TestDecodeLine_NamesMember misspells a line as another implementation might.
func TestDecodeLine_NamesMember(t *testing.T) {
	hash := `"` + strings.Repeat("a", 64) + `"`
	line := `{"run_id":"r","attempt":1,"origin_tenant":"a","executor_tenant":"b","agent_id":"c","status":"failed",` +
		`"started_at":"2026-11-25T04:19:53Z","completed_at":"2026-11-25T04:19:53.85Z","input_tokens":1,"output_tokens":2,` +
		`"amount":"0","input_sha256":` + hash + `,"output_sha256":` + hash + `,"events_sha256":` + hash + `}`
	for _, c := range []struct{ from, to, want string }{
		{".85Z", ".850Z", `completed_at must be spelled like "2026-11-25T04:19:53.85Z"`},
		{`"0"`, `0`, `amount must be spelled like "0"`},
		{`"attempt":1,`, "", "attempt must come before origin_tenant"},
		{`"amount"`, `"tip":1,"amount"`, `"tip" is unknown`},
		{`,"events_sha256":` + hash, "", "events_sha256 is missing"},
		{"aaaa", "AAAA", "input_sha256"},
		{",", ", ", "white space"},
	} {
		if _, err := receipt.DecodeLine(strings.Replace(line, c.from, c.to, 1)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s for %s: got %v, want %q", c.to, c.from, err, c.want)
		}
	}
}

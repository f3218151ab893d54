package runs

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// TestDetail_summary: a summary is recognisable in a run's journal.
func TestDetail_summary(t *testing.T) {
	if line := detail("model.requested", []byte(`{"model_ref":"m","purpose":"summary"}`)); !strings.Contains(line, "summarise") {
		t.Errorf("the event is shown as %q", line)
	}
}

// Formatting an event doesn't panic on a terminal that is narrower than any text.
func TestEventLine_narrow(*testing.T) {
	for columns := range 31 {
		_ = eventLine(&client.Event{Type: "agentos.run.failed", Payload: []byte(`{"error":{"code":"timeout","message":"a,b,c,d"}}`)}, columns)
	}
}

// An event of an earlier release doesn't say whether the run was redacted, so its line must not either.
func TestDetail_redaction(t *testing.T) {
	for field, want := range map[string]string{
		``:                       "to n of globex",
		`,"redacted_by":""`:      "to n of globex, unredacted",
		`,"redacted_by":"pol_a"`: "to n of globex, redacted by pol_a",
	} {
		if got := detail("run.forwarded", []byte(`{"stack_id":"n","organization":"globex"`+field+`}`)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The time of an event is printed in UTC, as the filters of lists read it, and says so.
func TestEventLine_zone(t *testing.T) {
	at := time.Date(2027, 1, 2, 2, 0, 0, 0, time.FixedZone("New York", -5*60*60))
	if got := eventLine(&client.Event{Type: "agentos.run.created", Time: at}, 0); !strings.HasPrefix(got, "07:00:00.000Z ") {
		t.Errorf("got %q, want it to begin with 07:00:00.000Z", got)
	}
}

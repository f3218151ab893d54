package runs

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/person"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// nameTimeout limits how long looking up a name delays a line of the journal.
const nameTimeout = time.Second

// withName returns a decision or an answer with the person's name beside the id in "by". Journals have
// no names, so it asks for the run. It returns e itself for other events, and if no name is known.
func withName(ctx context.Context, c *cli.Conn, runID string, e *client.Event) *client.Event {
	if e.Type != "agentos.tool.call.decided" && e.Type != "agentos.tool.call.answered" {
		return e
	}

	var fields map[string]json.RawMessage
	var by string
	if json.Unmarshal(e.Payload, &fields) != nil || json.Unmarshal(fields["by"], &by) != nil {
		return e
	}

	ctx, cancel := context.WithTimeout(ctx, nameTimeout)
	defer cancel()

	r, err := c.Concurrent(new(client.Answer)).GetRun(ctx, runID)
	if err != nil || r.NameOf(by) == "" {
		return e
	}

	named := *e
	fields["by"], _ = json.Marshal(person.Label(by, r.NameOf(by))) // strings always encode
	named.Payload, _ = json.Marshal(fields)                        // so does what was just decoded
	return &named
}

package peers

import (
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// failoverRows describes a route's options for failing targets and affinity, if it has any.
func failoverRows(t *cli.Table, route *client.Route) {
	if route.OnFailure != "" {
		t.Row("on failure", onFailure(route.OnFailure))
	}
	if ms := route.SlowAfterMS; ms != nil && *ms > 0 {
		t.Row("slow after", (time.Duration(*ms) * time.Millisecond).String())
	}
	if route.Sticky != "" {
		t.Row("sticky", route.Sticky)
	}
}

// onFailure says what happens when a target fails runs.
func onFailure(setting string) string {
	switch setting {
	case "avoid":
		return "avoid the target"
	case "replace":
		return "avoid the target, and replace the run, which may then execute twice"
	}
	return setting
}

// explainedFailoverRows says how runs like the explained one are split, and that it would be replaced.
func explainedFailoverRows(t *cli.Table, e *client.RouteExplanation) {
	if e.OnLost != "" {
		t.Row("on lost", onLost(e.OnLost))
	}
	if e.OnFailure != "" {
		t.Row("on failure", onFailure(e.OnFailure))
	}

	var shares []string
	for _, s := range e.Shares {
		shares = append(shares, fmt.Sprintf("%s %.3g%%", s.Target, 100*s.Share))
	}
	if len(shares) > 0 {
		t.Row("shares", strings.Join(shares, ", ")+"; each such run is drawn by its own id")
	}
}

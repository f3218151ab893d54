package apply

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/approval"
)

// The put of an MCP server or of an outside agent asks it for its present tools or card. Those of the
// export were reviewed, and are no part of the definition.

// discovered is what a node has learned from a tool's server.
type discovered struct {
	Offers []agent.Offer `json:"offers"`
	Card   *agent.Card   `json:"card"`
}

func (d *Definition) hasServer() bool {
	kind := d.exported.text("kind")
	return d.Noun == nounTool && slices.Contains([]string{tool.KindMCP, tool.KindA2A}, kind)
}

// noteServerChanges warns of each tool of a server that was added, removed or changed since the export.
func (d *Definition) noteServerChanges(stored members) {
	if !d.hasServer() {
		return
	}

	before := decoded[discovered](d.exported.encode())
	after := decoded[discovered](stored.encode())
	if changes := offerChanges(before.Offers, after.Offers); changes != "" {
		d.step.note("The server's tools differ from the export's: " + changes + ".")
	}
	if before.Card == nil || after.Card == nil {
		return
	}

	if before.Card.Security == "" { // an old card has no digest to compare
		after.Card.Security = ""
	}
	if !reflect.DeepEqual(before.Card, after.Card) {
		d.step.note("The agent's card differs from the export's.")
	}
}

// offerChanges names the differences between two lists of tools, or returns "".
func offerChanges(before, after []agent.Offer) string {
	remaining := make(map[string]agent.Offer)
	for _, o := range before {
		remaining[o.Name] = o
	}

	var added, changed []string
	for _, o := range after {
		former, known := remaining[o.Name]
		delete(remaining, o.Name)

		otherSchema := former.InputSchema != nil && !approval.SameInput(former.InputSchema, o.InputSchema)
		switch {
		case !known:
			added = append(added, o.Name)
		case former.Description != o.Description, otherSchema:
			changed = append(changed, o.Name)
		}
	}

	var parts []string
	describe := func(what string, names []string) {
		if len(names) > 0 {
			parts = append(parts, what+" "+strings.Join(names, ", "))
		}
	}
	describe("added", added)
	describe("removed", slices.Sorted(maps.Keys(remaining)))
	describe("changed", changed)
	return strings.Join(parts, "; ")
}

// checkEqualServers compares the servers that aren't written, since an interrupted import may have put
// them. It gets each one, because a list omits the schemas.
func (im *Import) checkEqualServers(ctx context.Context) error {
	latest := im.s.c.With(client.Call{Consistency: client.Linearizable})

	for _, d := range im.definitions {
		if d.Outcome != Equal || !d.hasServer() {
			continue
		}

		var answer *client.Answer
		err := im.s.c.Persist(ctx, func() (err error) {
			answer, err = latest.Do(ctx, client.Request{Method: http.MethodGet, Path: d.object.path()})
			return err
		})
		if err != nil {
			return im.s.a.Annotate(d.object.name.String(), err)
		}

		if m := parseMembers(answer.Body).find(d.Noun); m != nil {
			d.noteServerChanges(parseMembers(m.value))
		}
	}
	return nil
}

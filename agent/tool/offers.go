package tool

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mcp"
)

// Limits on the definitions that are stored of a server.
const (
	MaxOffers      = 128
	MaxOffersSize  = 256 << 10
	maxLeftOutSize = 128 << 10
	maxOfferText   = 4 << 10
	maxNameOfModel = 64 // the model vendors' limit
)

// restKind is implemented by package rest, which imports this one.
type restKind interface {
	Operations(t *agent.Tool) []mcp.Tool
	CheckArguments(t *agent.Tool, input json.RawMessage) error
}

// Offers asks a server for its tools, and divides them into those that can be used here and the others.
func (s *Set) Offers(ctx context.Context, t *agent.Tool) ([]agent.Offer, []agent.LeftOut, error) {
	if kind, ok := s.kinds[t.Kind].(restKind); ok { // the tenant has written these, and can correct them
		offers, left := s.divide(t.ID, kind.Operations(t), nil)
		if len(left) > 0 {
			reason, _, _ := strings.Cut(left[0].Reason, "; tools listed in") // the priority doesn't help here
			return nil, nil, fault.Invalid("tool.config.operations", "The operation %q is invalid: %s.",
				left[0].Name, strings.TrimSuffix(reason, "."))
		}
		return offers, nil, nil
	}
	kind, ok := s.kinds[t.Kind].(*Server)
	if !ok {
		return nil, nil, nil
	}
	tools, err := kind.list(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	offers, left := s.divide(t.ID, tools, t.NamedTools())
	return offers, left, nil
}

// divide turns the definitions of a server into those that are stored, in the server's order. If not
// all fit, those whose names are in wanted, which is sorted, take precedence.
func (s *Set) divide(serverID string, tools []mcp.Tool, wanted []string) (offers []agent.Offer, left []agent.LeftOut) {
	names := map[string]string{agent.ToolName(serverID): "the server itself"}
	full := fmt.Sprintf("the server exceeds the limit of %d tools or %d bytes of definitions; tools listed in "+
		"config.tools have priority",
		MaxOffers, MaxOffersSize)
	isWanted := func(i int) bool { _, found := slices.BinarySearch(wanted, tools[i].Name); return found }
	all, reasons := make([]agent.Offer, len(tools)), make([]string, len(tools))
	count, size := 0, 0
	for _, first := range []bool{true, false} {
		for i := range tools {
			if isWanted(i) != first {
				continue
			}
			o := offerOf(serverID, &tools[i])
			own := len(o.Name) + len(o.Description) + len(o.InputSchema)
			if reasons[i] = s.unfit(&o, names); reasons[i] == "" && (count == MaxOffers || size+own > MaxOffersSize) {
				reasons[i] = full
			}
			if reasons[i] == "" {
				names[agent.ToolName(o.ToolID)] = o.Name
				all[i], count, size = o, count+1, size+own
			}
		}
	}
	room, unlisted := maxLeftOutSize, 0
	for i, why := range reasons {
		name, _ := CutText(tools[i].Name, 200)
		switch {
		case why == "":
			offers = append(offers, all[i])
		case room > 0 || isWanted(i) && room > -maxLeftOutSize:
			left, room = append(left, agent.LeftOut{Name: name, Reason: why}), room-len(name)-len(why)
		default:
			unlisted++
		}
	}
	if unlisted > 0 {
		left = append(left, agent.LeftOut{Name: "…", Reason: fmt.Sprintf("%d more tools are omitted", unlisted)})
	}
	return offers, left
}

func offerOf(serverID string, t *mcp.Tool) agent.Offer {
	text, cut := CutText(t.Description, maxOfferText)
	if cut {
		text += "…"
	}
	o := agent.Offer{ToolID: serverID + "." + t.Name, Name: t.Name, Description: strings.ToValidUTF8(text, "\uFFFD"), InputSchema: t.InputSchema}
	if trivial(o.InputSchema) {
		o.InputSchema = json.RawMessage(`{"type":"object"}`)
	}
	return o
}

// unfit returns why a tool of a server can't be used here, or "". names has the names by which models know those that can.
func (s *Set) unfit(o *agent.Offer, names map[string]string) string {
	name := agent.ToolName(o.ToolID)
	switch {
	case !id.ValidTool(o.ToolID):
		return "its name is not valid in a tool id, which must contain only letters, digits, '.', '_' and '-'"
	case len(name) > maxNameOfModel:
		return fmt.Sprintf("its function name %s is longer than %d characters", name, maxNameOfModel)
	case names[name] != "":
		return fmt.Sprintf("its function name %s is already used by %s", name, names[name])
	}
	if _, err := s.schemas.of(o.InputSchema); err != nil {
		return fault.Of(err).Message
	}
	return ""
}

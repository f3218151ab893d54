package openai

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// withSystem returns req with its system messages in the form that a model takes. Later ones keep
// their places, if necessary as messages of the user: moving them would void the prompt cache.
func (d *dialect) withSystem(name string, req *model.ChatRequest, f form) *model.ChatRequest {
	leading, oneSystem := turns.LeadingSystem(req.Messages), d.oneSystem || f.oneSystem
	// The models of an unknown server may have such a template too.
	join := leading > 1 && (oneSystem || d.name == Compatible && !isClaude(name) && !ownModel.MatchString(name))
	asUser := (oneSystem || d.hoistsSystem || isClaude(name)) &&
		slices.ContainsFunc(req.Messages[leading:], func(m model.Message) bool { return m.Role == "system" })
	if !join && !asUser && !f.alternate {
		return req
	}
	list := make([]model.Message, 0, len(req.Messages))
	var late []model.Message // they wait for the results of tools, which have to follow their calls
	for i, m := range req.Messages {
		if asUser && i >= leading && m.Role == "system" {
			m.Role = "user"
			late = append(late, m)
		} else {
			list = append(list, m)
		}
		if i+1 == len(req.Messages) || req.Messages[i+1].Role != "tool" && req.Messages[i+1].Role != "system" {
			list, late = append(list, late...), nil
		}
	}
	adapted := *req
	adapted.Messages = list[:0]
	for len(list) > 0 {
		n, role := 1, list[0].Role
		if join && len(adapted.Messages) == 0 || f.alternate && role == "user" {
			for n < len(list) && list[n].Role == role {
				n++
			}
		}
		adapted.Messages, list = append(adapted.Messages, joinedMessage(list[:n])), list[n:]
	}
	return &adapted
}

// joinedMessage returns one message with the texts, files and cache marks of several of one role.
func joinedMessage(list []model.Message) model.Message {
	if len(list) == 1 {
		return list[0]
	}
	joined, texts := model.Message{Role: list[0].Role}, make([]string, len(list))
	for i, m := range list {
		texts[i], joined.Files, joined.Cache = m.Content, append(joined.Files, m.Files...), append(joined.Cache, m.Cache...)
	}
	joined.Content = strings.Join(texts, "\n\n")
	return joined
}

// withInstruction returns req with a further paragraph in its first system message.
func withInstruction(req *model.ChatRequest, text string) *model.ChatRequest {
	adapted := *req
	if turns.LeadingSystem(req.Messages) == 0 {
		adapted.Messages = slices.Concat([]model.Message{{Role: "system", Content: text}}, req.Messages)
		return &adapted
	}
	adapted.Messages = slices.Clone(req.Messages)
	adapted.Messages[0].Content += "\n\n" + text
	return &adapted
}

// refusesSystem reports whether a refusal is about the number or the position of system messages.
func refusesSystem(said refused) bool {
	return said.any([]string{"system message", "system prompt", "system role", "role 'system'", "roles must alternate"}) &&
		said.any([]string{"beginning", "first", "only", "multiple", "more than one", "after", "alternate"})
}

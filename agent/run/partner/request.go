package partner

import (
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/tenancy"
)

// Request returns a request with those members of asked that a partner may set. Its input shares no
// message, call, tool or parameter with asked, so the further rules may change them.
func Request(asked *run.Request) run.Request {
	c, t, o := &asked.Context, &asked.Tooling, &asked.Options
	req := run.Request{
		Input: input(&asked.Input),
		Context: run.Context{
			Locale: c.Locale, Timezone: c.Timezone, Channel: c.Channel, UserID: c.UserID, SessionID: c.SessionID,
			Labels: c.Labels, Metadata: c.Metadata,
		},
		Tooling: run.Tooling{Allowlist: t.Allowlist, Denymap: t.Denymap, RequireApproval: t.RequireApproval, ApproveAll: t.ApproveAll},
		Options: run.RunOptions{
			Priority: o.Priority, TimeoutMS: o.TimeoutMS, MaxSteps: o.MaxSteps, StreamEvents: o.StreamEvents, MaxWaitMS: o.MaxWaitMS,
			MaxParallelCalls: o.MaxParallelCalls, MaxHops: o.MaxHops, MaxCostUSD: o.MaxCostUSD, MaxTokens: o.MaxTokens,
		},
		IdempotencyKey: asked.IdempotencyKey, OutputSchema: asked.OutputSchema, Given: asked.Given,
	}
	if p := asked.PolicyContext; p != nil { // it can only tighten the token's
		req.PolicyContext = &tenancy.PolicyContext{
			DataClassification: p.DataClassification, Region: p.Region, Purpose: p.Purpose, ConsentTags: p.ConsentTags,
		}
	}
	return req
}

func input(asked *run.Input) run.Input {
	in := run.Input{
		Type: asked.Type, Text: asked.Text, Messages: each(asked.Messages, message), ToolChoice: asked.ToolChoice,
		Tools: each(asked.Tools, func(t run.ClientTool) run.ClientTool {
			return run.ClientTool{Name: t.Name, Description: t.Description, InputSchema: t.InputSchema, Strict: t.Strict}
		}),
	}
	if p := asked.Parameters; p != nil {
		in.Parameters = &run.Parameters{
			Temperature: p.Temperature, TopP: p.TopP, MaxOutputTokens: p.MaxOutputTokens, Stop: p.Stop, Seed: p.Seed,
			ReasoningEffort: p.ReasoningEffort, ParallelToolCalls: p.ParallelToolCalls,
		}
	}
	return in
}

func message(m run.InputMessage) run.InputMessage {
	return run.InputMessage{
		Role: m.Role, ToolCallID: m.ToolCallID,
		Content: each(m.Content, func(p run.Part) run.Part { return run.Part{Type: p.Type, Text: p.Text, FileID: p.FileID} }),
		ToolCalls: each(m.ToolCalls, func(c payload.ClientCall) payload.ClientCall {
			return payload.ClientCall{ID: c.ID, Name: c.Name, Arguments: c.Arguments}
		}),
	}
}

// each builds a list anew. A nil list stays nil, so that a request keeps its hash.
func each[T any](asked []T, build func(T) T) []T {
	if asked == nil {
		return nil
	}
	built := make([]T, len(asked))
	for i := range asked {
		built[i] = build(asked[i])
	}
	return built
}

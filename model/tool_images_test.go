package model_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/policy"
)

// textOnly is a provider whose model is known to take no images.
type textOnly struct{ *fake }

func (p textOnly) Models(ctx context.Context) ([]model.Info, error) {
	list, err := p.fake.Models(ctx)
	list[0].UnsupportedInputs = []string{model.InputImage}
	return list, err
}

// noFiles is a policy that refuses images and PDFs.
type noFiles struct{ model.Policy }

type noFilesRules struct{ model.Rules }

func (p noFiles) Rules(ctx context.Context, tenantID, policyID string) (model.Rules, error) {
	rules, err := p.Policy.Rules(ctx, tenantID, policyID)
	return noFilesRules{rules}, err
}

func (noFilesRules) Files() (model.PolicyOutcome, error) {
	return model.PolicyOutcome{}, fault.New(fault.PolicyBlocked, "No files.")
}

// screenshots returns a run's messages with steps of two calls, the first of which returns an image.
func screenshots(steps int) []model.Message {
	messages := []model.Message{{Role: "user", Content: "Look."}}
	for i := range steps {
		a, b := fmt.Sprint("a", i), fmt.Sprint("b", i)
		calls := []model.ToolCall{{ID: a, Name: "shot", Arguments: []byte("{}")}, {ID: b, Name: "note", Arguments: []byte("{}")}}
		image := model.File{ID: "png", MediaType: "image/png", Bytes: 3, FromTool: true}
		messages = append(messages, model.Message{Role: "assistant", ToolCalls: calls},
			model.Message{Role: "tool", ToolCallID: a, Name: "shot", Content: "an image", Files: []model.File{image}},
			model.Message{Role: "tool", ToolCallID: b, Name: "note", Content: "ok"})
	}
	return messages
}

// The images of tools follow their step's results. Where a model can't have them, the call succeeds without them.
func TestGateway_toolImages(t *testing.T) {
	t.Parallel()
	const with, without = "uattI", "uatt" // the roles of the messages; I is the user's, with an image
	for name, c := range map[string]struct {
		steps             int
		refusal           error
		textOnly, noFiles bool
		want              string
	}{
		"taken":            {steps: 1, want: with},
		"refused":          {steps: 1, refusal: fault.New(fault.InvalidRequest, "No."), want: with + " " + without},
		"server error":     {steps: 1, refusal: fault.New(fault.Unavailable, "image input is not supported"), want: with + " " + without},
		"text-only model":  {steps: 1, textOnly: true, want: without},
		"policy":           {steps: 1, noFiles: true, want: without},
		"as many as fit":   {steps: 8, want: "u" + strings.Repeat("attI", 8)},
		"oldest in blocks": {steps: 9, want: "u" + strings.Repeat("att", 4) + strings.Repeat("attI", 5)},
	} {
		t.Run(name, func(t *testing.T) {
			var requests []string
			far := &fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
				roles := ""
				for _, m := range req.Messages {
					if len(m.Files) == 0 {
						roles += m.Role[:1]
					} else if m.Role == "user" && string(m.Files[0].Data) == "png" {
						roles += "I"
					}
				}
				if requests = append(requests, roles); c.refusal != nil && strings.Contains(roles, "I") {
					return nil, c.refusal
				}
				return &model.ChatResponse{Message: model.Message{Role: "assistant", Content: "ok"}, FinishReason: "stop"}, nil
			}}
			o := model.Options{Providers: []model.Provider{far}, Files: shelf{"png": {Data: []byte("png")}}}
			if c.textOnly {
				o.Providers[0] = textOnly{far}
			}
			if c.noFiles {
				o.Policy = noFiles{policy.New(policy.Options{})}
			}
			caller := modeltest.Caller()
			caller.RunID = "run_1"
			_, err := modeltest.MustGateway(t, o).Chat(t.Context(), caller, &model.ChatRequest{ModelRef: "far/m", Messages: screenshots(c.steps)}, nil)
			if got := strings.Join(requests, " "); err != nil || got != c.want {
				t.Errorf("the model got %q, want %q; %v", got, c.want, err)
			}
		})
	}
}

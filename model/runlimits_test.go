package model_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
)

// A run's limits bound an answer of unknown length, and the tenant's budget reserves only a usual one.
//
// Requirements: B6.
func TestGateway_RunLimits(t *testing.T) {
	t.Parallel()
	const input = 8
	exceeded := errors.New("exceeded")
	var asked *int64
	far := &fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
		asked = req.MaxOutputTokens
		return &model.ChatResponse{Message: model.Message{Content: "x"}}, nil
	}}
	g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far}})
	for name, c := range map[string]struct{ left, free, share, want int64 }{
		"alone":                      {50_000, 50_000, 50_000, 50_000},
		"little is left":             {1000, 1000, 1000, 1000},
		"its share":                  {160_000, 160_000, 10_000, 10_000},
		"a usual answer":             {16_000, 16_000, 1000, 4096 + input},
		"what is free":               {16_000, 2000, 1000, 2000},
		"it waits for half of share": {16_000, 0, 1008, 500 + input},
		"no room for an answer":      {200, 200, 200, 0},
	} {
		caller, req := modeltest.Caller(), modeltest.Say("a b")
		req.ModelRef = "far/m"
		caller.Limits = &model.RunLimits{Allowances: []model.Allowance{{
			Left: c.left, Free: c.free, Share: c.share, Exceeded: exceeded, Measure: func(u model.Usage) int64 { return u.TotalTokens },
		}}}
		call, err := g.Prepare(t.Context(), caller, req)
		if err != nil || c.want == 0 {
			if !errors.Is(err, exceeded) || c.want != 0 {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if r := call.Reservation(); r.MaxTokens != c.want || r.Tokens != min(c.want, 4096+input) || r.MaxCostNUSD < r.CostNUSD {
			t.Errorf("%s: reserved %+v, want at most %d tokens", name, r, c.want)
		}
		if _, err := call.Do(t.Context(), nil); err != nil || deref(asked) != c.want-input {
			t.Errorf("%s: the backend was bounded to %v: %v", name, deref(asked), err)
		}
	}
}

// A model of unknown size that thinks for as long as it may stays within the run's limit, and one that
// rejects the limit in unknown words still answers.
//
// Requirements: B6.
func TestGateway_HiddenReasoning(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		run, maximum int64
		invalid      bool
		limits       []int64
	}{
		"the limit binds":        {run: 20_008, maximum: 128_000, limits: []int64{20_000}},
		"it exceeds the maximum": {run: 20_008, maximum: 8192, limits: []int64{20_000, 0}},
		"it can't bind":          {run: 1e6, maximum: 128_000, limits: []int64{0}},
		"an invalid request":     {run: 20_008, maximum: 128_000, invalid: true, limits: []int64{20_000, 0}},
	} {
		var limits []int64
		far := &fake{name: "far"}
		far.chat = func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
			sent := *cmp.Or(req.MaxOutputTokens, new(int64))
			limits = append(limits, sent)
			if sent > c.maximum || c.invalid {
				return nil, fault.BackendRejected("far", "Out of range.")
			}

			usage := &model.Usage{InputTokens: 8, OutputTokens: cmp.Or(sent, c.maximum)}
			return &model.ChatResponse{Message: model.Message{Content: "x"}, FinishReason: "length", Usage: usage}, nil
		}
		g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far}})

		call, err := g.Prepare(t.Context(), limitedRun(c.run), farGreeting())
		if err != nil {
			t.Fatal(err)
		}
		got, err := call.Do(t.Context(), nil)

		if (err != nil) != c.invalid || !slices.Equal(limits, c.limits) {
			t.Errorf("%s: got %v after the limits %v, want %v and a failure: %v", name, err, limits, c.limits, c.invalid)
		}
		if most := min(c.run, call.Reservation().MaxTokens); got.Usage.TotalTokens > most {
			t.Errorf("%s: got %d tokens, want at most %d", name, got.Usage.TotalTokens, most)
		}
	}
}

// A run's limit covers the words that the backend gets, which differ where the history has a note.
//
// Requirements: B6.
func TestGateway_RunLimitsWithNotes(t *testing.T) {
	t.Parallel()
	var asked []int64
	far := &fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
		asked = append(asked, *req.MaxOutputTokens)
		return &model.ChatResponse{Message: model.Message{Content: "x"}}, nil
	}}
	g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far}})

	history := []model.Message{{Role: "user", Content: "a"}, model.FailedBecause("No model."), {Role: "user", Content: "b"}}
	for _, messages := range [][]model.Message{history, model.NotesAsUser(history)} {
		caller := modeltest.Caller()
		caller.RunID = "run_1"
		caller.Limits = &model.RunLimits{Allowances: []model.Allowance{{
			Left: 1000, Free: 1000, Share: 1000, Measure: func(u model.Usage) int64 { return u.TotalTokens },
		}}}

		call, err := g.Prepare(t.Context(), caller, &model.ChatRequest{ModelRef: "far/m", Messages: messages})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := call.Do(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}

	if asked[0] != asked[1] {
		t.Errorf("got the output limit %d, want %d as for the messages that were sent", asked[0], asked[1])
	}
}

// repeatingBackend knows that its answer has a token for each byte of the last message.
type repeatingBackend struct{ *fake }

func (repeatingBackend) MaxOutput(_ string, req *model.ChatRequest) int64 {
	return int64(len(req.Messages[len(req.Messages)-1].Content))
}

// A backend that knows the length of its answer must be asked about the messages that it gets.
// Otherwise too little is reserved, and the run exceeds its limit.
func TestGateway_KnownOutputWithNotes(t *testing.T) {
	t.Parallel()
	g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{repeatingBackend{&fake{name: "far"}}}})
	caller := modeltest.Caller()
	caller.RunID = "run_1"
	caller.Limits = new(model.RunLimits)

	var reserved []int64
	history := []model.Message{{Role: "user", Content: "a"}, model.FailedBecause("No model."), {Role: "user", Content: "b"}}
	for _, messages := range [][]model.Message{history, model.NotesAsUser(history)} {
		call, err := g.Prepare(t.Context(), caller, &model.ChatRequest{ModelRef: "far/m", Messages: messages})
		if err != nil {
			t.Fatal(err)
		}
		reserved = append(reserved, call.Reservation().Tokens)
	}

	if reserved[0] != reserved[1] {
		t.Errorf("got a reservation of %d tokens, want %d as for the messages that are sent", reserved[0], reserved[1])
	}
}

package backend

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// testTimeout limits a test, in which the server may have to load the model first.
const testTimeout = 2 * time.Minute

// Trial is the result of a test.
type Trial struct {
	Name string `json:"name"`
	// Healthy means that the model answered; otherwise Reason says why not.
	Healthy bool   `json:"healthy"`
	Reason  string `json:"reason,omitempty"`
	// Model is the model that was asked, with its backend.
	Model     string `json:"model,omitempty"`
	LatencyMS int64  `json:"latency_ms"`
}

// Test asks one model of a backend for a word, which shows what a list of models doesn't: that the key is valid for calls, the account has
// credit, and the model works. name may be empty, for the first model that can chat, or else the first that can
// embed. probe makes the call.
func (b *Backends) Test(ctx context.Context, backend, name string, probe func(ctx context.Context, name string) error) (*Trial, error) {
	b.mu.Lock()
	o := b.open[backend]
	b.mu.Unlock()
	if o == nil {
		return nil, notConnected(backend)
	}
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	began := time.Now()
	t := &Trial{Name: backend}
	failed := func(err error) (*Trial, error) {
		t.LatencyMS = time.Since(began).Milliseconds()
		t.Reason = o.explainTrial(name, err)
		return t, nil
	}
	if name == "" {
		listed, err := o.Provider.Models(ctx)
		if err != nil && len(o.Models) == 0 {
			return failed(err)
		}
		all := o.Complete(listed)
		i := slices.IndexFunc(all, func(m model.Info) bool { return slices.Contains(m.Capabilities, model.OpChat) })
		if i < 0 {
			i = slices.IndexFunc(all, func(m model.Info) bool { return slices.Contains(m.Capabilities, model.OpEmbed) })
		}
		if i < 0 {
			return failed(fault.New(fault.Unavailable, "The model server has no chat model and no embedding model."))
		}
		name = all[i].Model
	}
	t.Model = backend + "/" + name
	err := probe(ctx, name)
	if b.o.Tested != nil && (err == nil || model.ScopeOf(err) == model.ScopeBackend) {
		b.o.Tested(backend, name, model.Report{Err: err, Left: ctx.Err() != nil, Latency: time.Since(began)})
	}
	if err != nil {
		return failed(err)
	}
	t.Healthy, t.LatencyMS = true, time.Since(began).Milliseconds()
	return t, nil
}

// explainTrial says why the test of a model has failed.
func (r *Record) explainTrial(name string, err error) string {
	message := fault.Of(err).Message

	// Messages quote the server, except where its words are only for the operator.
	reason := reasonOf(err)
	status, words, found := strings.Cut(reason, ": ")
	if found && strings.Contains(message, strings.TrimSuffix(words, ")")) {
		reason = status + ")"
	}
	message += reason

	untagged := strings.TrimSuffix(name, ":latest")
	bodies := r.extraBodies()
	hasExtraBody := bodies[untagged] != nil || bodies[untagged+":latest"] != nil
	if hasExtraBody && fault.Is(err, fault.InvalidRequest) {
		return strings.TrimSuffix(message, ".") + ". Check the model's extra_body in model_settings, which was part of the request."
	}
	return message
}

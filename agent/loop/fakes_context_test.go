package loop_test

import (
	"context"
	"errors"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/model"
)

var errNoHistory = errors.New("no run of these tests has a trimmed history")

func (h *fakeNode) WholeHistory(context.Context, *run.Assignment) (history.History, error) {
	return history.History{}, errNoHistory
}

func (h *fakeNode) Room(context.Context, model.Caller, string) (int64, error) { return 0, errNoHistory }

func (h *fakeNode) InputMessages(_ context.Context, a *run.Assignment) ([]model.Message, []run.Turn, error) {
	return a.Request.Input.ForModel(), nil, nil
}

func (h *fakeNode) PartnerHistory(_ context.Context, _ *run.Assignment, sent history.Sent, _ bool) (history.History, error) {
	return history.History{Messages: sent.Messages}, nil
}

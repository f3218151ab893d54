package loop

import (
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/model"
)

// childOptions returns what t, a tool of kind agent, says about the runs that its calls create.
func (p *Plan) childOptions(t *agent.Tool) run.ChildOptions {
	config := tool.AgentConfigOf(t)
	o := run.ChildOptions{Organization: config.Organization, OutputSchema: config.OutputSchema}
	if config.Files {
		o.FilesOf = append(slices.Clip(p.History), model.Message{Files: p.Files})
	}
	if config.History {
		o.HistoryOf = t.ID
	}
	return o
}

// prepareChildren prepares the runs of the agents that are about to be called: where they go is decided outside of the command that creates them.
func (w *worker) prepareChildren(calls []run.OpenCall) error {
	for i := range calls {
		c := &calls[i]
		if c.Child == nil {
			continue
		}
		err := w.persist(func() error { return w.r.o.Runs.PrepareChild(w.r.ctx, &w.work.Assignment, c.SpanID, c.Child) })
		if err != nil {
			return err
		}
	}
	return nil
}

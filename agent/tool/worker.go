package tool

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
)

// KindWorker is the kind of tools that programs in somebody's own network serve: they connect outwards and fetch the calls.
const KindWorker = "worker"

// maxWorkerTimeout is the longest time that a worker may take for a call.
const maxWorkerTimeout = 24 * time.Hour

// WorkerConfig is the config of a tool of kind worker.
type WorkerConfig struct {
	// Queue is the name under which workers fetch the calls.
	Queue string `json:"queue"`
	// TimeoutMS is how long a worker may take, from the fetch on; 0 means 30 s.
	TimeoutMS int64 `json:"timeout_ms,omitempty"`
}

// Worker is the kind of tools that workers serve. Its calls wait for their outcomes, so nobody invokes it.
type Worker struct{}

var _ Kind = (*Worker)(nil)

// Invoke implements Kind.
func (*Worker) Invoke(context.Context, *Invocation) (json.RawMessage, error) {
	return nil, fault.New(fault.UnsupportedCapability,
		"Cannot call the tool: MCP tools that use a worker queue (config.queue) are not supported in this forwarded run.")
}

// Check implements Kind.
func (*Worker) Check(t *agent.Tool) error {
	var c WorkerConfig
	err := strictjson.Decode(t.Config, &c)
	switch {
	case err != nil:
		return fault.Invalid("tool.config",
			"config must be a JSON object with the fields \"queue\" (required) and \"timeout_ms\" (optional).").Because(err)
	case !id.Valid(c.Queue):
		return fault.Invalid("tool.config.queue", "A queue's name must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case c.TimeoutMS < 0 || c.TimeoutMS > maxWorkerTimeout.Milliseconds():
		return fault.Invalid("tool.config.timeout_ms", "config.timeout_ms must be between 0 and %d.", maxWorkerTimeout.Milliseconds())
	}
	return nil
}

// Repeatable implements Kind.
func (*Worker) Repeatable(t *agent.Tool, _ json.RawMessage) bool { return t.Idempotent }

// Served says how workers are to call a tool.
type Served struct {
	Queue string
	// Name is what the worker's MCP server calls the tool; "" for a tool of kind worker.
	Name    string
	Timeout time.Duration
}

// ServedBy returns the queue of a tool whose calls workers fetch: one of kind worker, or one of an MCP server behind a worker. ok is false for
// all other tools.
func ServedBy(t *agent.Tool) (s Served, ok bool) {
	var c struct {
		WorkerConfig
		Name string `json:"name"`
	}
	if t.Kind != KindWorker && t.Kind != KindMCP || strictjson.Decode(t.Config, &c) != nil || c.Queue == "" {
		return Served{}, false
	}
	if c.TimeoutMS <= 0 {
		c.TimeoutMS = defaultTimeout.Milliseconds()
	}
	return Served{Queue: c.Queue, Name: c.Name, Timeout: time.Duration(c.TimeoutMS) * time.Millisecond}, true
}

package tool

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// The ids of the builtin tools.
const (
	Echo      = "tool.echo"
	KVPut     = "tool.kv.put"
	KVGet     = "tool.kv.get"
	HTTPFetch = "tool.http.fetch"
	// Ask and Wait are not called: a person answers, or the time comes, while the run has no worker.
	Ask  = agent.Ask
	Wait = agent.Wait
)

// kvKey is the schema of the key-value tools' keys, which are memory keys.
const kvKey = `{"type":"string","pattern":"^[A-Za-z0-9._-]{1,256}$"}`

// Builtins returns the definitions of the builtin tools. Every tenant has them, and nobody can change them.
func Builtins() []agent.Tool {
	return []agent.Tool{
		{
			ID: Echo, Name: "echo", Kind: KindBuiltin, Idempotent: true,
			Description: "Gives back what it is given.",
			InputSchema: json.RawMessage(`{}`),
		},
		{
			ID: KVPut, Name: "kv_put", Kind: KindBuiltin, Idempotent: true,
			Description: "Keeps a value under a key, for later runs too.",
			InputSchema: json.RawMessage(`{"type":"object","properties":{"key":` + kvKey + `,"value":{}},"required":["key","value"]}`),
		},
		{
			ID: KVGet, Name: "kv_get", Kind: KindBuiltin, Idempotent: true,
			Description: "Gives the value kept under a key, or null when there is none.",
			InputSchema: json.RawMessage(`{"type":"object","properties":{"key":` + kvKey + `},"required":["key"]}`),
		},
		{
			ID: HTTPFetch, Name: "http_fetch", Kind: KindBuiltin,
			Description: "Makes one HTTP request to a public address and gives status, headers and body.",
			InputSchema: json.RawMessage(fetchSchema),
		},
		{
			ID: Ask, Name: "ask", Kind: KindBuiltin, Idempotent: true,
			Description: "Asks a person a question and gives the answer, which may take long. With schema, the answer is JSON that fits it.",
			InputSchema: json.RawMessage(`{"type":"object","properties":{"question":{"type":"string","minLength":1},"schema":{"type":"object"}},"required":["question"]}`),
		},
		{
			ID: Wait, Name: "wait", Kind: KindBuiltin, Idempotent: true,
			Description: "Waits for a number of seconds, or until a time such as 2026-01-31T08:00:00Z.",
			InputSchema: json.RawMessage(`{"type":"object","properties":{"seconds":{"type":"number","minimum":0,"maximum":2592000},"until":{"type":"string"}},"minProperties":1,"maxProperties":1,"additionalProperties":false}`),
		},
	}
}

// KV stores the values of the key-value tools.
type KV interface {
	// PutKV stores value, which is valid JSON, under key for the tenant of in. A repeated call with the same effect id has no
	// further effect.
	PutKV(ctx context.Context, in *Invocation, key string, value json.RawMessage) error
	// GetKV returns the value under key for the tenant of in, or nil if there is none.
	GetKV(ctx context.Context, in *Invocation, key string) (json.RawMessage, error)
}

// Builtin is the kind of the tools that every node provides.
type Builtin struct {
	kv      KV
	fetcher Doer
}

var _ Kind = (*Builtin)(nil)

// NewBuiltin returns the builtin kind. fetcher makes the requests of tool.http.fetch; it must refuse destinations that tenants
// must not reach from inside the network.
func NewBuiltin(kv KV, fetcher Doer) *Builtin { return &Builtin{kv: kv, fetcher: fetcher} }

// Invoke implements Kind.
func (b *Builtin) Invoke(ctx context.Context, in *Invocation) (json.RawMessage, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	switch in.Tool.ID {
	case Echo:
		return in.Input, nil
	case KVPut:
		return b.put(ctx, in)
	case KVGet:
		return b.get(ctx, in)
	case HTTPFetch:
		return fetch(ctx, b.fetcher, in.Input)
	case Ask, Wait:
		return nil, fault.New(fault.UnsupportedCapability,
			"Cannot call %s: this run does not support waiting for input or timers.",
			in.Tool.ID).With("missing", []string{"run_waiting"})
	}
	return nil, fault.New(fault.NotFound, "There is no builtin tool %s.", in.Tool.ID)
}

// Check implements Kind. It rejects every definition: only the tools in Builtins are builtin.
func (b *Builtin) Check(*agent.Tool) error {
	return fault.Invalid("tool.kind", "Tools of kind builtin can't be created; use another kind, such as http.")
}

// Repeatable implements Kind. Only HTTP requests that may change something elsewhere are not repeatable.
func (b *Builtin) Repeatable(t *agent.Tool, input json.RawMessage) bool {
	return t.Idempotent || t.ID == HTTPFetch && safeMethod(input)
}

func (b *Builtin) put(ctx context.Context, in *Invocation) (json.RawMessage, error) {
	var args struct {
		Key   string          `json:"key"`
		Value json.RawMessage `json:"value"`
	}
	if err := strictjson.Decode(in.Input, &args); err != nil {
		return nil, fault.Invalid("input", "The input must be an object with the fields \"key\" and \"value\".")
	}
	if err := b.kv.PutKV(ctx, in, args.Key, args.Value); err != nil {
		return nil, fmt.Errorf("tool: %s failed: %w", KVPut, err)
	}
	return json.RawMessage(`{"ok":true}`), nil
}

func (b *Builtin) get(ctx context.Context, in *Invocation) (json.RawMessage, error) {
	var args struct {
		Key string `json:"key"`
	}
	if err := strictjson.Decode(in.Input, &args); err != nil {
		return nil, fault.Invalid("input", "The input must be an object with the field \"key\".")
	}
	value, err := b.kv.GetKV(ctx, in, args.Key)
	if err != nil {
		return nil, fmt.Errorf("tool: %s failed: %w", KVGet, err)
	}
	return payload.Encode(struct {
		Value json.RawMessage `json:"value"`
	}{value})
}

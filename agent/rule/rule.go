package rule

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"sync"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

const (
	maxBytes  = 16 << 10 // of a rule as it is stored
	maxCached = 1024
)

// Rule is a compiled rule. It is safe for concurrent use.
type Rule struct {
	// The rule is checked as if it were the input schema of a tool.
	checker *tool.Set
	subject agent.Tool
	// multiline is the schema that a value with line breaks must match too; see lines.go.
	multiline        agent.Tool
	multilineChecked func() bool
	names
}

// Absent reports whether raw stands for no rule.
func Absent(raw json.RawMessage) bool { return len(raw) == 0 || string(raw) == "null" }

// purpose is what a rule decides.
type purpose int

const (
	approval purpose = iota // whether a call needs a person
	filter                  // whether an event starts a run
)

// Compile compiles the approval rule in a request's field. Its error is fault.InvalidRequest for that field.
func Compile(field string, raw json.RawMessage) (*Rule, error) { return compile(approval, field, raw) }

// CompileFilter is Compile for a rule that selects events, whose patterns need no anchors.
func CompileFilter(field string, raw json.RawMessage) (*Rule, error) {
	return compile(filter, field, raw)
}

func compile(p purpose, field string, raw json.RawMessage) (*Rule, error) {
	stored, err := json.Marshal(raw)
	if err != nil || !strictjson.Valid(stored) {
		return nil, fault.Invalid(field, "%s must be valid JSON without duplicate names.", field)
	}
	if len(stored) > maxBytes {
		return nil, fault.Invalid(field, "%s must be at most %d bytes.", field, maxBytes)
	}

	r := &Rule{checker: tool.New(tool.Options{}), subject: agent.Tool{InputSchema: stored}}
	if err := r.checkCondition(stored, scope{at: field, kind: "object", loose: p == filter}); err != nil {
		return nil, fault.Invalid(field, "%s.", err)
	}

	if err := r.checker.CheckSchema(stored); err != nil {
		return nil, fault.Invalid(field, "%s must be a valid JSON Schema. %s", field, fault.Of(err).Message)
	}
	if unchecked := tool.Unchecked(stored); len(unchecked) > 0 {
		note := strings.Replace(unchecked[0], "input_schema", field, 1)
		return nil, fault.Invalid(field, "All of a rule must be checked, but %s.", note)
	}

	r.multiline.InputSchema = mapSchema(stored, widening{anchors: p == approval}.surely)
	r.multilineChecked = sync.OnceValue(func() bool {
		return r.checker.CheckSchema(r.multiline.InputSchema) == nil && len(tool.Unchecked(r.multiline.InputSchema)) == 0
	})
	return r, nil
}

// Match returns nil if value is an object that matches the rule. Otherwise the error's text is the
// reason, which may quote the rule.
func (r *Rule) Match(value json.RawMessage) error {
	if !bytes.HasPrefix(bytes.TrimSpace(value), []byte("{")) {
		return errors.New("it is not a JSON object")
	}

	err := r.checker.CheckInput(&r.subject, value)
	if err == nil && hasLineBreak(value) {
		err = r.checkLines(value)
	}

	if err == nil {
		return nil
	}
	if mismatch, ok := errors.AsType[*fault.SchemaError](err); ok {
		return errors.New(mismatch.Reasons)
	}
	return errors.New("it is too complex to check")
}

// checkLines checks a value against r.multiline. That is larger than the rule, and so may be beyond
// the checker's limits, which must not make it match.
func (r *Rule) checkLines(value json.RawMessage) error {
	if !r.multilineChecked() {
		return errors.New("the rule is too large for a text of several lines")
	}
	return r.checker.CheckInput(&r.multiline, value)
}

// Cache keeps compiled rules. Its zero value is ready, and it is safe for concurrent use.
type Cache struct {
	mu    sync.Mutex
	rules map[cacheKey]*Rule
}

type cacheKey struct {
	purpose purpose
	source  string
}

// Match is Rule.Match for a stored filter. An invalid rule matches nothing.
func (c *Cache) Match(raw, value json.RawMessage) error {
	r, err := c.get(filter, raw)
	if err != nil {
		return err
	}
	return r.Match(value)
}

func (c *Cache) get(p purpose, raw json.RawMessage) (*Rule, error) {
	key := cacheKey{p, string(raw)}

	c.mu.Lock()
	r := c.rules[key]
	c.mu.Unlock()
	if r != nil {
		return r, nil
	}

	r, err := compile(p, "rule", raw)
	if err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rules == nil || len(c.rules) >= maxCached {
		c.rules = make(map[cacheKey]*Rule)
	}
	c.rules[key] = r
	return r, nil
}

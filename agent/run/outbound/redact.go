package outbound

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tenancy"
)

// pseudonymKey returns the key of a tenant's pseudonyms. It never changes, and includes the
// nanosecond of the tenant's creation, which other organisations are not told.
func pseudonymKey(t *tenancy.Tenant) string {
	return run.Hash(t.ID, strconv.FormatInt(t.CreatedAt.UnixNano(), 10))
}

// checkSchema returns fault.PolicyBlocked if redaction would change which answers fit an output
// schema. The executor's answer would be paid for, and then be rejected here.
func checkSchema(rules *policy.Rules, schema json.RawMessage) error {
	if rules == nil || len(schema) == 0 {
		return nil
	}
	if asserted := withoutAnnotations(schema, false); approval.SameInput(rules.RedactJSON(asserted), asserted) {
		return nil
	}
	return fault.New(fault.PolicyBlocked,
		"Cannot forward the run: output_schema contains text that matches the route's redaction rules. Remove the text "+
			"from the schema, or change the rules.").
		With("field", "output_schema")
}

// withoutAnnotations returns a JSON Schema without the keywords that don't affect validation. With
// named, the members of schema are schemas themselves.
func withoutAnnotations(schema json.RawMessage, named bool) json.RawMessage {
	var list []json.RawMessage
	if json.Unmarshal(schema, &list) == nil && list != nil {
		for i := range list {
			list[i] = withoutAnnotations(list[i], false)
		}
		stripped, _ := json.Marshal(list) // all of it was decoded
		return stripped
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(schema, &members) != nil {
		return schema
	}
	for name, value := range members {
		if named {
			members[name] = withoutAnnotations(value, false)
			continue
		}
		switch name {
		case "title", "description", "$comment", "examples", "default":
			delete(members, name)
		case "properties", "patternProperties", "$defs", "definitions":
			members[name] = withoutAnnotations(value, true)
		case "items", "prefixItems", "additionalProperties", "allOf", "anyOf", "oneOf":
			members[name] = withoutAnnotations(value, false)
		}
	}
	stripped, _ := json.Marshal(members)
	return stripped
}

// forTarget returns an event of the journal as it is sent to the current target, which must not learn
// who else was asked. The id of a route that uses offers names the first seller.
func forTarget(f *run.Forwarding, agentID string, raw []byte) ([]byte, error) {
	v, err := event.ScanOwn(raw)
	if err != nil || event.Type(v.Type) != event.RunForwarded {
		return slices.Clone(raw), err
	}
	t, p := f.Target(), history.DecodePayload[payload.RunForwarded](&v)
	switch {
	case p.Organization != t.Organization && max(p.Hop, 1) == hopNumber(f):
		p.Organization, p.StackID, p.RouteID = query.WithheldName, query.WithheldName, ""
		p.RedactedBy = nil
	case p.Organization == t.Organization && mayNameOther(f, agentID, p.RouteID):
		p.RouteID = ""
	case !p.Moved:
		return slices.Clone(raw), nil
	}

	p.Moved = false
	body, err := payload.Encode(&p)
	return bytes.Replace(raw, v.Payload, body, 1), err
}

// mayNameOther reports whether a route's id may name another organisation than the current target.
func mayNameOther(f *run.Forwarding, agentID, routeID string) bool {
	current := f.Target()
	if current.Terms != nil && !strings.Contains(routeID, current.Organization) {
		return true
	}

	asInID := func(name string) string { return strings.ReplaceAll(name, ".", "_") } // as "offers use" writes it
	routeID = asInID(routeID)

	isNamedRival := func(t run.Target) bool {
		isRival := !t.Local && t.Organization != "" && t.Organization != current.Organization
		return isRival && strings.Contains(routeID, asInID(t.Organization))
	}
	if slices.ContainsFunc(f.Targets, isNamedRival) {
		return true
	}

	// A seller that is down isn't among the run's targets, but "offers use" has named the route after it.
	own := asInID(string(id.Route) + current.Organization + "_" + agentID)
	mayBeCut := len(routeID) == id.MaxLen
	ofOffer := strings.HasSuffix(routeID, asInID("_"+agentID)) && routeID != asInID(string(id.Route)+agentID)
	namesSeller := ofOffer || mayBeCut
	return namesSeller && !strings.HasPrefix(own, routeID)
}

// Outbound is the content of a run as it is sent to its executor.
type Outbound struct {
	Input        run.Input
	Context      run.Context
	OutputSchema json.RawMessage
}

// Outbound returns the content to send, redacted and without the client's tools if the run's route
// says so.
func (f *Forward) Outbound() (*Outbound, error) {
	if f.Redaction == nil {
		return f.unredacted(nil), nil
	}

	rules, content, err := f.compileRedaction()
	if err != nil {
		return nil, err
	}

	out := f.unredacted(rules)
	return out, f.redact(out, rules, content)
}

// unredacted returns the content before the rules of the current target are applied. They are nil if it has none.
func (f *Forward) unredacted(rules *policy.Rules) *Outbound {
	out := &Outbound{Input: f.Input, Context: f.ForwardedContext(), OutputSchema: f.Request.OutputSchema}
	out.Input = f.withParentValues(out.Input, f.earlierMessages(), rules)
	out.Context.UserID = f.Pseudonyms.user(out.Context.UserID)
	if f.Target().NoClientTools {
		out.Input = withoutClientTools(out.Input)
	}
	return out
}

// compileRedaction returns the rules of the offer, and what redacts the run's content.
func (f *Forward) compileRedaction() (rules *policy.Rules, content run.Redactor, err error) {
	rules, err = policy.Compile(f.Redaction.Ruleset)
	content = rules
	if err == nil && f.Values != nil {
		content, err = policy.NewConcealer(f.Redaction.Ruleset, f.Values.Key, f.Values.Offered, f.Values.Exact)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("run: failed to compile the route's ruleset: %w", err)
	}
	return rules, content, nil
}

// redact redacts the input and the metadata of out with content, and the rest with rules.
func (f *Forward) redact(out *Outbound, rules *policy.Rules, content run.Redactor) error {
	out.Input.Redact(content, f.earlierMessages())
	out.OutputSchema = rules.RedactJSON(out.OutputSchema)
	return redactContext(&out.Context, rules, content, f.Redaction.PseudonymKey)
}

// earlierMessages returns how many messages of f.Input come from earlier turns of the conversation.
func (f *Forward) earlierMessages() int {
	return max(len(f.Input.Messages)-max(len(f.Request.Input.Messages), 1), 0)
}

// RedactFile returns a file as it is sent: with its name and, if it is a text, its Data redacted if the
// run's route says so.
func (f *Forward) RedactFile(sent model.File) (model.File, error) {
	if f.Redaction == nil {
		return sent, nil
	}
	_, rules, err := f.compileRedaction()
	if err != nil {
		return model.File{}, err
	}
	if sent.Name = rules.Redact(sent.Name); file.IsText(sent.MediaType) {
		sent.Data = []byte(rules.Redact(string(sent.Data)))
		sent.Bytes = int64(len(sent.Data))
	}
	return sent, nil
}

// redactContext replaces the context's texts, without modifying the maps that it shares. Identifiers get
// a pseudonym instead of a placeholder: the executor keeps users' memories apart by them.
func redactContext(c *run.Context, rules *policy.Rules, content run.Redactor, key string) error {
	pseudonym := func(text string) string {
		if rules.Redact(text) == text {
			return text
		}
		mac := hmac.New(sha256.New, []byte(key))
		mac.Write([]byte(text))
		return fmt.Sprintf("redacted-%x", mac.Sum(nil)[:16])
	}
	for _, field := range []*string{&c.Locale, &c.Timezone, &c.Channel, &c.UserID, &c.SessionID} {
		*field = pseudonym(*field)
	}
	labels := make(map[string]string, len(c.Labels))
	for name, value := range c.Labels {
		labels[pseudonym(name)] = pseudonym(value)
	}
	c.Labels = labels
	metadata, err := json.Marshal(c.Metadata)
	if err != nil {
		return fmt.Errorf("run: failed to encode metadata: %w", err)
	}
	c.Metadata = nil
	decoder := json.NewDecoder(bytes.NewReader(content.RedactJSON(metadata)))
	decoder.UseNumber()
	return decoder.Decode(&c.Metadata)
}

// redactResolve replaces the texts of a call's outcome.
func redactResolve(r *run.Resolve, rules run.Redactor) {
	r.Reason, r.Output = rules.Redact(r.Reason), rules.RedactJSON(r.Output)
	if r.Error == nil {
		return
	}
	redacted := *r.Error
	if redacted.Message = rules.Redact(redacted.Message); rules.Redact(redacted.Code) != redacted.Code {
		redacted.Code = "redacted"
	}
	r.Error = &redacted
}

// outboundHistory returns the earlier turns of a conversation as they may leave for f's current target.
func outboundHistory(f *Forward, history []model.Message) []model.Message {
	if f.RulesetFor(f.Target()) == "" {
		return history
	}

	passes := f.passes()
	history = slices.Clone(history)
	for i := range history {
		m := &history[i]
		m.Restored = slices.DeleteFunc(slices.Clone(m.Restored), func(r model.Restored) bool {
			_, fitsTable := policy.ValueOf(r)
			return (f.Values != nil && fitsTable) || passes(r)
		})

		if len(m.Restored) > 0 {
			m.Content = policy.WithPlaceholders(m.Content, m.Restored)
		}
	}
	return history
}

package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/dependents"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/tenancy"
)

// The actions of a step. A node plans the first three.
const (
	create    = "create"
	update    = "update"
	unchanged = "unchanged"
	remove    = "delete"
)

// step is what happens to one object.
type step struct {
	Kind     string            `json:"kind"`
	ID       string            `json:"id"`
	Action   string            `json:"action"`
	Changes  []jsondiff.Change `json:"changes,omitempty"`
	Effects  []string          `json:"effects,omitempty"`
	Warnings []string          `json:"warnings,omitempty"`
	// Notices are warnings about routing, which --strict doesn't treat as errors.
	Notices []string `json:"notices,omitempty"`
	// Applied says that the change has been made.
	Applied bool `json:"applied"`

	object *object // nil for a deletion
	answer []byte  // the body of the response to its put
	etag   string
	server bool     // an MCP server is deleted
	owner  string   // the set that the stored object belongs to
	notes  []string // the warnings that aren't the node's
	// awaitsAgents is set if the plan has assumed agents that this apply puts first.
	awaitsAgents bool
}

func (s *step) note(text string) {
	s.notes, s.Warnings = append(s.notes, text), append(s.Warnings, text)
}

func (s *step) name() name { return name{s.Kind, s.ID} }

// session is one run of apply or diff.
type session struct {
	a *cli.App
	c *cli.Conn
	options
	steps []*step
	// releasing has the ids of the tools that are pruned, or put as something other than a server.
	// Other tools may take their function names.
	releasing map[string]bool
}

// plan asks the node what a put of each object would do, and adds the deletions.
func (s *session) plan(ctx context.Context, objects []*object) error {
	input, settled := make(providers), make(map[name]bool)
	s.releasing = make(map[string]bool)
	for _, o := range objects {
		input.add(o.name, o.definition)
		o.prunes = s.prune && o.noun == nounGrant
		if o.noun == nounTool {
			s.releasing[o.id] = !dependents.IsServer(o.definition.text("kind"))
		}
	}
	if s.prune {
		if err := s.planDeletions(ctx, objects); err != nil {
			return err
		}
	}
	var puts []*step
	bar := s.a.NewProgress(len(objects))
	defer bar.Clear()
	for i, o := range objects {
		bar.Show(i, "planning "+o.name.String())
		first := input.plannedFor(o, settled)
		if o.noun == nounGrant {
			first.Contacts = contactsOf(objects, first.Agents)
		}

		one, err := s.planObject(ctx, o, first)
		if err == nil {
			err = cmp.Or(s.checkOwner(one), s.checkStatus(ctx, one))
		}
		if err != nil {
			return err
		}
		puts, settled[o.name] = append(puts, one), one.Action == unchanged
	}
	s.steps = append(puts, s.steps...)
	return s.checkWaitingCalls(ctx)
}

// planned tells a node what this apply is going to do before a put.
type planned struct {
	Agents       []string            `json:"agents,omitempty"`
	Tools        []string            `json:"tools,omitempty"`
	Rulesets     []string            `json:"rulesets,omitempty"`
	Contacts     map[string][]string `json:"contacts,omitempty"`
	ReplacedTool string              `json:"replaced_tool,omitempty"`
}

// plannedFor returns what o refers to among p, except for the settled objects, which won't be put.
func (p providers) plannedFor(o *object, settled map[name]bool) (first planned) {
	lists := map[string]*[]string{nounAgent: &first.Agents, nounTool: &first.Tools, nounRuleset: &first.Rulesets}
	for _, ref := range needs(o.noun, o.definition) {
		if by, ok := p.find(ref); ok && !settled[by] {
			*lists[ref.noun] = append(*lists[ref.noun], ref.id)
		}
	}
	return first
}

// releasedBy returns the tool whose function name err is about, if this apply frees that name.
func (s *session) releasedBy(err error) (toolID string, ok bool) {
	if err != nil {
		toolID, _ = fault.Of(err).Details["used_by"].(string)
		holders, _ := fault.Of(err).Details["all_used_by"].([]any)
		for _, holder := range holders { // no tool is deleted for a successor that can't be stored
			if other, _ := holder.(string); !s.releasing[other] {
				return other, false
			}
		}
	}
	return toolID, s.releasing[toolID]
}

// query returns the parameters of o's put and its plan.
func (o *object) query() url.Values {
	if o.prunes {
		return url.Values{"prune": {"true"}}
	}
	if o.paused {
		return url.Values{"paused": {"true"}}
	}
	if o.noun == nounSchedule && o.status == "paused" {
		return url.Values{"keep_paused": {"true"}}
	}
	return nil
}

func pausedStatus() members { return members{{"status", json.RawMessage(`"paused"`)}} }

// body returns the body of o's put.
func (s *session) body(o *object) members {
	definition := o.definition
	if o.noun == nounSchedule && o.status == statusPaused { // a new schedule then doesn't start
		definition = withDefaults(definition, pausedStatus())
	}

	set := cmp.Or(o.set, s.set)
	if s.adopt {
		set = cmp.Or(set, tenancy.Unmanaged)
	}
	if set != "" {
		definition = append(slices.Clip(definition), member{"managed_by", rawjson.Quote(set)})
	}
	return members{{o.noun, definition.encode()}}
}

func (s *session) planObject(ctx context.Context, o *object, first planned) (*step, error) {
	references, _ := json.Marshal(first) // lists of strings always encode
	body := append(s.body(o), member{"planned", references})
	retried := s.c.With(client.Call{IdempotencyKey: id.New(id.Idempotency)}) // a POST without a key isn't
	answer, err := retried.Do(ctx, client.Request{
		Method: http.MethodPost, Path: o.path() + ":plan", Query: o.query(), Body: body.encode(),
	})
	switch holder, released := s.releasedBy(err); {
	case released && first.ReplacedTool == "":
		first.ReplacedTool = holder
		return s.planObject(ctx, o, first)
	case err != nil && first.Contacts != nil && fieldOf(err) == "planned.contacts": // a node of Preview 10
		first.Contacts = nil
		return s.planObject(ctx, o, first)
	case fault.Is(err, fault.NotFound) && fieldOf(err) != "": // a reference to something that is nowhere
		return nil, cli.UsageError("%s", s.about(o, err))
	case err != nil && fault.Of(err).Details["unknown"] == true:
		return nil, &unknownFieldError{field: fieldOf(err), refusal: s.about(o, err)}
	case err != nil:
		return nil, s.about(o, err)
	case len(answer.Ignored()) > 0:
		unknown := answer.Ignored()[0]
		return nil, cli.UsageError("%s", o.errorAt(unknown, "unknown field %q", unknown))
	}
	var got struct {
		Plan struct {
			Action    string            `json:"action"`
			Changes   []jsondiff.Change `json:"changes"`
			Effects   []string          `json:"effects"`
			ETag      string            `json:"etag"`
			ManagedBy string            `json:"managed_by"`
		} `json:"plan"`
		Notices []string `json:"notices"`
	}
	p := &got.Plan
	if json.Unmarshal(answer.Body, &got) != nil || !slices.Contains([]string{create, update, unchanged}, p.Action) {
		return nil, fmt.Errorf("failed to parse the planned changes that the node returned for %s", o.name)
	}
	o.maskURLs(p.Changes)
	one := &step{
		Kind: o.noun, ID: o.id, Action: p.Action, Changes: p.Changes, Effects: p.Effects,
		Warnings: append(o.redact(answer.Warnings()...), o.warnings...), notes: slices.Clip(o.warnings),
		Notices: o.redact(got.Notices...), object: o, etag: p.ETag, owner: p.ManagedBy,
		awaitsAgents: len(first.Agents) > 0,
	}
	return one, nil
}

// unknownFieldError is a node's refusal of a field that the node doesn't know.
type unknownFieldError struct {
	field   string
	refusal error
}

func (e *unknownFieldError) Error() string { return e.refusal.Error() }

func (e *unknownFieldError) Unwrap() error { return e.refusal }

// about adds the object, its file and its line to a node's error.
func (s *session) about(o *object, err error) error {
	if refused, ok := errors.AsType[*fault.Error](err); ok {
		refused.Message = o.redact(refused.Message)[0]
	}
	return s.a.Annotate(o.at(fieldOf(err))+": "+o.name.String(), err)
}

// checkOwner refuses to change an object of another set. Without a set, diff may compare any.
func (s *session) checkOwner(one *step) error {
	if one.owner == "" || one.owner == s.set || s.adopt || s.set == "" && one.Action == unchanged {
		return nil
	}
	if s.set == "" && !s.writes {
		one.note("It belongs to the set " + one.owner + ", so apply requires --set " + one.owner + ".")
		return nil
	}
	return cli.Fail(cli.ExitConflict, one.object.errorAt("", "%s belongs to the set %s", one.name(), one.owner),
		"use --set "+cli.Escape(one.owner)+", or use --adopt to move the object out of that set")
}

// count returns how many steps have an action.
func (s *session) count(action string) (n int) {
	for _, one := range s.steps {
		if one.Action == action {
			n++
		}
	}
	return n
}

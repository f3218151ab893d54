package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// timeline is a run's journal as people read it. All events of one call of a model or a tool are one item, which changes as they arrive.
// The zero value with keep is ready to use.
type timeline struct {
	keep  int // how many of the newest items are kept
	items []*item
	cut   bool // there were items before the first
	last  uint64
	// open has the items that later events may change, by the id of their step or call.
	open map[string]*item
	// began is the time of the journal's first event, and at the organisation that works on the run if that isn't this one.
	began time.Time
	at    string
	// started says that a node has begun the run.
	started bool
	// chat is the run's id if the timeline is a turn of a chat, where it keeps the ids of items unique.
	chat string
	// nameOf returns the name of a principal in an event, or "". It may be nil.
	nameOf func(principalID string) string
	// passed returns the peers that the run has left. It may be nil.
	passed func() []client.PassedTarget
	// offers are the hops that the run may yet turn out not to have made, the latest last.
	offers []offeredHop
}

// item is one line of a timeline.
type item struct {
	First uint64 // sequence of its first event, which names it in the page
	Last  uint64 // sequence of its newest event, which has the whole text of what is cut here
	Time  time.Time
	Since time.Duration // from the beginning of the run
	Until time.Duration // the same for its newest event
	Kind  string        // model, tool, run or end
	Title string
	State string // a badge; "" for none
	// Notes are what else happened, in words.
	Notes []string
	Took  time.Duration
	Usage *client.Spent
	Input, Output,
	Error string
	// Remark is what a model has written beside its tool calls.
	Remark string
	// CallID is the id of the call or step, and Decided says who or what has ended its wait for a person.
	CallID, Decided string
	// Edited says that Input is the one that an approver has given.
	Edited bool
	// Child is the run that the call created.
	Child string
	// At is the organisation where it happened, if it isn't this node's.
	At string
	// Withheld says that that organisation has blanked the call's name, content and cost.
	Withheld bool

	chat string // as in timeline
	due  bool   // it has to be sent to the page

	needs string // what the call is waiting for, or ""
}

// ID returns the item's id in the page.
func (i *item) ID() string { return fmt.Sprintf("%sevent-%d", i.chat, i.First) }

// journalPayload has every member of an event's payload that a timeline shows.
type journalPayload struct {
	AutoApproved   bool   `json:"auto_approved"`
	StackID        string `json:"stack_id"`
	Organization   string `json:"organization"`
	RouteID        string `json:"route_id"`
	Hop            int    `json:"hop"`
	Attempt        int    `json:"attempt"`
	AgentRevision  int64  `json:"agent_revision"`
	HistoryDropped int64  `json:"history_dropped"`
	// RedactedBy is nil if the event doesn't say whether a forwarded run was redacted.
	RedactedBy *string `json:"redacted_by"`
	// Moved says that a forwarded turn has left the executor of its conversation.
	Moved bool `json:"moved"`
	// TimeoutMS is the time limit that run.extended reports.
	TimeoutMS int64 `json:"timeout_ms"`
	// Terms are those of a partner's offer. Withheld marks an event whose content its executor keeps to itself.
	Terms        *client.Terms `json:"terms"`
	Withheld     bool          `json:"withheld"`
	ToolsOmitted []struct {
		ToolID string `json:"tool_id"`
		Reason string `json:"reason"`
	} `json:"tools_omitted"`

	ModelRef  string        `json:"model_ref"`
	Purpose   string        `json:"purpose"`
	Summary   string        `json:"summary"`
	Status    string        `json:"status"`
	Usage     *client.Spent `json:"usage"`
	LatencyMS int64         `json:"latency_ms"`
	RetryInMS *int64        `json:"retry_in_ms"`
	Route     *struct {
		Backend  string   `json:"backend"`
		Model    string   `json:"model"`
		Fallback bool     `json:"fallback_used"`
		Ignored  []string `json:"ignored_fields"`
	} `json:"route"`
	Policy *struct {
		Decision   string   `json:"decision"`
		Reasons    []string `json:"reasons"`
		Unrestored int      `json:"unrestored_placeholders"`
	} `json:"policy_outcome"`

	CallID     string               `json:"tool_call_id"`
	ToolID     string               `json:"tool_id"`
	ChildRunID string               `json:"child_run_id"`
	Input      json.RawMessage      `json:"input"`
	Output     json.RawMessage      `json:"output"`
	DurationMS int64                `json:"duration_ms"`
	Decision   string               `json:"decision"`
	By         string               `json:"by"`
	Reason     string               `json:"reason"`
	Calls      []client.WaitingCall `json:"calls"`
	Error      *client.RunError     `json:"error"`
}

// add takes the next frame of the journal, and returns the items that it has changed or added.
func (t *timeline) add(f *client.Frame) []*item {
	if f.Gap != nil {
		t.last = f.Gap.To
		return t.append(&item{First: f.Gap.From, Last: f.Gap.To, Kind: "run", Title: fmt.Sprintf("Events %d to %d are no longer available", f.Gap.From, f.Gap.To)})
	}
	if f.Delta() {
		return nil
	}
	e := f.Event
	t.last = e.Sequence
	if t.began.IsZero() {
		t.began = e.Time
	}
	if e.Type == "agentos.run.step.started" || e.Type == "agentos.run.step.completed" { // the call in the step says the same, and more
		return nil
	}
	if !strings.HasPrefix(e.Type, "agentos.") { // a peer's own type, which must not pass for one of ours
		return t.append(t.newItem(e, "run", e.Type))
	}
	var p journalPayload
	if json.Unmarshal(e.Payload, &p) != nil { // a later version may have changed what only it knows
		return t.append(t.newItem(e, "run", plainType(e.Type)))
	}
	ended := append(t.end(e, &p), t.withdrawOffers(e, &p)...)
	changed := t.fold(e, &p)
	for _, i := range changed {
		i.Last, i.Until = e.Sequence, e.Time.Sub(t.began)
		if p.Withheld && (i.Kind == "model" || i.Title == withheldTool) {
			i.Withheld = true
		}
		if p.Error != nil {
			i.Error = p.Error.Message
		}
	}
	return append(ended, changed...)
}

// end marks the calls that never got an outcome, since their run has ended.
func (t *timeline) end(e *client.Event, p *journalPayload) (changed []*item) {
	if !e.Final() {
		return nil
	}
	how := p.Status
	if p.Error != nil && string(p.Error.Code) == "timeout" {
		how = "timeout"
	}
	for _, i := range t.open {
		i.endWait()
		i.State, i.Until = how, e.Time.Sub(t.began)
		i.Decided = cmp.Or(i.Decided, "no longer waits: "+how)
		changed = append(changed, i)
	}
	clear(t.open)
	slices.SortFunc(changed, func(a, b *item) int { return cmp.Compare(a.First, b.First) })
	return changed
}

func (t *timeline) fold(e *client.Event, p *journalPayload) []*item {
	switch kind := plainType(e.Type); kind {
	case "model requested", "model completed":
		return t.model(e, p)
	case "tool call requested", "tool call decided", "tool call completed":
		return t.tool(e, p)
	case "run waiting":
		return t.waiting(e, p)
	default:
		return t.append(t.ofRun(e, p, kind))
	}
}

// model folds the events of a call of a model.
func (t *timeline) model(e *client.Event, p *journalPayload) []*item {
	step := ""
	if e.StepID != nil {
		step = *e.StepID
	}
	i := t.open[step]
	if i == nil || e.Type == "agentos.model.requested" {
		i = t.newItem(e, "model", p.ModelRef)
		i.State = "running"
		t.begin(step, i)
	}
	if e.Type == "agentos.model.requested" {
		if p.Purpose == "summary" {
			i.Notes = append(i.Notes, "summarises earlier messages that no longer fit the context window")
		}
		return []*item{i}
	}
	delete(t.open, step)
	i.State, i.Took, i.Usage = p.Status, time.Duration(p.LatencyMS)*time.Millisecond, p.Usage
	if p.RetryInMS != nil {
		i.State = "retry"
		i.Notes = append(i.Notes, "retry in "+took(time.Duration(*p.RetryInMS)*time.Millisecond))
	}
	if r := p.Route; r != nil && r.Backend != "" && !p.Withheld {
		if name := r.Backend + "/" + r.Model; name != p.ModelRef {
			i.Notes = append(i.Notes, "answered by "+name)
		}
	}
	if p.Route != nil && slices.Contains(p.Route.Ignored, "tools") {
		i.Notes = append(i.Notes, "the tools were dropped, because the model can’t call tools")
	}
	if p.Policy != nil && p.Policy.Decision != "" && p.Policy.Decision != "allowed" {
		i.Notes = append(i.Notes, "ruleset decision: "+p.Policy.Decision)
	}
	if p.Policy != nil && slices.Contains(p.Policy.Reasons, "tool_call_redacted") {
		i.Notes = append(i.Notes, "a tool call contains a redaction placeholder instead of the original value")
	}
	if p.Policy != nil && p.Policy.Unrestored > 0 {
		i.Notes = append(i.Notes, "the answer contains a placeholder whose value was not restored")
	}
	var answer struct {
		Message struct {
			Content string `json:"content"`
		} `json:"message"`
		ToolCalls []struct {
			ToolID string `json:"tool_id"`
			Name   string `json:"name"`
		} `json:"tool_calls"`
	}
	_ = json.Unmarshal(p.Output, &answer)
	i.Output = clip(cmp.Or(answer.Message.Content, p.Summary))
	if len(answer.ToolCalls) > 0 {
		i.Remark = i.Output
		names := make([]string, len(answer.ToolCalls))
		for n, c := range answer.ToolCalls {
			names[n] = cmp.Or(c.ToolID, c.Name)
		}
		i.Notes = append(i.Notes, "calls "+strings.Join(names, ", "))
	}
	return []*item{i}
}

// tool folds the events of a call of a tool.
func (t *timeline) tool(e *client.Event, p *journalPayload) []*item {
	i := t.open[p.CallID]
	if i == nil {
		i = t.newItem(e, "tool", p.ToolID)
		t.begin(p.CallID, i)
	}
	i.Title = cmp.Or(i.Title, p.ToolID)
	i.endWait()
	switch e.Type {
	case "agentos.tool.call.decided":
		i.State = map[string]string{"approve": "approved", "deny": "denied"}[p.Decision]
		i.Decided = i.State + " by " + t.actor(p.By)
		if len(p.Input) > 0 {
			i.Decided += " with an edited input"
			i.Input = clip(pretty(p.Input))
			i.Edited = true
		}

		note := i.Decided
		if p.Reason != "" {
			note += ": " + p.Reason
		}
		i.Notes = append(i.Notes, note)
	case "agentos.tool.call.requested":
		i.State, i.Input, i.Child = "running", clip(pretty(p.Input)), cmp.Or(p.ChildRunID, i.Child)
		if p.AutoApproved {
			i.Notes = append(i.Notes, "approved by the tool’s rule")
		}
	default:
		delete(t.open, p.CallID)
		i.State, i.Took = p.Status, time.Duration(p.DurationMS)*time.Millisecond
		if len(p.Output) > 0 && string(p.Output) != "null" {
			i.Output = clip(pretty(p.Output))
		}
		if p.By != "" && p.By != i.Child {
			i.Notes = append(i.Notes, "result provided by "+t.actor(p.By))
			i.Decided = cmp.Or(i.Decided, "answered by "+t.actor(p.By))
		}
		i.Decided = cmp.Or(i.Decided, "no longer waits: "+p.Status)
	}
	return []*item{i}
}

// waiting marks the calls that a run waits for.
func (t *timeline) waiting(e *client.Event, p *journalPayload) (changed []*item) {
	for _, c := range p.Calls {
		i := t.open[c.ID]
		if i == nil {
			i = t.newItem(e, "tool", c.ToolID)
			t.begin(c.ID, i)
		}
		i.State, i.Child = "waiting", cmp.Or(c.ChildRunID, i.Child)
		if i.needs != c.Needs {
			i.endWait()
			i.needs = c.Needs
			i.Notes = append(i.Notes, need(c.Needs))
		}
		changed = append(changed, i)
	}
	return changed
}

// endWait puts the note about what the call waits for into the past tense.
func (i *item) endWait() {
	if at := slices.Index(i.Notes, need(i.needs)); i.needs != "" && at >= 0 {
		i.Notes[at] = pastTense.Replace(i.Notes[at])
	}
	i.needs = ""
}

var pastTense = strings.NewReplacer("is waiting", "waited", "needs", "needed")

// ofRun returns the item of an event that concerns the whole run.
func (t *timeline) ofRun(e *client.Event, p *journalPayload, kind string) *item {
	i := t.newItem(e, "run", strings.ToUpper(kind[:1])+kind[1:])
	switch kind {
	case "run created":
		i.Title = "Created"
	case "run started":
		t.started = true
		i.Title = "Started on " + p.StackID
		if p.Attempt > 1 {
			i.Title = "Resumed on " + p.StackID
		}
		if p.Terms != nil {
			i.Notes = append(i.Notes, price(*p.Terms))
		}
		if p.HistoryDropped > 0 {
			i.Notes = append(i.Notes, "the model’s context omits "+ui.Plural(p.HistoryDropped, "run")+" from the start of the conversation")
		}
		for _, o := range p.ToolsOmitted {
			i.Notes = append(i.Notes, o.ToolID+" is unavailable: "+strings.ReplaceAll(o.Reason, "_", " "))
		}
	case "run forwarded":
		i.Kind = "hop"
		if p.Organization == withheldName {
			i.Title = "Forwarded to an undisclosed organisation"
			break
		}

		if p.RouteID != "" && p.Hop == 0 { // the run's origin has sent it
			i.At = ""
		}
		i.Title = "Forwarded to " + p.Organization
		i.Notes = append(i.Notes, p.StackID)
		if p.Moved {
			i.Notes = append(i.Notes, "the conversation has moved")
		}
		if p.RouteID != "" {
			i.Notes = append(i.Notes, "by the route "+p.RouteID)
		}
		if p.RedactedBy != nil {
			i.Notes = append(i.Notes, describeRedaction(*p.RedactedBy))
		}
		t.at = p.Organization
		t.offers = append(t.offers, offeredHop{item: i, organization: p.Organization, routeID: p.RouteID, hop: p.Hop})
		t.withdrawPassed()
	case "run extended":
		i.Title = "Time limit extended to " + (time.Duration(p.TimeoutMS) * time.Millisecond).String()
	case "run cancel_requested":
		i.Title = "Cancel requested"
		i.Notes = append(i.Notes, "by "+t.actor(p.By))
	case "run completed", "run failed", "run canceled":
		i.Kind, i.State, i.Title, i.At = "end", p.Status, "Ended", ""
		accepted := t.started || p.Status == "completed"
		if t.at != "" && accepted {
			i.Title = "Finished; result received from " + t.at
		}
		if p.By != "" {
			i.Notes = append(i.Notes, "by "+t.actor(p.By))
		}
	}
	return i
}

func (t *timeline) newItem(e *client.Event, kind, title string) *item {
	return &item{First: e.Sequence, Time: e.Time, Since: e.Time.Sub(t.began), Kind: kind, Title: title, At: t.at, chat: t.chat}
}

// begin appends an item that later events change.
func (t *timeline) begin(id string, i *item) {
	if t.open == nil {
		t.open = make(map[string]*item)
	}
	t.open[id] = i
	t.started = true
	i.CallID = id
	t.append(i)
}

func (t *timeline) append(i *item) []*item {
	t.items = append(t.items, i)
	if len(t.items) >= 2*t.keep { // drops half at a time, so that appending stays cheap
		t.items = append([]*item(nil), t.items[len(t.items)-t.keep:]...)
		t.cut = true
	}
	return []*item{i}
}

// newest returns the items to show.
func (t *timeline) newest() []*item {
	if len(t.items) > t.keep {
		t.cut = true
		return t.items[len(t.items)-t.keep:]
	}
	return t.items
}

// followPath returns the address at which a page gets what happens after the timeline's last event.
func (t *timeline) followPath(h *runHead) string {
	return fmt.Sprintf("%s?from=%d&once=%s&after=%d", ui.Path("runs", h.ID, "live"), t.oldestOpen(), h.Once, t.last)
}

// oldestOpen returns the sequence from which the journal has to be read again to know all that is still open.
func (t *timeline) oldestOpen() uint64 {
	from := t.last
	for _, i := range t.open {
		from = min(from, i.First-1)
	}
	for _, o := range t.offers {
		from = min(from, o.item.First-1)
	}
	return from
}

// plainType returns an event's type in words: "run step started".
func plainType(t string) string {
	return strings.ReplaceAll(strings.TrimPrefix(t, "agentos."), ".", " ")
}

package console

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// window is how many items of a timeline a page shows. Older ones are on pages of their own.
const window = 200

// runView is the view of run.html.
type runView struct {
	runHead
	Items itemsView
	// Follow is where the page gets what happens next; "" for a run that has ended.
	Follow string
	// Earlier and Latest lead to the items before these, and to the end; "" where there are none.
	Earlier, Latest string
	// Refused is set if the page asks whether to repeat an effect.
	Refused *refusedRepeat
}

// itemsView is the view of the template items, which is also sent to the page by itself.
type itemsView struct {
	RunID string
	Items []*item
	Total time.Duration // of the run; 0 leaves the bars to the script
}

// runHead is what is above a run's timeline, and changes while the run works.
type runHead struct {
	*client.Run
	rights
	State     string
	Took      time.Duration
	Elsewhere string
	Waits     []string // what it waits for, beyond the calls that are resolved here
	Calls     []callCard
	Token     string
	// Once is the idempotency key of the button that runs it again, so that two clicks create one run.
	Once string

	organization string // this cluster's
}

// Spent returns what the run and those below it have cost.
func (h runHead) Spent() *client.Spent {
	if h.TotalUsage != nil {
		return h.TotalUsage
	}
	return &h.Usage
}

// Unaccepted reports whether the run is for a peer, but none has accepted it or charged for it.
func (h runHead) Unaccepted() bool {
	awaitsPeer := h.Placement.Phase == "held" || h.Placement.Phase == "offered"
	return awaitsPeer && h.Spent().CostUSD == 0
}

// Revisions returns those of its agent by which the run has worked in this cluster.
func (h runHead) Revisions() []int64 {
	if len(h.AgentRevisions) == 0 && h.AgentRevision > 0 {
		return []int64{h.AgentRevision}
	}
	return h.AgentRevisions
}

// Stops returns the organisations that the run passes through, if there are several.
func (h runHead) Stops() client.Path {
	if h.Placement.Path == nil {
		return nil
	}
	return *h.Placement.Path
}

// Limits describes what bounds the run together with the runs below it; "" if nothing does.
func (h runHead) Limits() string {
	var limits []string
	if usd := h.Options.MaxCostUSD; usd != nil {
		limits = append(limits, dollars(*usd))
	}
	if tokens := h.Options.MaxTokens; tokens != nil {
		limits = append(limits, ui.Plural(*tokens, "token"))
	}
	if hops := h.Options.MaxHops; hops != nil && *hops == 1 {
		limits = append(limits, "1 hop")
	} else if hops != nil {
		limits = append(limits, ui.Plural(*hops, "hop"))
	}
	return strings.Join(limits, ", ")
}

func (q *request) showRun() error {
	ctx, runID := q.r.Context(), q.r.PathValue("run_id")
	head, err := q.runHead(ctx, runID)
	if err != nil {
		return err
	}
	v := runView{runHead: *head, Refused: q.refusedRepeat()}
	before, err := number("before", q.query("before"))
	if err != nil {
		return err
	}
	t := timeline{keep: window, began: head.CreatedAt, nameOf: head.NameOf, passed: head.passedPeers}
	if err := q.readJournal(ctx, &t, head.Run, before); err != nil {
		return err
	}
	v.Items = itemsView{runID, t.newest(), head.Took}
	here := ui.Path("runs", runID)
	if t.cut {
		v.Earlier = fmt.Sprintf("%s?before=%d", here, v.Items.Items[0].First)
	}
	switch {
	case before > 0:
		v.Latest = here
	case !head.Final():
		v.Follow = t.followPath(head)
	}
	return q.show("run.html", head.AgentID+" "+short(runID), v)
}

// number reads a number in the address; "" is 0.
func number(name, text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return 0, fault.Invalid(name, "%s must be a non-negative integer.", name)
	}
	return n, nil
}

// runHead reads a run and the calls that it waits for.
func (q *request) runHead(ctx context.Context, runID string) (*runHead, error) {
	r, err := q.api.GetRun(ctx, runID)
	if err != nil {
		return nil, err
	}
	l := q.runLine(r)
	h := &runHead{Run: r, rights: q.rights(), State: l.State, Took: l.Took, Elsewhere: l.Elsewhere, Token: q.token(), Once: q.once("once")}
	h.organization = q.c.o.Organization
	if r.Waiting != nil && r.Waiting.For != "call" {
		h.Waits = append(h.Waits, waitsFor(r.Waiting))
	}
	if r.Final() || len(r.Children) == 0 && (r.Waiting == nil || r.Waiting.For != "call") {
		return h, nil
	}
	h.Waits = append(h.Waits, waitsAtPeers([]client.ChildRun{{AgentID: r.AgentID, Waiting: r.Waiting, Children: r.Children}})...)
	calls, err := ui.All(ctx, q.api.Calls(client.CallFilter{RunID: runID}))
	if err != nil {
		return nil, err
	}
	for i := range calls {
		if c := &calls[i]; c.Needs != "run" { // the tree of runs shows those
			h.Calls = append(h.Calls, q.callCard(c, runID))
		}
	}
	return h, nil
}

// waitsAtPeers describes the calls of a tree of runs that another organisation has to resolve.
func waitsAtPeers(runs []client.ChildRun) (waits []string) {
	for _, r := range runs {
		if r.Waiting != nil {
			for _, c := range r.Waiting.Calls {
				if c.Peer != "" {
					waits = append(waits, fmt.Sprintf("%s of %s %s at %s.", toolName(c.ToolID), r.AgentID, need(c.Needs), c.Peer))
				}
			}
		}
		waits = append(waits, waitsAtPeers(r.Children)...)
	}
	return waits
}

// Reading a journal that still grows ends when nothing has come for settled, which is far more than between two events that exist already.
// What comes later is followed.
const (
	settled  = 30 * time.Millisecond
	patience = 5 * time.Second // until the first event
)

// readJournal reads the events that a run has now, or those before the given one if that isn't 0.
func (q *request) readJournal(ctx context.Context, t *timeline, r *client.Run, before uint64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	quiet := time.AfterFunc(patience, cancel)
	defer quiet.Stop()
	for f, err := range q.api.Follow(ctx, r.ID, 0) {
		switch {
		case errors.Is(err, client.ErrCut), err != nil && ctx.Err() != nil && q.r.Context().Err() == nil: // that is all so far
			return nil
		case err != nil:
			return err
		case before > 0 && f.Event != nil && f.Event.Sequence >= before:
			return nil
		}
		t.add(&f)
		if r.Final() {
			quiet.Stop() // the end is sure to come
		} else {
			quiet.Reset(settled)
		}
	}
	return nil
}

// showEvent shows one event as the journal has it.
func (q *request) showEvent() error {
	runID := q.r.PathValue("run_id")
	sequence, err := number("sequence", q.r.PathValue("sequence"))
	if err != nil || sequence == 0 {
		return errNoPage
	}
	ctx, cancel := context.WithTimeout(q.r.Context(), patience)
	defer cancel()
	for f, err := range q.api.Follow(ctx, runID, sequence-1) {
		if err != nil {
			return err
		}
		if f.Event != nil && f.Event.Sequence == sequence {
			return q.show("event.html", fmt.Sprintf("Event %d", sequence), eventView{runID, f.Event, pretty(f.Event.Payload)})
		}
	}
	return errNoPage
}

// eventView is the view of event.html.
type eventView struct {
	RunID   string
	Event   *client.Event
	Payload string
}

// showConversation shows the messages that the models of a run get.
func (q *request) showConversation() error {
	ctx, runID := q.r.Context(), q.r.PathValue("run_id")
	head, err := q.runHead(ctx, runID)
	if err != nil {
		return err
	}
	messages, err := q.api.RunMessages(ctx, runID)
	if err != nil {
		return err
	}
	return q.show("conversation.html", head.AgentID+" "+short(runID), conversationView{*head, messages})
}

// conversationView is the view of conversation.html.
type conversationView struct {
	runHead
	Context *client.RunMessages
}

// cancelRun cancels a run.
func (q *request) cancelRun() error {
	runID := q.r.PathValue("run_id")
	if _, err := q.api.CancelRun(q.r.Context(), runID); err != nil {
		return q.again(err, ui.Path("runs", runID), (*request).showRun)
	}
	return q.redirect(ui.Path("runs", runID))
}

// runAgain creates a run like an earlier one.
func (q *request) runAgain() error {
	ctx, runID := q.r.Context(), q.r.PathValue("run_id")
	r, err := q.api.GetRun(ctx, runID)
	if err != nil {
		return err
	}
	if why := r.RetryObstacle(); why != "" {
		return fault.New(fault.Conflict, "This run can’t be retried: %s.", why)
	}
	call := client.Call{IdempotencyKey: q.form("once"), ConfirmRepeat: q.form("confirmed") != ""}
	made, err := q.api.With(call).RetryRun(ctx, r)
	if err != nil {
		return q.again(err, ui.Path("runs", runID), (*request).showRun)
	}
	return q.redirect(ui.Path("runs", made.ID))
}

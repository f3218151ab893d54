package console

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// revisionsPage is the number of revisions on a page.
const revisionsPage = 20

// revisionsView is the view of revisions.html.
type revisionsView struct {
	*client.Agent // as it is now
	Revisions     []revision
	Pages         paging
}

// revision is a definition that an agent had, with its differences from the one before.
type revision struct {
	client.Agent
	Oldest  bool
	Changes []jsondiff.Change
	// Revert is what reverting to it would change.
	Revert []jsondiff.Change
}

func (q *request) listRevisions() error {
	ctx, agentID := q.r.Context(), q.r.PathValue("id")
	current, err := q.api.GetAgent(ctx, agentID)
	if err != nil {
		return err
	}
	page, err := q.api.AgentRevisions(agentID).Page(ctx, q.query("cursor"), revisionsPage)
	if err != nil {
		return err
	}
	all := page.Items
	if page.Next != "" { // the last one's predecessor
		next, err := q.api.AgentRevisions(agentID).Page(ctx, page.Next, 1)
		if err != nil {
			return err
		}
		all = append(all, next.Items...)
	}
	v := revisionsView{Agent: current, Pages: q.paging(strings.TrimPrefix(ui.Path("agents", agentID, "revisions"), Root), page.Next)}
	for i, a := range page.Items {
		r := revision{Agent: a, Oldest: i+1 == len(all), Revert: differences(current, &a)}
		if r.Oldest {
			r.Changes = differences(nil, &a)
		} else {
			r.Changes = differences(&all[i+1], &a)
		}
		v.Revisions = append(v.Revisions, r)
	}
	return q.show("revisions.html", "Revisions of "+agentID, v)
}

// differences compares two definitions. before may be nil.
func differences(before, after *client.Agent) []jsondiff.Change {
	value := func(a *client.Agent) jsondiff.Value {
		if a == nil {
			return jsondiff.Value{}
		}
		raw := rawjson.MustMarshal(a)
		return jsondiff.Value{Whole: raw, Shown: raw}
	}
	return jsondiff.Compare(value(before), value(after), agents.omitted())
}

// revertIfUnchanged reverts an agent, unless the agent has a revision that the page hasn't shown.
func (q *request) revertIfUnchanged(agentID string, revision int64, answer *client.Answer) (*client.Agent, error) {
	changed := fault.New(fault.Conflict,
		"Another user changed this definition while you were reading. Nothing is saved yet; check the changes again.")

	current, err := q.api.With(client.Call{Answer: answer, Consistency: client.Linearizable}).GetAgent(q.r.Context(), agentID)
	if err != nil {
		return nil, err
	}
	if seen := q.form("seen"); seen != "" && seen != strconv.FormatInt(current.Revision, 10) {
		return nil, changed
	}

	reverted, err := q.api.With(client.Call{Answer: answer, IfMatch: answer.ETag()}).RevertAgent(q.r.Context(), agentID, revision)
	if tenancy.IsChanged(err) {
		return nil, changed
	}
	return reverted, err
}

// revertAgent stores a former revision as the next one.
func (q *request) revertAgent() error {
	agentID := q.r.PathValue("id")
	here := ui.Path("agents", agentID, "revisions")
	to, err := number("revision", q.form("revision"))
	if err != nil {
		return err
	}

	var answer client.Answer
	a, err := q.revertIfUnchanged(agentID, int64(to), &answer)
	if err != nil {
		return q.again(err, here, (*request).listRevisions)
	}
	text := fmt.Sprintf("Reverted to revision %d. The restored definition was saved as revision %d.", to, a.Revision)
	for _, warning := range answer.Warnings() {
		text += " " + warning
	}
	return q.after(done{Text: text}, here, (*request).listRevisions)
}
